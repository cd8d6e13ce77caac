//go:build unix

package program

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"gonode/internal/util/procstat"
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
		own := procstat.Read(os.Getpid())
		paths, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
		for _, path := range paths {
			pid, _ := strconv.Atoi(filepath.Base(path)) // only digits
			s := procstat.Read(pid)
			leadsGroupInSession := s.Group == pid && s.Session == own.Session
			isChild := s.Group == own.Group || leadsGroupInSession
			if s.State == "Z" && s.Parent == os.Getpid() && !isChild {
				_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
			}
		}
	}
}
