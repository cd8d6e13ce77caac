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
	limit := time.Now().Add(nameWait)
	for {
		r.beginSpawn(name)
		pid, err := spawn()
		nameIsTaken := errors.Is(err, gen.ErrTaken) && pid == gen.PID{} // with a pid, the error comes from Init
		heldByDead := r.endSpawn(name, nameIsTaken)
		if !heldByDead || !time.Now().Before(limit) {
			return pid, err
		}
		time.Sleep(time.Millisecond)
	}
}

func (r *Runtime) beginSpawn(name gen.Atom) {
	s := &r.naming
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = append(s.names, name)
}

// endSpawn undoes beginSpawn. If the name was taken, it reports whether no starting or living process has it.
func (r *Runtime) endSpawn(name gen.Atom, wasTaken bool) (heldByDead bool) {
	s := &r.naming
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.names, name)
	s.names = slices.Delete(s.names, i, i+1)
	if !wasTaken || slices.Contains(s.names, name) {
		return false
	}
	return !r.isHeld(name)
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
