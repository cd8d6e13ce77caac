package nodetest

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gonode/node"
)

// installation is a way to run erl that is known to work.
type installation struct {
	env       []string
	tickTime  int  // net_ticktime in seconds, which the test may have set with flags or in a file
	needsHome bool // it works only with a temporary home directory
}

// installations holds the results of findErlang, because each attempt boots a BEAM. The key consists of the working directory
// and the environment, which decide which erl runs and how.
var installations = struct {
	sync.Mutex
	found map[string]installation
}{found: make(map[string]installation)}

// findErlang skips the test unless erl can start a named node.
func findErlang(t testing.TB) installation {
	t.Helper()
	env := os.Environ()
	dir, _ := os.Getwd()
	key := strings.Join(append(slices.Clip(env), dir), "\x00")
	installations.Lock()
	defer installations.Unlock()
	found, ok := installations.found[key]
	if !ok {
		found = probeErlang(t, env)
		installations.found[key] = found
	}
	if found.needsHome {
		found.env = withHome(t, env) // the earlier directory has been removed with its test
	}
	return found
}

// probeErlang implements findErlang. Finding erl in PATH isn't enough: a version manager's shim fails if no version is selected.
func probeErlang(t testing.TB, env []string) installation {
	t.Helper()
	found, err := tryErlang(env)
	if err != nil {
		// Erlang boots with ~/.erlang.cookie, but some CI jobs have no home directory in which to create it. The real home
		// comes first because shims need it.
		found, err = tryErlang(withHome(t, env))
		found.needsHome = true
	}
	if err != nil {
		t.Skipf("needs Erlang: %v", err)
	}
	return found
}

// withHome returns env with a temporary home directory.
func withHome(t testing.TB, env []string) []string {
	return append(slices.Clip(env), "HOME="+t.TempDir())
}

func tryErlang(env []string) (installation, error) {
	cmd := exec.Command("erl", "-boot", "no_dot_erlang", "-noshell",
		"-name", "nodetest@127.0.0.1", "-dist_listen", "false", "-start_epmd", "false")
	cmd.Args = append(cmd.Args, evalFlags(printTickTime)...)
	cmd.Env = append(slices.Clip(env), "ERL_CRASH_DUMP_SECONDS=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return installation{}, fmt.Errorf("%w: %s", err, out)
	}
	found := installation{env: env, tickTime: 60}
	_, value, _ := strings.Cut(string(out), "nodetest_ticktime")
	fmt.Sscan(value, &found.tickTime) // keeps the default if there is no number
	return found, nil
}

// tickFlags returns the flags that make Erlang tick often enough for a node with the given tick time. The flags don't shorten
// net_ticktime, because Erlang would then give up on its peers sooner.
func (in installation) tickFlags(tickTime time.Duration) []string {
	if tickTime <= 0 || tickTime >= node.DefaultTickTime {
		return nil
	}
	// Tick every 60 ms, within Erlang's limits. Shorter ticks would stretch net_ticktime, because each one is a little late.
	intensity := min(max(in.tickTime, 1)*1000/60, 1000)
	return []string{"-kernel", "net_tickintensity", strconv.Itoa(intensity)}
}

// These are the lines that listening.erl and booted.erl print.
const (
	listeningLine = "nodetest_listening"
	bootedLine    = "nodetest_booted"
)

// erl is the operating system process of an Erlang node.
type erl struct {
	process   *os.Process
	stdin     io.WriteCloser
	listening chan struct{} // closed once the node accepts its cookie
	booted    chan struct{} // closed once the code in its flags has returned
	exited    chan struct{}
}

// start starts the Erlang node that h represents. It rejects the unreachable nodes, and its output goes to log.
func (in installation) start(h *host, epmdPort int, flags, unreachable []string, log io.Writer) (*erl, error) {
	cmd := exec.Command("erl", "-boot", "no_dot_erlang", "-noshell",
		"-name", h.name, "-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}",
		"+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none") // many nodes share few cores, so idle schedulers shouldn't spin
	cmd.Args = slices.Concat(cmd.Args, evalFlags(obeyStdin, startClients, printListening), flags, evalFlags(printBooted))
	cmd.Env = append(slices.Clip(in.env), "ERL_EPMD_PORT="+strconv.Itoa(epmdPort))
	cmd.Env = append(cmd.Env, "ERL_ZFLAGS="+os.Getenv("ERL_ZFLAGS")+" -noshell") // this overrides a -noinput in the environment
	stdout, printed := io.Pipe()
	cmd.Stdout, cmd.Stderr = printed, log
	cmd.WaitDelay = time.Second // a program that the node has started may keep its output open
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	e := &erl{
		process: cmd.Process, stdin: stdin,
		listening: make(chan struct{}), booted: make(chan struct{}), exited: make(chan struct{}),
	}
	go func() { // exits when the Erlang node does
		defer printed.Close()
		cmd.Wait()
	}()
	go func() { // exits after the other goroutine
		defer close(e.exited)
		e.read(stdout, log)
	}()
	var cookies []string
	for _, name := range unreachable {
		cookies = append(cookies, fmt.Sprintf("{%s,%s}", charlist(name), charlist(rand.Text())))
	}
	fmt.Fprintf(stdin, "{%s,[%s]}.\n", charlist(h.cookie), strings.Join(cookies, ",")) // if the node has exited, await reports it
	return e, nil
}

// charlist formats s as an Erlang list of code points, which needs no escaping.
func charlist(s string) string { return strings.ReplaceAll(fmt.Sprint([]rune(s)), " ", ",") }

// read copies the node's output to log, except for the lines that report its progress.
func (e *erl) read(stdout io.Reader, log io.Writer) {
	lines := bufio.NewReader(stdout)
	if copyUntil(listeningLine, lines, log) {
		close(e.listening)
	}
	if copyUntil(bootedLine, lines, log) {
		close(e.booted)
	}
	io.Copy(log, lines)
}

// copyUntil copies lines to log until one ends with marker. It returns false if the input ends first.
func copyUntil(marker string, lines *bufio.Reader, log io.Writer) bool {
	for {
		line, err := lines.ReadString('\n')
		if before, found := strings.CutSuffix(strings.TrimSpace(line), marker); found {
			io.WriteString(log, before)
			return true
		}
		io.WriteString(log, line)
		if err != nil {
			return false
		}
	}
}

// await waits until the node has reached a step of its boot.
func (e *erl) await(step <-chan struct{}) error {
	select {
	case <-step:
		return nil
	case <-e.exited:
		return errors.New("it exited; see its output in the test's log")
	}
}

// stop calls init:stop on the node, and waits for it to exit.
func (e *erl) stop() error {
	io.WriteString(e.stdin, "stop.\n") // fails only if the node has already exited
	select {
	case <-e.exited:
		return nil
	case <-time.After(stopTime):
		return fmt.Errorf("it did not exit within %v", stopTime)
	}
}

// kill kills the node unless it has exited, and waits for it.
func (e *erl) kill() {
	e.process.Kill()
	e.stdin.Close() // in case the process was only a wrapper
	<-e.exited
}
