// Command image writes a container image to an archive for `docker load`. It follows deploy/Dockerfile, but needs no
// Docker, and the archive is reproducible, whereas Docker would record the build time.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

func main() {
	file := flag.String("o", "image.tar.gz", "file to write")
	version := flag.String("version", "", "version of the program. The image is called gonode:VERSION")
	arch := flag.String("arch", "amd64", "architecture of the program, as in GOARCH")
	created := flag.Int64("time", 0, "time of the image and its files, in seconds since 1970")
	licenses := flag.String("licenses", "", "file with the licenses of all that the program contains")
	flag.Parse()
	b := build{version: *version, arch: *arch, created: time.Unix(*created, 0).UTC(), licenses: *licenses}
	if err := b.write(*file, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// config is the part of an image's configuration that a Dockerfile sets. See the OCI Image Format Specification,
// config.md.
type config struct {
	User         string
	ExposedPorts map[string]struct{}
	Env          []string
	Entrypoint   []string
	Cmd          []string
	Labels       map[string]string
}

// build holds an image's inputs, other than deploy/Dockerfile and the program.
type build struct {
	version  string
	arch     string
	created  time.Time
	licenses string // path of the licenses file, or ""
}

// write writes the image of a program to a file.
func (b build) write(file, program string) error {
	dockerfile, err := os.ReadFile("deploy/Dockerfile")
	if err != nil {
		return err
	}
	config, path, err := parse(string(dockerfile))
	if err != nil {
		return fmt.Errorf("deploy/Dockerfile: %w", err)
	}
	config.Labels["org.opencontainers.image.version"] = b.version
	config.Labels["org.opencontainers.image.created"] = b.created.Format(time.RFC3339)
	binary, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	content := []entry{{strings.TrimPrefix(path, "/"), 0o755, binary}}
	if b.licenses != "" {
		text, err := os.ReadFile(b.licenses)
		if err != nil {
			return err
		}
		content = append(content, entry{"licenses.txt", 0o644, text})
	}
	layer, err := archive(b.created, content...)
	if err != nil {
		return err
	}
	image, err := json.Marshal(map[string]any{
		"architecture": b.arch, "os": "linux", "created": b.created, "config": config,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	if err != nil {
		return err
	}
	// The file names match the output of `docker save`; see image/tarexport in Docker's source.
	configName := fmt.Sprintf("%x.json", sha256.Sum256(image))
	manifest, err := json.Marshal(
		[]map[string]any{{
			"Config": configName, "RepoTags": []string{"gonode:" + b.version}, "Layers": []string{"layer.tar"},
		}},
	)
	if err != nil {
		return err
	}
	all, err := archive(b.created, entry{"layer.tar", 0o644, layer}, entry{configName, 0o644, image}, entry{"manifest.json", 0o644, manifest})
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(all); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, packed.Bytes(), 0o644)
}

// parse reads a Dockerfile whose last COPY is that of the program, and returns the path of the program in the image.
func parse(dockerfile string) (config, string, error) {
	c, path := config{ExposedPorts: map[string]struct{}{}, Labels: map[string]string{}}, ""
	for line := range strings.Lines(dockerfile) {
		instruction, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		words := strings.Fields(value)
		var err error
		switch instruction {
		case "", "#":
		case "FROM":
			if value != "scratch" {
				err = fmt.Errorf("want FROM scratch, not %s", value)
			}
		case "COPY":
			path = words[len(words)-1]
		case "USER":
			c.User = value
		case "ENV":
			c.Env = append(c.Env, value)
		case "LABEL":
			key, text, _ := strings.Cut(value, "=")
			c.Labels[key], err = strconv.Unquote(text)
		case "EXPOSE":
			for _, port := range words {
				c.ExposedPorts[port+"/tcp"] = struct{}{}
			}
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(value), &c.Entrypoint)
		case "CMD":
			err = json.Unmarshal([]byte(value), &c.Cmd)
		default:
			err = fmt.Errorf("unsupported instruction %s", instruction)
		}
		if err != nil {
			return c, "", err
		}
	}
	return c, path, nil
}

// entry is a file in an archive.
type entry struct {
	name string
	mode int64
	data []byte
}

func archive(modified time.Time, entries ...entry) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		header := &tar.Header{Name: e.name, Mode: e.mode, Size: int64(len(e.data)), ModTime: modified}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return b.Bytes(), err
}
