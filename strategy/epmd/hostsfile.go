package epmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"gonode/internal/util/input"
	"gonode/internal/util/syserr"
	"gonode/strategy"
	"gonode/strategy/internal/textfile"
)

// Limits on the size of a hosts file.
const (
	maxBytes = 1 << 20
	maxHosts = 1000
)

// HostsFiles returns the paths at which Erlang looks for .hosts.erlang: in the working directory, the home
// directory and Erlang's root directory (code:root_dir()). If home is empty, the current user's home
// directory is used. If root is empty, it is omitted.
func HostsFiles(home, root string) []string {
	const name = ".hosts.erlang"
	if home == "" {
		home, _ = os.UserHomeDir() // on error, home stays empty and is skipped below
	}
	paths := []string{name}
	for _, dir := range []string{home, root} {
		if dir != "" {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// hostsFile reads the hosts from the first candidate file that exists.
type hostsFile struct {
	files []*textfile.File
}

func newHostsFile(paths []string) *hostsFile {
	f := &hostsFile{}
	for _, p := range paths {
		f.files = append(f.files, &textfile.File{Path: p, Max: maxBytes})
	}
	return f
}

func (f *hostsFile) read(ctx context.Context) (hosts []string, err error) {
	var paths []string
	for _, file := range f.files {
		data, err := file.Read(ctx)
		if errors.Is(err, fs.ErrNotExist) || syserr.Is(err, syscall.ENOTDIR) {
			paths = append(paths, file.Path)
			continue
		}
		if err == nil {
			hosts, err = parseHosts(string(data))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Path, err)
		}
		return hosts, nil
	}
	return nil, fmt.Errorf("no hosts file: create one of %s: %w", strings.Join(paths, ", "), fs.ErrNotExist)
}

// A hosts file is a sequence of atoms, each followed by a period, as read by file:consult/1. Whitespace and comments
// may appear between any two tokens.
var (
	space = regexp.MustCompile(`^([\x00- ]|%[^\n]*)*`)
	entry = regexp.MustCompile(`^(?:'([^'\\\n]+)'|(\p{Ll}[\p{L}\p{Nd}_@]*))(?:[\x00- ]|%[^\n]*)*\.(?:[\x00- ]|%[^\n]*|$)`)
)

// parseHosts returns the hosts in a file, in order and without duplicates.
func parseHosts(saved string) ([]string, error) {
	text, err := input.Decode([]byte(saved))
	if err != nil {
		return nil, err
	}
	var hosts []string
	for rest := skipSpace(text); rest != ""; rest = skipSpace(rest) {
		line := input.LineAt(text, len(text)-len(rest))
		m := entry.FindStringSubmatch(rest)
		if m == nil {
			return nil, notHostError(line, rest, "write it in single quotes, followed by a period")
		}
		host := cmp.Or(m[1], m[2])
		if strategy.CheckName("a@"+host) != nil {
			return nil, notHostError(line, rest, hostRemedy(host))
		}
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
		if len(hosts) > maxHosts {
			return nil, &input.LineError{Line: line, Problem: fmt.Sprintf("more than %d hosts", maxHosts)}
		}
		rest = rest[len(m[0]):]
	}
	return hosts, nil
}

func skipSpace(text string) string { return text[len(space.FindString(text)):] }

// notHostError returns the error for the entry at the start of rest.
func notHostError(line int, rest, remedy string) error {
	text, _, _ := strings.Cut(rest, "\n")
	return &input.LineError{Line: line, Problem: fmt.Sprintf("%.60q is not a host: %s", text, remedy)}
}

// hostRemedy says how to correct an atom that isn't a valid host.
func hostRemedy(atom string) string {
	if _, host, isNode := strings.Cut(atom, "@"); isNode {
		return fmt.Sprintf("the file lists hosts, not nodes: write '%.60s'", host)
	}
	return "write a name or an address, such as 'db1.example.org'"
}
