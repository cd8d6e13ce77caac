package ergo

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ergo.services/ergo/gen"

	"gonode/node/internal/process"
)

// Ergo passes its inner node to actors, applications and cron jobs, but that node has no access to our connections. The
// wrappers in this file give them the Runtime instead.

// behavior wraps the behavior of an actor, to give it an actorProcess.
type behavior struct {
	gen.ProcessBehavior
	runtime     *Runtime
	pid, parent gen.PID     // zero if the actor was refused
	late        bool        // the actor was spawned during the shutdown
	started     atomic.Bool // Init has succeeded
	ran         atomic.Bool // Ergo has finished spawning the actor

	// If adopted is not nil, the actor handles no messages until the channel is closed. Ergo runs a process before
	// linking it to its parent or adding it to its application, so an early exit would go unnoticed.
	adopted <-chan struct{}
}

// wrap returns a factory that wraps the behaviors from factory. A nil factory or behavior stays nil, so that Ergo
// reports its usual error.
func (r *Runtime) wrap(factory gen.ProcessFactory, adopted <-chan struct{}) gen.ProcessFactory {
	if factory == nil {
		return nil
	}
	return func() gen.ProcessBehavior {
		b := factory()
		if b == nil {
			return nil
		}
		return &behavior{ProcessBehavior: b, runtime: r, adopted: adopted}
	}
}

func (b *behavior) ProcessInit(p gen.Process, args ...any) error {
	if b.runtime.noActors.Load() { // nothing would stop this actor
		return gen.ErrNodeTerminated
	}
	b.pid = p.PID()
	b.parent = p.Parent()
	b.late = b.runtime.keepAlive.Load()
	b.runtime.behaviors.Store(b.pid, b)
	err := b.ProcessBehavior.ProcessInit(&actorProcess{Process: p, runtime: b.runtime, behavior: b.ProcessBehavior}, args...)
	b.started.Store(err == nil)
	return err
}

func (b *behavior) ProcessRun() error {
	b.ran.Store(true)
	if b.adopted != nil {
		<-b.adopted
		b.adopted = nil
	}
	err := b.ProcessBehavior.ProcessRun()
	if err != nil {
		b.awaitParent()
	}
	return err
}

// awaitParent delays an exit while the parent is still being spawned, because Ergo has a data race if it signals such a
// process. The wait is short, since the parent's Init may be waiting for this exit.
func (b *behavior) awaitParent() {
	parent, ok := b.runtime.behaviors.Load(b.parent)
	if !ok {
		return
	}
	for range 100 {
		if parent.(*behavior).ran.Load() {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (b *behavior) ProcessTerminate(reason error) {
	if b.pid == (gen.PID{}) {
		return
	}
	defer b.runtime.behaviors.Delete(b.pid)
	b.runtime.pooled.workerEnded(b.pid, reason)
	b.ProcessBehavior.ProcessTerminate(reason)
}

// Spawn implements gen.Node.
func (r *Runtime) Spawn(factory gen.ProcessFactory, options gen.ProcessOptions, args ...any) (gen.PID, error) {
	return r.Node.Spawn(r.wrap(factory, nil), options, args...)
}

// SpawnRegister implements gen.Node.
func (r *Runtime) SpawnRegister(name gen.Atom, factory gen.ProcessFactory, options gen.ProcessOptions, args ...any) (gen.PID, error) {
	return r.spawnNamed(name, func() (gen.PID, error) {
		return r.Node.SpawnRegister(name, r.wrap(factory, nil), options, args...)
	})
}

// actorProcess is the gen.Process of an actor.
type actorProcess struct {
	gen.Process
	runtime  *Runtime
	behavior gen.ProcessBehavior
}

func (p *actorProcess) Node() gen.Node { return p.runtime }

func (p *actorProcess) Behavior() gen.ProcessBehavior { return p.behavior }

func (p *actorProcess) Spawn(factory gen.ProcessFactory, options gen.ProcessOptions, args ...any) (gen.PID, error) {
	adopted := make(chan struct{})
	defer close(adopted)
	return p.Process.Spawn(p.runtime.wrap(factory, adopted), options, args...)
}

func (p *actorProcess) SpawnRegister(name gen.Atom, factory gen.ProcessFactory, options gen.ProcessOptions, args ...any) (gen.PID, error) {
	adopted := make(chan struct{})
	defer close(adopted)
	return p.runtime.spawnNamed(name, func() (gen.PID, error) {
		return p.Process.SpawnRegister(name, p.runtime.wrap(factory, adopted), options, args...)
	})
}

// isActive reports whether the actor is running a callback, which is when Ergo allows it to reply.
func (p *actorProcess) isActive() bool {
	state := p.State()
	return state == gen.ProcessStateRunning || state == gen.ProcessStateInit
}

// sendDirectly calls Runtime.sendDirectly if the actor is in a state in which Ergo allows it to send.
func (p *actorProcess) sendDirectly(to, message any) bool {
	if !p.isActive() && p.State() != gen.ProcessStateTerminated {
		return false
	}
	return p.runtime.sendDirectly(p.PID(), to, message)
}

func (p *actorProcess) Send(to, message any) error {
	if p.sendDirectly(to, message) {
		return nil
	}
	return p.Process.Send(to, message)
}

func (p *actorProcess) SendPID(to gen.PID, message any) error {
	if p.sendDirectly(to, message) {
		return nil
	}
	return p.Process.SendPID(to, message)
}

func (p *actorProcess) SendProcessID(to gen.ProcessID, message any) error {
	if p.sendDirectly(to, message) {
		return nil
	}
	return p.Process.SendProcessID(to, message)
}

func (p *actorProcess) SendWithPriority(to, message any, priority gen.MessagePriority) error {
	if p.sendDirectly(to, message) {
		return nil
	}
	return p.Process.SendWithPriority(to, message, priority)
}

func (p *actorProcess) SendImportant(to, message any) error {
	if p.sendDirectly(to, message) {
		return nil
	}
	return p.Process.SendImportant(to, message)
}

// Ergo delivers responses to local actors, and passes those for other nodes to a connection. It has no record of the
// calls that local Go code makes with Node.Call or Mailbox.Call, so the next two methods reply to those calls themselves.

func (p *actorProcess) SendResponse(to gen.PID, ref gen.Ref, response any) error {
	if to.Node == p.runtime.name && process.IsTableRef(ref) && p.isActive() {
		return p.runtime.reply(p.runtime.peers.Self(), ref, response)
	}
	return p.answered(to, ref, p.Process.SendResponse(to, ref, response))
}

func (p *actorProcess) SendResponseError(to gen.PID, ref gen.Ref, err error) error {
	if process.IsTableRef(ref) { // gen_server has no separate error replies
		return p.SendResponse(to, ref, err)
	}
	return p.answered(to, ref, p.Process.SendResponseError(to, ref, err))
}

// Only local actors can acknowledge an important response. For other callers, SendResponse is the closest equivalent: it
// fails if the caller has stopped waiting and removed its monitor.

func (p *actorProcess) SendResponseImportant(to gen.PID, ref gen.Ref, response any) error {
	if process.IsTableRef(ref) || to.Node != p.runtime.name {
		return p.SendResponse(to, ref, response)
	}
	return p.answered(to, ref, p.Process.SendResponseImportant(to, ref, response))
}

func (p *actorProcess) SendResponseErrorImportant(to gen.PID, ref gen.Ref, err error) error {
	if process.IsTableRef(ref) || to.Node != p.runtime.name {
		return p.SendResponse(to, ref, err)
	}
	return p.answered(to, ref, p.Process.SendResponseErrorImportant(to, ref, err))
}

// unlessNode calls a link or monitor method, unless target is the node's own pid. Actors see that pid as the sender of a
// Node.Call, but Ergo has no such process. Doing nothing is correct, because the node outlives every actor.
func (p *actorProcess) unlessNode(method func(any) error, target any) error {
	if target == p.runtime.PID() {
		return nil
	}
	return method(target)
}

func (p *actorProcess) Link(target any) error      { return p.unlessNode(p.Process.Link, target) }
func (p *actorProcess) Unlink(target any) error    { return p.unlessNode(p.Process.Unlink, target) }
func (p *actorProcess) Monitor(target any) error   { return p.unlessNode(p.Process.Monitor, target) }
func (p *actorProcess) Demonitor(target any) error { return p.unlessNode(p.Process.Demonitor, target) }

func (p *actorProcess) LinkPID(pid gen.PID) error      { return p.Link(pid) }
func (p *actorProcess) UnlinkPID(pid gen.PID) error    { return p.Unlink(pid) }
func (p *actorProcess) MonitorPID(pid gen.PID) error   { return p.Monitor(pid) }
func (p *actorProcess) DemonitorPID(pid gen.PID) error { return p.Demonitor(pid) }

// application wraps the behavior of an application.
type application struct {
	gen.ApplicationBehavior
	runtime *Runtime
}

// ApplicationLoad implements gen.Node.
func (r *Runtime) ApplicationLoad(app gen.ApplicationBehavior, args ...any) (gen.Atom, error) {
	return r.Node.ApplicationLoad(application{app, r}, args...)
}

func (a application) Load(_ gen.Node, args ...any) (gen.ApplicationSpec, error) {
	spec, err := a.ApplicationBehavior.Load(a.runtime, args...)
	spec.Group = slices.Clone(spec.Group)
	for i, member := range spec.Group {
		if member.Factory != nil {
			spec.Group[i].Factory = func() gen.ProcessBehavior {
				return a.runtime.wrap(member.Factory, a.runtime.member.next())()
			}
		}
	}
	return spec, err
}

func (a application) Start(mode gen.ApplicationMode) {
	a.runtime.member.release()
	a.ApplicationBehavior.Start(mode)
}

// Terminate only exists so that shutdownWaitsForCaller can find it on the stack.
func (a application) Terminate(reason error) { a.ApplicationBehavior.Terminate(reason) }

// startingMember holds the behavior.adopted channel of the application member that is being started. The channel is closed
// once Ergo has finished adding that member, which we know when Ergo creates the next member, calls the application's Start
// method, or returns an error.
type startingMember struct {
	mu      sync.Mutex
	adopted chan struct{} // nil if there is no such member
}

// next releases the previous member, and returns the channel for a new one.
func (m *startingMember) next() <-chan struct{} {
	adopted := make(chan struct{})
	m.replace(adopted)
	return adopted
}

func (m *startingMember) release() { m.replace(nil) }

func (m *startingMember) replace(adopted chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.adopted != nil {
		close(m.adopted)
	}
	m.adopted = adopted
}

// ApplicationStart implements gen.Node.
func (r *Runtime) ApplicationStart(name gen.Atom, options gen.ApplicationOptions) error {
	defer r.member.release()
	return r.Node.ApplicationStart(name, options)
}

// ApplicationStartTemporary implements gen.Node.
func (r *Runtime) ApplicationStartTemporary(name gen.Atom, options gen.ApplicationOptions) error {
	defer r.member.release()
	return r.Node.ApplicationStartTemporary(name, options)
}

// ApplicationStartTransient implements gen.Node.
func (r *Runtime) ApplicationStartTransient(name gen.Atom, options gen.ApplicationOptions) error {
	defer r.member.release()
	return r.Node.ApplicationStartTransient(name, options)
}

// ApplicationStartPermanent implements gen.Node.
func (r *Runtime) ApplicationStartPermanent(name gen.Atom, options gen.ApplicationOptions) error {
	defer r.member.release()
	return r.Node.ApplicationStartPermanent(name, options)
}

// Cron implements gen.Node. Like Ergo, it returns nil after the node has stopped.
func (r *Runtime) Cron() gen.Cron {
	if inner := r.Node.Cron(); inner != nil {
		return cron{inner, r}
	}
	return nil
}

// cron wraps the actions of the jobs that are added to it.
type cron struct {
	gen.Cron
	runtime *Runtime
}

func (c cron) AddJob(job gen.CronJob) error {
	if job.Action != nil {
		job.Action = cronAction{job.Action, c.runtime}
	}
	return c.Cron.AddJob(job)
}

type cronAction struct {
	gen.CronAction
	runtime *Runtime
}

func (a cronAction) Do(job gen.Atom, _ gen.Node, at time.Time) error {
	return a.CronAction.Do(job, a.runtime, at)
}

// Ergo records the wrapper's type as the behavior of each actor. The following methods report the actor's own type
// instead.

// behaviorName returns the type name of an actor's own behavior. If the process has no wrapper, it returns the name
// that Ergo has recorded.
func (r *Runtime) behaviorName(pid gen.PID, recorded string) string {
	if b, ok := r.behaviors.Load(pid); ok {
		return strings.TrimPrefix(reflect.TypeOf(b.(*behavior).ProcessBehavior).String(), "*")
	}
	return recorded
}

func (p *actorProcess) Info() (gen.ProcessInfo, error) {
	info, err := p.Process.Info()
	info.Behavior = p.runtime.behaviorName(info.PID, info.Behavior)
	return info, err
}

// ProcessInfo implements gen.Node.
func (r *Runtime) ProcessInfo(pid gen.PID) (gen.ProcessInfo, error) {
	info, err := r.Node.ProcessInfo(pid)
	info.Behavior = r.behaviorName(info.PID, info.Behavior)
	return info, err
}

// ProcessListShortInfo implements gen.Node.
func (r *Runtime) ProcessListShortInfo(start, limit int) ([]gen.ProcessShortInfo, error) {
	return r.withBehaviorNames(r.Node.ProcessListShortInfo(start, limit))
}

// ApplicationProcessListShortInfo implements gen.Node.
func (r *Runtime) ApplicationProcessListShortInfo(name gen.Atom, limit int) ([]gen.ProcessShortInfo, error) {
	return r.withBehaviorNames(r.Node.ApplicationProcessListShortInfo(name, limit))
}

func (r *Runtime) withBehaviorNames(list []gen.ProcessShortInfo, err error) ([]gen.ProcessShortInfo, error) {
	for i, info := range list {
		list[i].Behavior = r.behaviorName(info.PID, info.Behavior)
	}
	return list, err
}

// LoggerAdd implements gen.Node.
func (r *Runtime) LoggerAdd(name string, l gen.LoggerBehavior, filter ...gen.LogLevel) error {
	if l != nil {
		l = logger{l, r}
	}
	return r.Node.LoggerAdd(name, l, filter...)
}

type logger struct {
	gen.LoggerBehavior
	runtime *Runtime
}

func (l logger) Log(m gen.MessageLog) {
	if source, ok := m.Source.(gen.MessageLogProcess); ok {
		source.Behavior = l.runtime.behaviorName(source.PID, source.Behavior)
		m.Source = source
	}
	l.LoggerBehavior.Log(m)
}
