package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
)

// commandDir is where programs are built. TestMain removes it.
func commandDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("gonode-test-%d", os.Getpid()))
}

// buildCommand builds gonode, and buildExamples the other programs that tests run, once for all tests.
var (
	buildCommand  = builder("gonode/cmd/gonode")
	buildExamples = builder("gonode/integration/images",
		"gonode/examples/client", "gonode/examples/pubsub", "gonode/examples/stock", "gonode/examples/subscribe",
		"gonode/examples/team", "gonode/examples/thumbnails", "gonode/examples/worker")
)

func builder(packages ...string) func() error {
	return sync.OnceValue(func() error {
		if err := os.MkdirAll(commandDir(), 0o700); err != nil {
			return err
		}
		args := append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", commandDir()}, packages...)
		if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// program is a running shell command.
type program struct {
	t              *testing.T
	line           string
	cmd            *exec.Cmd
	stdout, stderr syncBuffer
	read           int           // how much of stdout prints has gone through
	done           chan struct{} // closed when the program has ended
}

// example is like shell for a command that runs one of the examples.
func (c *cluster) example(line string, change ...func(*exec.Cmd)) *program {
	c.t.Helper()
	require.NoError(c.t, buildExamples())
	return c.shell(line, change...)
}

// shell starts a shell command that finds gonode, Erlang and Elixir in its PATH, and the cluster's cookie and epmd in
// its environment. Whatever still runs at the end of the test is killed.
func (c *cluster) shell(line string, change ...func(*exec.Cmd)) *program {
	c.t.Helper()
	require.NoError(c.t, buildCommand())
	lab, err := beam.Open()
	require.NoError(c.t, err)
	erlang, err := lab.Programs(c.release)
	require.NoError(c.t, err)
	p := &program{
		t:    c.t,
		line: line,
		cmd:  exec.CommandContext(c.t.Context(), "/bin/sh", "-c", line),
		done: make(chan struct{}),
	}
	p.cmd.Env = append(os.Environ(),
		"PATH="+strings.Join(
			[]string{commandDir(), erlang, filepath.Join(filepath.Dir(erlang), "elixir"), os.Getenv("PATH")}, ":",
		), "GONODE_COOKIE="+cookie, fmt.Sprintf("ERL_EPMD_PORT=%d", c.epmd.Port),
		"XDG_RUNTIME_DIR="+c.sockets)
	p.cmd.Stdout, p.cmd.Stderr = &p.stdout, &p.stderr
	p.cmd.WaitDelay = 2 * patience // if it leaves a program behind that holds its output open
	killWithChildren(p.cmd)
	for _, f := range change {
		f(p.cmd)
	}
	require.NoError(c.t, p.cmd.Start())
	go func() { // ends with the program
		defer close(p.done)
		_ = p.cmd.Wait()
	}()
	c.t.Cleanup(func() {
		<-p.done
		if c.t.Failed() {
			c.t.Logf("$ %s\n%s%s", line, &p.stdout, &p.stderr)
		}
	})
	return p
}

// gonode starts a gonode command, written as in a shell.
func (c *cluster) gonode(line string) *program {
	c.t.Helper()
	return c.shell("exec gonode " + line)
}

// prints waits until the program prints a line that matches a pattern, after the line that was found last.
func (p *program) prints(pattern string) string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	for begin := time.Now(); ; time.Sleep(2 * time.Millisecond) {
		ended := p.ended()
		for line := range strings.Lines(p.stdout.String()[p.read:]) {
			if !strings.HasSuffix(line, "\n") {
				break
			}
			p.read += len(line)
			if re.MatchString(line) {
				return line
			}
		}
		require.False(p.t, ended, "%q ended without printing %s", p.line, pattern)
		require.Less(p.t, time.Since(begin), patience, "%q never printed %s", p.line, pattern)
	}
}

func (p *program) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// exits waits for the program to end and requires its exit code.
func (p *program) exits(code int) {
	p.t.Helper()
	eventually(p.t, p.line+" has ended", p.ended)
	require.Equal(p.t, code, p.cmd.ProcessState.ExitCode(), "exit code of %q\n%s%s", p.line, &p.stdout, &p.stderr)
}

// stop sends a signal and requires that the program ends with exit code 0.
func (p *program) stop(signal syscall.Signal) {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(signal))
	p.exits(0)
}

// use is a gonode command and what it does.
type use struct {
	sentence string
	line     string // written as in a shell, without gonode
	code     int    // exit code
	output   string // part of standard output, or of standard error if the code is not 0
}

// verifyUses runs gonode commands, one after the other. None may print the cookie.
func (c *cluster) verifyUses(uses []use) {
	c.t.Helper()
	for _, u := range uses {
		p := c.gonode(u.line)
		p.exits(u.code)
		output := p.stdout.String()
		if u.code != 0 {
			output = p.stderr.String()
		}
		require.Contains(c.t, output, u.output, "%s: gonode %s", u.sentence, u.line)
		require.NotContains(c.t, p.stdout.String()+p.stderr.String(), cookie, "gonode %s printed the cookie", u.line)
	}
}

// TestRun shows that `gonode run` connects to the given nodes, prints which nodes come and go, and leaves the cluster
// on SIGTERM.
func TestRun(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		run := c.gonode("run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1")
		run.prints("up +a@127.0.0.1")
		evalWithin(t, a, "['go@127.0.0.1']", "nodes()")
		a.Kill()
		run.prints("down +a@127.0.0.1 connection_closed")

		b := c.beam("b")
		run.prints("up +b@127.0.0.1")
		evalWithin(t, b, "['go@127.0.0.1']", "nodes()")
		run.stop(syscall.SIGTERM)
		evalWithin(t, b, "[]", "nodes()")
	})
}

// TestEPMDCommands shows the commands that ask the epmd of Erlang, and that a name can't be taken twice.
func TestEPMDCommands(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		c.verifyUses([]use{
			{"epmd names lists the nodes", "epmd names", 0, fmt.Sprintf("name a at port %d", a.DistPort(t))},
			{"discover finds the nodes of a host", "discover --strategy epmd --hosts 127.0.0.1 -o name", 0, "a@127.0.0.1"},
			{"ping answers", "ping a@127.0.0.1", 0, "pong"},
			{"run refuses the name of another node", "run --name a@127.0.0.1", 4, "a@127.0.0.1"},
		})
	})
}
