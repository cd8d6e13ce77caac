package harness

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"sync"
)

// CommandDir returns the directory with the programs that this process has built. [Main] removes it.
func CommandDir() string { return filepath.Join(os.TempDir(), commandDirName) }

// commandDirName is random, because processes in different PID namespaces can have the same ID.
var commandDirName = "gonode-test-" + rand.Text()[:8]

// BuildCommand builds gonode into [CommandDir], unless it is already there. [Cluster.Shell] calls it, so a test needs
// to call it only if it uses the executable directly, or if the build must not delay a later step.
func BuildCommand() error { return buildCommand() }

var (
	buildCommand  = builder("cmd/gonode")
	buildExamples = builder("integration/payloads", "examples/client", "examples/ergo", "examples/files", "examples/gateway",
		"examples/pubsub", "examples/stock", "examples/strategy", "examples/subscribe", "examples/team", "examples/thumbnails",
		"examples/worker")
)

// builder returns a function that, on its first call, builds the programs in the given directories.
func builder(dirs ...string) func() error {
	return sync.OnceValue(func() error {
		if err := os.MkdirAll(CommandDir(), 0o700); err != nil {
			return err
		}
		for _, dir := range dirs {
			if err := build(dir); err != nil {
				return err
			}
		}
		return nil
	})
}

// build builds a program and copies it to CommandDir. It uses `go run`, which unlike `go build` caches the executable under
// a hash of its inputs, so that all test packages share one up-to-date build. The -exec flag makes `go run` pass the
// executable to cp instead of starting it.
func build(dir string) error {
	source := path.Join(Root, dir)
	defer lockDir(source)() // so that test packages running in parallel link the program only once
	cmd := exec.Command("go", "run", "-buildvcs=false", "-exec=cp", source, filepath.Join(CommandDir(), path.Base(dir)))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s: %w: %s", dir, err, out)
	}
	return nil
}
