package service

import (
	"context"
	"fmt"
	"os"
	"time"

	"gonode/internal/daemon/proctable"
	"gonode/internal/util/pace"
)

// portPause is the interval at which a program checks whether the Erlang node that started it has exited.
const portPause = 250 * time.Millisecond

// portWithoutInput is an Erlang port that was opened with nouse_stdio or in, so that its standard input is the node's
// own instead of a pipe from the node. The port's process is this program, or a wrapper that waits for it.
//
// Its other pipes don't tell when the node exits, because they also close with the port while the node keeps running.
// The process tree does: a helper of the node, erl_child_setup, starts each port as the leader of a new session, and
// exits with the node.
type portWithoutInput struct {
	helper int // the process ID of erl_child_setup
}

// findPortWithoutInput returns the port in which this program runs, or nil if it doesn't run in such a port. It reads
// /proc, so it finds none on other systems than Linux.
func findPortWithoutInput() *portWithoutInput {
	port, ok := proctable.Port()
	if !ok {
		return nil
	}
	if !os.SameFile(descriptor(port.PID, 0), descriptor(port.Parent, 0)) {
		return nil
	}
	// The pipes to the node are standard output or, with nouse_stdio, descriptors 3 and 4. A command that has redirected
	// them, as in "nohup program > log", is meant to run on its own.
	for _, fd := range []int{1, 3, 4} {
		if info := descriptor(port.PID, fd); info != nil && info.Mode()&os.ModeNamedPipe != 0 {
			return &portWithoutInput{helper: port.Parent}
		}
	}
	return nil
}

// awaitNodeExit reports whether the node has exited. It returns false if ctx is done first, or if the port's process
// exits and leaves this program running in the background.
func (p *portWithoutInput) awaitNodeExit(ctx context.Context) bool {
	for pace.Sleep(ctx, portPause) {
		port, ok := proctable.SessionLeader()
		if !ok {
			return false
		}
		if port.Parent != p.helper {
			return true
		}
	}
	return false
}

// descriptor describes an open file of a process. It returns nil if the file isn't open or may not be inspected.
func descriptor(pid, fd int) os.FileInfo {
	info, _ := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	return info
}
