package program

import (
	"os/exec"
	"syscall"
)

// ownGroup does nothing: Cancel kills only the program itself.
func ownGroup(*exec.Cmd) {}

// detach makes cmd run without a console.
func detach(cmd *exec.Cmd) {
	const detachedProcess = 0x8 // DETACHED_PROCESS of CreateProcess
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: detachedProcess | syscall.CREATE_NEW_PROCESS_GROUP}
}

// SurviveClosedPipes does nothing, since there is no SIGPIPE.
func SurviveClosedPipes() {}

// startReaper does nothing, since there are no zombies.
func startReaper() {}
