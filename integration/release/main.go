// Command release prepares this repository for publication. It pushes nothing. `make address` runs it to set the
// checkout's public module path, `make tag` to commit and tag a version, and `make release` to build the packages.
//
// Before publication, the module path is just gonode, and a replace directive points Ergo to its copy on GitHub.
// Neither works for a published module: its path must match its repository, and `go install` rejects replace directives
// (https://go.dev/ref/mod#go-install). So all three targets rewrite go.mod, the imports and the installation
// instructions. `make release` does so in a copy, which stays the same commit if `make tag` has left nothing to change.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// goreleaser makes the packages that .goreleaser.yaml describes.
const goreleaser = "github.com/goreleaser/goreleaser/v2@v2.17.0"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r := release{stderr: os.Stderr}
	flag.StringVar(&r.version, "version", "", "version of the release, such as v0.1.0")
	flag.StringVar(&r.module, "module", "", "address where the module will be published, such as git.example.org/acme/gonode")
	flag.StringVar(&r.maintainer, "maintainer", "", "name and address of the packages' maintainer (default: author of the last commit)")
	flag.StringVar(&r.out, "o", "bin/release", "folder for the release; its contents are replaced")
	flag.StringVar(&r.image, "image", "", "image for the Kubernetes manifests (default: unchanged)")
	onlyAddress := flag.Bool("address", false, "give the checkout its address instead of making a release")
	onlyTag := flag.Bool("tag", false, "commit and tag the version in the checkout instead of making a release")
	flag.Parse()
	run := r.make
	switch {
	case *onlyAddress:
		run = r.addressCheckout
	case *onlyTag:
		run = r.tagCheckout
	}
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// release describes the release to build.
type release struct {
	version    string
	module     string
	image      string
	out        string
	maintainer string    // package maintainer; defaults to the author of the last commit
	stderr     io.Writer // for progress, and for the output of programs
	env        []string  // added to the environment of programs
}

// make builds the release in a temporary directory, and then moves it to r.out.
func (r *release) make(ctx context.Context) error {
	r.module = cmp.Or(r.module, currentAddress())
	if err := r.check(); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "gonode-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	tree, repository := filepath.Join(work, "gonode"), filepath.Join(work, "gonode.git")
	proxy := filepath.Join(work, "proxy")
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"copy the current tree", func() error { return r.copyTree(ctx, ".", tree) }},
		{"set the address and the version", func() error { return r.setAddress(ctx, tree, proxy) }},
		{"commit", func() error { return r.commit(ctx, tree, repository) }},
		{"make packages", func() error { return r.pack(ctx, tree) }},
		{"collect the files", func() error { return r.collect(tree, repository) }},
	} {
		fmt.Fprintln(r.stderr, "release:", step.name)
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	fmt.Fprintf(r.stderr, "%s has the packages of %s %s.\n", r.out, r.module, r.version)
	return nil
}

// pack runs GoReleaser. It disables go.work, so that the command is built the way users of the module would build it.
func (r *release) pack(ctx context.Context, tree string) error {
	out, err := r.output(ctx, tree, "git", "log", "-1", "--format=%an <%ae>%n%cI")
	if err != nil {
		return err
	}
	author, date, _ := strings.Cut(strings.TrimSpace(out), "\n")
	maintainer := cmp.Or(r.maintainer, author)
	changes := fmt.Sprintf(changelog, strings.TrimPrefix(r.version, "v"), date, maintainer)
	if err := os.MkdirAll(filepath.Join(tree, "bin/share"), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(tree, "bin/share/changelog.yaml"), []byte(changes), 0o644); err != nil {
		return err
	}
	return r.run(ctx, tree, "env", "GOWORK=off", "MAINTAINER="+maintainer,
		"go", "run", goreleaser, "release", "--skip=publish")
}

// changelog is the template for the packages' changelog, in nfpm's format.
const changelog = `- semver: %s-1
  date: %s
  packager: %q
  deb: {distributions: [unstable], urgency: medium}
  changes: [{note: "New release. CHANGELOG.md of its source has the changes."}]
`

// check returns an error unless the module path, the version and the image are valid for a published module.
func (r *release) check() error {
	switch {
	case r.version == "" || r.module == "":
		return fmt.Errorf("missing version or module; run: make release VERSION=v0.1.0 MODULE=git.example.org/acme/gonode")
	case semver.Canonical(r.version) != r.version:
		return fmt.Errorf("invalid version %q: want one like v0.1.0 or v0.1.0-rc.1", r.version)
	}
	if err := checkImage(r.image); err != nil {
		return err
	}
	return module.Check(r.module, r.version) // for example, v2.0.0 needs a path that ends in /v2
}

// run runs a program. Its output goes to r.stderr.
func (r *release) run(ctx context.Context, dir, name string, args ...string) error {
	cmd := r.command(ctx, dir, name, args...)
	cmd.Stdout = r.stderr
	return describe(cmd, cmd.Run())
}

// output runs a program and returns its output.
func (r *release) output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := r.command(ctx, dir, name, args...)
	out, err := cmd.Output()
	return string(out), describe(cmd, err)
}

func (r *release) command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stderr = dir, r.stderr
	cmd.Env = append(cmd.Environ(), r.env...)
	return cmd
}

func describe(cmd *exec.Cmd, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", strings.Join(cmd.Args, " "), err)
	}
	return nil
}

// collect replaces the contents of r.out with the repository and the files that GoReleaser made.
func (r *release) collect(tree, repository string) error {
	if err := os.RemoveAll(r.out); err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(r.out, "gonode.git"), os.DirFS(repository)); err != nil {
		return err
	}
	for _, pattern := range []string{"bin/dist/gonode_*", "bin/dist/checksums.txt", "bin/images/*"} {
		files, err := filepath.Glob(filepath.Join(tree, pattern))
		if err != nil {
			return err
		}
		if len(files) == 0 {
			return fmt.Errorf("GoReleaser made no %s", pattern)
		}
		for _, file := range files {
			if err := copyFile(file, filepath.Join(r.out, filepath.Base(file))); err != nil {
				return err
			}
		}
	}
	return nil
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o644)
}
