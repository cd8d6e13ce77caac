//go:build !unix && !windows

package program

import "os/exec"

// ownGroup does nothing, since there are no process groups. Cancel kills only the program itself.
func ownGroup(*exec.Cmd) {}

// detach does nothing.
func detach(*exec.Cmd) {}

// SurviveClosedPipes does nothing, since there is no SIGPIPE.
func SurviveClosedPipes() {}

// startReaper does nothing.
func startReaper() {}
