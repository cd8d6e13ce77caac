package ergo

import (
	"errors"
	"sync"
	"time"

	"ergo.services/ergo/gen"
)

// nameWait limits how long spawnNamed waits for a dead process to lose its name. A killed actor keeps the name until its
// current callback returns, which it may never do.
const nameWait = 5 * time.Second

// spawnNamed calls spawn, which registers a new process under name, and retries while a dead process holds that name. Ergo
// reports an exit before it frees the name, so a supervisor could otherwise fail to restart its child.
func (r *Runtime) spawnNamed(name gen.Atom, factory gen.ProcessFactory, spawn func(gen.ProcessFactory) (gen.PID, error)) (gen.PID, error) {
	if factory == nil {
		return spawn(nil)
	}
	for limit := time.Now().Add(nameWait); ; time.Sleep(time.Millisecond) {
		// Ergo registers the name, then sets the pid, and then calls the factory. The lock keeps isHeld from reading that
		// pid in between.
		r.naming.Lock()
		unlock := sync.OnceFunc(r.naming.Unlock)
		registered := false // if so, gen.ErrTaken is an error from Init
		pid, err := spawn(func() gen.ProcessBehavior {
			registered = true
			unlock()
			return factory()
		})
		retry := !registered && errors.Is(err, gen.ErrTaken) && !r.isHeld(name) && time.Now().Before(limit)
		unlock()
		if !retry {
			return pid, err
		}
	}
}

// isHeld reports whether a living process is registered under name.
func (r *Runtime) isHeld(name gen.Atom) bool {
	pid, err := r.ProcessPID(name)
	if err != nil {
		return false
	}
	state, err := r.ProcessState(pid)
	return err == nil && state != gen.ProcessStateTerminated && state != gen.ProcessStateZombee
}
