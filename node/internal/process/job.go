package process

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/internal/util/safe"
	"gonode/node/erlerr"
	"gonode/node/internal/peers"
)

// Job is a process that runs an exported function in its own goroutine. It can be linked to, monitored and killed, but
// it ignores messages unless the function has called OnMessage. It exits when the function returns or an exit signal
// arrives. After an exit signal, the function's result is discarded.
type Job struct {
	PID gen.PID

	table   *Table
	conn    *peers.Conn     // the caller's connection; set by Run
	ctx     context.Context // see Release
	cancel  context.CancelFunc
	isRPC   bool // see Jobs.New
	awaited bool // Drain waits for the Job

	ended sync.Once
	freed sync.Once

	function atomic.Pointer[string]    // see SetFunction
	receive  atomic.Pointer[func(any)] // see OnMessage
}

// Jobs starts, counts and stops the Jobs of a Table.
type Jobs struct {
	table *Table
	wg    sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	running int
	lastID  uint64
}

// New adds a Job, or returns the reason for refusing it. The Job must then be run or discarded. isRPC is true for rpc
// and erpc calls, and false for spawned processes, which may run forever. caller is the node that sent the request, and
// flags are the flags of its connection.
func (js *Jobs) New(caller gen.Atom, flags dist.Flags, isRPC bool) (*Job, gen.Atom) {
	t := js.table
	isLocal := caller == t.self.Node
	awaited := isRPC && !isLocal
	if awaited {
		t.Drainer.calls.Add(1) // count first, so that either Drain waits for the job or admit refuses it
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	if refusal := js.admit(caller); refusal != "" {
		if awaited {
			t.Drainer.calls.Add(-1)
		}
		return nil, refusal
	}
	j := &Job{PID: js.newPID(flags), table: t, isRPC: isRPC, awaited: awaited}
	j.ctx, j.cancel = context.WithCancel(context.WithValue(context.Background(), jobKey{}, j))
	t.Add(j.PID, j, false)
	js.running++
	js.wg.Add(1)
	return j, ""
}

// admit returns the reason for refusing a Job, or "". Local calls are exempt from draining and from MaxJobs. The caller
// must hold js.mu.
func (js *Jobs) admit(caller gen.Atom) (refusal gen.Atom) {
	t := js.table
	isRemote := caller != t.self.Node
	if isRemote && t.Drainer.Draining() {
		return "noconnection" // as if the node were down
	}
	exceedsLimit := isRemote && js.running >= t.cfg.MaxJobs
	if js.closed || exceedsLimit {
		t.Functions.Of(Other).Count(caller, CallOverloaded, 0)
		return SystemLimit
	}
	return ""
}

// newPID returns an unused pid. Ergo numbers its processes upwards from 1000, so jobs use IDs with a high bit set. With
// OTP 23, which supports only 28-bit IDs, the two ranges can overlap after 2^27 processes, so newPID skips pids that are
// in use. The caller must hold js.mu.
func (js *Jobs) newPID(flags dist.Flags) gen.PID {
	pid := js.table.self
	for {
		js.lastID++
		pid.ID = 1<<46 | js.lastID%(1<<46)
		if !flags.Has(dist.FlagV4NC) {
			const first = 1 << 27
			pid.ID = first | js.lastID%first
		}
		if !js.table.Exists(pid) {
			return pid
		}
	}
}

// Attach sets up the link and the monitor that a spawn request asked for. It returns false if the peer has too many
// links and monitors. Call it before Run.
func (j *Job) Attach(c *peers.Conn, sig *dist.Signal, link, monitor bool) bool {
	t := j.table
	// Mark the Job as already watched, so that no Ergo monitor is created. Job.end reports the exit itself.
	t.Relations.addRelation(j.PID, func(r *processRelations) { r.watched = true })
	if link {
		if _, err := t.Relations.newLink(c, &c.Theirs, j.PID, sig.From); err != nil {
			return false
		}
	}
	if monitor {
		mon := &inboundMonitor{owner: &t.Relations, conn: c, ref: sig.Ref, target: j.PID, from: sig.From, fromSpawn: true}
		if err := c.Theirs.Add(mon.ref, mon); err != nil {
			return false
		}
		t.Relations.addRelation(j.PID, func(r *processRelations) { r.addInbound(mon) })
	}
	return true
}

// Run runs f in another goroutine. c is the caller's connection. The Job exits when f returns, unless it has already ended.
func (j *Job) Run(c *peers.Conn, f func(context.Context)) {
	j.conn = c
	c.Go(func() { j.run(f) }) // exits when f returns; see Jobs.Stop
}

func (j *Job) run(f func(context.Context)) {
	defer j.table.Jobs.wg.Done()
	defer j.End(gen.TerminateReasonNormal)
	f(j.ctx)
}

// Finish ends the Job with the result of its function as the exit reason. Because the result may be large, Finish waits
// for room in the send queues.
func (j *Job) Finish(reason error) {
	j.end(reason, func(c *peers.Conn, sig *dist.Signal) error {
		sig.Outcome = true
		return c.Send(context.Background(), sig)
	})
}

// Discard ends a Job that was not run.
func (j *Job) Discard(reason gen.Atom) {
	j.End(&erlerr.ExitReason{Term: reason})
	j.table.Jobs.wg.Done()
}

// End ends the Job with a reason. Further calls have no effect.
func (j *Job) End(reason error) { j.end(reason, (*peers.Conn).Post) }

func (j *Job) end(reason error, send func(*peers.Conn, *dist.Signal) error) {
	j.ended.Do(func() {
		j.Release()
		j.table.Remove(j.PID)
		if j.awaited {
			defer j.table.Drainer.calls.Add(-1)
		}
		j.table.Relations.ended(j.PID, reason, send)
	})
}

// Release cancels the function's context, and frees the Job's place among MaxJobs. Drain still waits for the Job to end.
func (j *Job) Release() {
	j.cancel()
	j.FreePlace()
}

// FreePlace is like Release, but doesn't cancel the context, which encoding the function's result may still need.
func (j *Job) FreePlace() {
	j.freed.Do(func() {
		j.table.Jobs.mu.Lock()
		defer j.table.Jobs.mu.Unlock()
		j.table.Jobs.running--
	})
}

// Deliver passes a message to the function that was set with OnMessage.
func (j *Job) Deliver(m Message) error {
	f := j.receive.Load()
	if f == nil {
		return gen.ErrProcessUnknown
	}
	(*f)(m.Body)
	return nil
}

// Call ignores the call, as if the Job didn't exist.
func (j *Job) Call(in *Inbound) { in.Drop(gen.ErrProcessUnknown) }

// Inspect ignores the request, like Call.
func (j *Job) Inspect(in *Inbound) { in.Drop(gen.ErrProcessUnknown) }

// Exit handles an exit signal like an Erlang process that does not trap exits.
func (j *Job) Exit(e Exit) error {
	switch {
	case e.Reason == gen.TerminateReasonNormal:
		return nil
	case errors.Is(e.Reason, gen.TerminateReasonKill):
		return gen.TerminateReasonKill
	}
	return e.Reason
}

// Running returns the number of running Jobs.
func (js *Jobs) Running() int {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.running
}

// Stop ends all Jobs, and waits until their functions have returned or ctx is done.
func (js *Jobs) Stop(ctx context.Context) {
	js.mu.Lock()
	js.closed = true
	js.mu.Unlock()
	for _, j := range js.All() {
		j.End(gen.TerminateReasonShutdown)
	}
	idle := make(chan struct{})
	go func() { js.wg.Wait(); close(idle) }() // exits when the last function has returned
	select {
	case <-idle:
	case <-ctx.Done():
		// If ctx was done from the start, we can get here although all functions have returned. Then at is empty.
		if at := safe.Running((*Job).run); at != "" {
			js.table.cfg.Logger.Error("shutdown timed out waiting for exported functions", "at", at)
		}
	}
}

// All returns the running Jobs.
func (js *Jobs) All() []*Job {
	t := js.table
	t.mu.RLock()
	defer t.mu.RUnlock()
	var all []*Job
	for _, e := range t.targets {
		if j, ok := e.Target.(*Job); ok {
			all = append(all, j)
		}
	}
	return all
}

// jobKey is the context key of the Job that runs a function.
type jobKey struct{}

// JobOf returns the Job that an exported function runs in, given the function's context.
func JobOf(ctx context.Context) *Job {
	j, _ := ctx.Value(jobKey{}).(*Job)
	return j
}

// Function returns the name of the function, or "" if it hasn't started.
func (j *Job) Function() string {
	if name := j.function.Load(); name != nil {
		return *name
	}
	return ""
}

// SetFunction records the name of the exported function that the Job runs, and notes the call on its connection.
// *name must not be modified afterwards.
func (j *Job) SetFunction(name *string) {
	j.function.Store(name)
	j.conn.NoteCall()
}

// OnMessage passes the Job's messages to f instead of dropping them. f must not block.
func (j *Job) OnMessage(f func(message any)) { j.receive.Store(&f) }
