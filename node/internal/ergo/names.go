package ergo

import (
	"errors"
	"slices"
	"sync"
	"time"

	"ergo.services/ergo/gen"
)

// nameWait limits how long spawnNamed waits for a dead process to lose its name. A killed actor keeps the name until its
// current callback returns, which it may never do.
const nameWait = 5 * time.Second

// spawnNamed calls spawn, which registers a new process under name, and retries while a dead process holds that name. Ergo
// reports an exit before it frees the name, so a supervisor could otherwise fail to restart its child.
func (r *Runtime) spawnNamed(name gen.Atom, spawn func() (gen.PID, error)) (gen.PID, error) {
	s := &r.naming
	for limit := time.Now().Add(nameWait); ; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		s.names = append(s.names, name)
		s.mu.Unlock()
		pid, err := spawn()
		taken := errors.Is(err, gen.ErrTaken) && pid == gen.PID{} // with a pid, the error comes from Init

		s.mu.Lock()
		i := slices.Index(s.names, name)
		s.names = slices.Delete(s.names, i, i+1)
		retry := taken && !slices.Contains(s.names, name) && !r.isHeld(name) && time.Now().Before(limit)
		s.mu.Unlock()
		if !retry {
			return pid, err
		}
	}
}

// namedSpawns lists the names of the spawns that are in progress. Such a name counts as taken, because Ergo can't report
// the state of a process that is still starting without a data race.
type namedSpawns struct {
	mu    sync.Mutex
	names []gen.Atom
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
