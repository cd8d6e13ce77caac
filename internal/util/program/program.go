// Package program runs other programs, such as the hooks that a user has configured. They don't inherit gonode's
// secret variables; see [IsPrivate].
package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Program is a program to run. Only Command is required.
type Program struct {
	Command []string      // the program and its arguments
	Dir     string        // the working directory; empty means the current one
	Env     []string      // the environment; nil means [Environ]
	Stdin   io.Reader     // the standard input
	Timeout time.Duration // the time limit; if zero, there is none
}

var (
	// ErrTimeout means that the program was killed after its time limit.
	ErrTimeout = errors.New("timeout")

	errTooLong  = errors.New("it printed more")
	errLeftover = errors.New("it exited, but left behind a process that holds its output open: " +
		"make it wait for its child processes, or redirect their output")
)

const (
	maxMessage = 2048        // maximum number of output bytes included in an error
	waitDelay  = time.Second // how long the output may stay open after the program has exited
)

// Run runs the program and waits for it to exit. Processes that it has started in the background keep running, and their
// later output is discarded. An error includes the last part of the output.
//
// On Unix, the program runs in a process group of its own. When ctx is done, the whole group is killed.
func (p Program) Run(ctx context.Context) error {
	_, err := p.run(ctx, nil)
	return err
}

// Tail is like [Program.Run], but also returns the last 2 KiB of the standard output and standard error, on one line.
func (p Program) Tail(ctx context.Context) (string, error) { return p.run(ctx, nil) }

// Output is like [Program.Run], but returns the standard output. It fails if there are more than limit bytes. If the
// program leaves a process behind that could write more, Output kills that process and fails.
func (p Program) Output(ctx context.Context, limit int) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stdout := head{max: limit, full: func() { cancel(fmt.Errorf("%w than %d bytes", errTooLong, limit)) }}
	_, err := p.run(ctx, &stdout)
	return stdout.b.Bytes(), err
}

// run runs the program, and returns the last part of its standard error. If stdout is nil, that includes the standard output.
func (p Program) run(ctx context.Context, stdout io.Writer) (string, error) {
	if p.Timeout > 0 {
		cause := fmt.Errorf("%w: killed after %v", ErrTimeout, p.Timeout)
		timed, cancel := context.WithTimeoutCause(ctx, p.Timeout, cause)
		defer cancel()
		ctx = timed
	}
	startReaper()
	var output tail
	var err error
	if stdout == nil {
		err = runAndKeepJobs(p.command(ctx), &output)
	} else {
		err = runAndKillJobs(p.command(ctx), stdout, &output)
	}
	if cause := context.Cause(ctx); cause != nil && err != nil {
		err = cause
	}
	message := output.String()
	return message, describe(err, message)
}

// runAndKillJobs runs cmd. It kills the background jobs of cmd, and fails, if they hold the output open.
func runAndKillJobs(cmd *exec.Cmd, stdout, stderr io.Writer) error {
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		// Kill the rest of the process group. This is safe, because a group's ID isn't reused while it has members.
		_ = cmd.Cancel()
		return errLeftover
	}
	return err
}

// runAndKeepJobs runs cmd, and copies both of its outputs. It uses a pipe of its own, because package exec would close
// the pipe, and a background job of cmd would then die of SIGPIPE when it prints.
func runAndKeepJobs(cmd *exec.Cmd, output *tail) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	closed := make(chan struct{})
	go func() { // exits when all processes have closed the pipe, or when discardRest has handed it over
		defer close(closed)
		defer r.Close()
		_, _ = io.Copy(output, r)
	}()
	cmd.Stdout = w
	cmd.Stderr = w
	err = cmd.Run()
	w.Close()
	select {
	case <-closed:
	case <-time.After(waitDelay):
		discardRest(r)
	}
	if errors.Is(err, exec.ErrWaitDelay) { // a job holds the standard input open
		return nil
	}
	return err
}

// discardRest hands a pipe over to a process that reads it to the end, so that the writers can outlive this process. If
// that process can't be started, the pipe stays open.
func discardRest(pipe *os.File) {
	cat, err := exec.LookPath("cat")
	if err != nil {
		return
	}
	// The shell exits at once, so that this process doesn't have to wait for cat.
	shell := Detached([]string{"/bin/sh", "-c", `"$0" <&3 &`, cat})
	shell.ExtraFiles = []*os.File{pipe}
	if err := shell.Run(); err == nil {
		pipe.Close()
	}
}

// command returns the command for p, without its outputs.
func (p Program) command(ctx context.Context) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.Command[0], p.Command[1:]...)
	cmd.Dir = p.Dir
	cmd.Env = p.Env
	if p.Env == nil {
		cmd.Env = Environ()
	}
	cmd.Stdin = p.Stdin
	cmd.WaitDelay = waitDelay
	ownGroup(cmd)
	return cmd
}

// describe adds the program's output to err, or a hint if there was no output.
func describe(err error, message string) error {
	_, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return nil
	case message != "":
		return fmt.Errorf("%w: %s", err, message)
	case errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("%w: install it, or give its full path", err)
	case exited:
		return fmt.Errorf("%w with no error message: try running it manually", err)
	}
	return err
}

// head stores up to max bytes of output, and calls full if there is more. The buffer is not embedded, because io.Copy
// would bypass Write and use its ReadFrom.
type head struct {
	b    bytes.Buffer
	max  int
	full func()
}

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	if h.b.Len()+len(p) > h.max {
		h.full()
		return 0, errTooLong
	}
	return h.b.Write(p)
}

// tail stores the last bytes of output, up to maxMessage. It is safe for concurrent use.
type tail struct {
	mu   sync.Mutex
	last []byte
}

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = append(t.last, p...)
	if extra := len(t.last) - maxMessage; extra > 0 {
		t.last = append(t.last[:0], t.last[extra:]...)
	}
	return len(p), nil
}

// String returns the output on one line.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(strings.Fields(strings.ToValidUTF8(string(t.last), "?")), " ")
}

// privateVariables can hold a cookie or other secrets, or are set by systemd for this process only.
// GONODE_COOKIE_FILE isn't among them: a path reveals nothing, and it lets a hook run gonode's commands.
var privateVariables = []string{
	"GONODE_COOKIE", "RELEASE_COOKIE", "GONODE_HOOK", "GONODE_OPTION", "GONODE_SET",
	"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES",
}

// IsPrivate reports whether child processes must not inherit an environment variable. A flag may hold a secret if its
// variable is private.
func IsPrivate(name string) bool {
	isOwnSetting := strings.HasPrefix(name, "GONODE_APP_") // defined by the application
	return isOwnSetting || slices.Contains(privateVariables, name)
}

// PrivateVariables returns the names for which [IsPrivate] is true. It lists an application's settings only if they are set.
func PrivateVariables() []string {
	private := slices.Clone(privateVariables)
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if IsPrivate(name) && !slices.Contains(private, name) {
			private = append(private, name)
		}
	}
	return private
}

// Environ returns the environment without the private variables.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return IsPrivate(name)
	})
}

// Detached returns a command that keeps running after this process has exited and its terminal has closed.
func Detached(argv []string) *exec.Cmd {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = Environ()
	// Run in the root directory, so that the command doesn't keep a file system from being unmounted.
	cmd.Dir = filepath.VolumeName(argv[0]) + string(filepath.Separator)
	detach(cmd)
	return cmd
}

// Self returns the path of this program, for running it again with other arguments. It returns "" if the program can't
// be found, or if it is process 1, whose exit kills all other processes.
func Self() string {
	// Don't use os.Executable, because a program's behavior may depend on the name by which it is invoked.
	path, err := exec.LookPath(os.Args[0])
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil || os.Getpid() == 1 {
		return ""
	}
	return path
}
