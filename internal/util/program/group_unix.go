//go:build unix

package program

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"gonode/internal/util/syserr"
)

// ownGroup makes cmd run in a new process group and makes cmd.Cancel kill the whole group.
func ownGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error {
		err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		if syserr.Is(err, syscall.ESRCH) {
			return os.ErrProcessDone
		}
		return err
	}
}

// detach makes cmd run in a new session, without a terminal.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// SurviveClosedPipes makes a write to a closed standard output or standard error return an error, instead of killing this
// process. It catches SIGPIPE, because child processes would inherit an ignored signal, and their pipelines wouldn't end.
func SurviveClosedPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

var reaperOnce sync.Once

// startReaper starts reaping orphaned processes if this program is PID 1, as in a container. Otherwise they would remain
// zombies.
func startReaper() {
	if os.Getpid() == 1 {
		reaperOnce.Do(func() {
			ended := make(chan os.Signal, 1)
			signal.Notify(ended, syscall.SIGCHLD)
			go reapOrphans(ended) // runs until the process exits
		})
	}
}

// reapOrphans reaps exited orphans each time it receives a signal. It skips the children that this process started itself,
// because other code waits for them. Such a child is either in our process group, or leads its own group in our session.
func reapOrphans(ended <-chan os.Signal) {
	for range ended {
		own := stat("self")
		paths, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
		for _, path := range paths {
			name := filepath.Base(path)
			s := stat(name)
			leadsGroupInSession := s.group == name && s.session == own.session
			isChild := s.group == own.group || leadsGroupInSession
			if s.state == "Z" && s.parent == strconv.Itoa(os.Getpid()) && !isChild {
				pid, _ := strconv.Atoi(name) // only digits
				_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
			}
		}
	}
}

// status contains fields of /proc/PID/stat.
type status struct{ state, parent, group, session string }

// stat returns the status of a process, or the zero value if it is gone.
func stat(pid string) (s status) {
	text, _ := os.ReadFile("/proc/" + pid + "/stat")
	// Parse the fields after the command name, which may contain any character.
	_, _ = fmt.Sscan(string(text[bytes.LastIndexByte(text, ')')+1:]), &s.state, &s.parent, &s.group, &s.session)
	return s
}
