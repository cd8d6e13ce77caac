package compose

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
	"gonode/internal/testkit/testenv"
)

const (
	// timeout limits how long a test waits for a condition. It is long because the machine may be busy.
	timeout = 2 * time.Minute

	// cleanupTime is reserved for removing containers before the test's deadline.
	cleanupTime = time.Minute

	// projectVariable overrides the Compose project name. TestInterruptRemovesContainers sets it for its child process.
	projectVariable = "GONODE_TEST_PROJECT"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// stack manages the containers of a test. Their names and labels contain the project name.
type stack struct {
	ctx     context.Context // canceled when the test is interrupted
	project string
	compose []string // the Compose command without a subcommand
	cookie  string   // the GONODE_COOKIE=... entry for the environment
}

// newStack builds the given images, or by default those for docker-compose.yml. It removes containers left by earlier runs,
// and cleans up when the test finishes or is interrupted. Call it before t.Parallel, so that images are built one at a time.
func newStack(t *testing.T, images ...string) *stack {
	t.Helper()
	needs.Docker(t)
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	if end, ok := t.Deadline(); ok {
		var cancel func()
		ctx, cancel = context.WithDeadline(ctx, end.Add(-cleanupTime))
		t.Cleanup(cancel)
	}
	s := &stack{ctx: ctx, project: projectOf(t), cookie: "GONODE_COOKIE=" + rand.Text()}
	if os.Getenv(projectVariable) == "" { // otherwise the parent test has already built the images
		_, err := s.run("../images.sh", images...)
		require.NoError(t, err)
	}
	s.compose = []string{"docker", "compose"}
	if _, err := s.run("docker", "compose", "version"); err != nil {
		s.compose = []string{"docker-compose"}
	}
	s.compose = append(s.compose, "-p", s.project, "-f", "../docker-compose.yml")
	if len(images) == 0 { // build now, so that parallel tests don't each compile the command
		_, err := s.run(s.compose[0], append(s.compose[1:], "build")...)
		require.NoError(t, err)
	}
	s.remove(t)
	t.Cleanup(func() {
		s.ctx = context.Background()
		if t.Failed() {
			out, err := s.run(s.compose[0], append(s.compose[1:], "logs", "--no-color", "-t", "--tail", "100")...)
			t.Log(out, err)
		}
		s.remove(t)
	})
	return s
}

// projectOf returns a Compose project name for the test. It is the same in every run, but differs between clones of the
// repository.
func projectOf(t *testing.T) string {
	if name := os.Getenv(projectVariable); name != "" {
		return name
	}
	dir, err := filepath.Abs(".")
	require.NoError(t, err)
	return fmt.Sprintf("gonode-%x", sha256.Sum256([]byte(dir+t.Name())))[:15]
}

// run runs a program and returns its output.
func (s *stack) run(name string, args ...string) (string, error) {
	cmd := exec.CommandContext(s.ctx, name, args...)
	cmd.Env = append(os.Environ(), s.cookie, "GONODE_PAGE_PORT=", "GONODE_ERLANG_IMAGE=gonode-erlang", "GONODE_GO_IMAGE=gonode-golang")
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s%s", name, strings.Join(args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

// up starts the cluster of docker-compose.yml.
func (s *stack) up(t *testing.T) {
	t.Helper()
	_, err := s.run(s.compose[0], append(s.compose[1:], "up", "-d", "--build")...)
	require.NoError(t, err)
}

// remove removes the containers, networks and image of the project.
func (s *stack) remove(t *testing.T) {
	t.Helper()
	_, err := s.run(s.compose[0], append(s.compose[1:], "down", "-t", "1", "--volumes", "--remove-orphans")...)
	require.NoError(t, err)
	if ids := strings.Fields(s.docker(t, "ps", "-aq", "--filter", "name=^"+s.project)); len(ids) > 0 {
		s.docker(t, append([]string{"rm", "-f"}, ids...)...)
	}
	if networks := strings.Fields(s.docker(t, "network", "ls", "-q", "--filter", "name=^"+s.project)); len(networks) > 0 {
		s.docker(t, append([]string{"network", "rm"}, networks...)...)
	}
	if s.docker(t, "image", "ls", "-q", s.project) != "" {
		s.docker(t, "image", "rm", s.project)
	}
}

// docker runs the docker command and returns its output.
func (s *stack) docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := s.run("docker", args...)
	require.NoError(t, err)
	return out
}

// awaitLocalNode waits until gonode members finds the Go node in a container, without being given its name.
func (s *stack) awaitLocalNode(t *testing.T, container string) {
	t.Helper()
	eventually(t, "gonode members finds the local node", func() bool {
		_, err := s.run("docker", "exec", container, "/gonode", "members")
		return err == nil
	})
}

// eventually waits until ok returns true.
func eventually(t *testing.T, description string, ok func() bool) {
	t.Helper()
	for begin := time.Now(); !ok(); time.Sleep(50 * time.Millisecond) {
		require.Less(t, time.Since(begin), timeout, "timeout: %s", description)
	}
}
