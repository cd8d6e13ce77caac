package process_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/testkit/scripttest"
	"gonode/internal/util/memory"
	"gonode/node/erlerr"
	"gonode/node/internal/kernel"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// TestSignalHandlingFollowsScriptedScenarios runs the scripts in testdata against a Table and its Kernel. "start" creates a
// process on the local node, go@h. The processes b1, b2 and so on run on the peer b@h, and always exist. The output of a
// command lists what the processes receive as a result:
//
//	start echo
//	b1 monitors echo r1
//	b1 calls echo r1 {add, 1} -> echo gets call {add,1} from b1
//	echo replies 7            -> b1 gets {r1,7}
//
// r1 is a reference. The reference for a local process's call is named after the caller, as in c_echo. Inside a term,
// b1_pid stands for a pid, r1_ref for a reference, and a_channel for a value that can't be encoded.
func TestSignalHandlingFollowsScriptedScenarios(t *testing.T) {
	scripttest.Each(t, func(t *testing.T, script scripttest.Script) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			script.Run(t, w.run)
		})
	})
}

const here, there gen.Atom = "go@h", "b@h"

// world is a Table with a connection to a fake peer, which records the signals that it receives.
type world struct {
	t      *testing.T
	table  *process.Table
	conn   *peers.Conn
	self   *peers.Conn // the node's connection to itself
	remote *dist.Conn
	spawn  dist.Signal // the latest spawn request to the other node

	pids     map[string]gen.PID
	refs     map[string]gen.Ref
	targets  map[string]*recorder
	monitors map[string]*process.Monitor

	mu     sync.Mutex
	events []event
}

// event is a line of output. The test's goroutine formats it, because only that goroutine may use the world's maps.
type event struct {
	format string
	args   []any // a gen.PID is printed by name, and a dist.Signal with world.describe
}

func newWorld(t *testing.T) *world {
	w := &world{
		t:        t,
		pids:     map[string]gen.PID{"node": {Node: here, ID: 1, Creation: 1}},
		refs:     make(map[string]gen.Ref),
		targets:  make(map[string]*recorder),
		monitors: make(map[string]*process.Monitor),
	}
	log := slog.New(slog.DiscardHandler)
	w.table = process.New(process.Config{Node: w.pids["node"], Processes: worldProcesses{w}, MaxJobs: 1, Logger: log})
	kernel.New(w.table, kernel.Config{Self: w.pids["node"], Run: w.runFunction, MaxLocks: 2, Logger: log, Console: w, Queues: memory.NewBudget(memory.Fixed(1 << 30))})
	ps := peers.New(peers.Config{
		Self: dist.Hello{Name: here, Flags: dist.Visible, Creation: 1}, MaxOpen: 4, Logger: log,
		Processes: w,
		Conn:      dist.Config{Local: &etf.Identity{Node: here, Creation: 1, Runtime: 1}, Raw: w.table.Raw},
	})
	w.self = ps.Self()
	a, b := net.Pipe()
	local := dist.Hello{Name: here, Flags: dist.Visible, Creation: 1}
	other := dist.Hello{Name: there, Flags: dist.Visible, Creation: 1}
	require.NoError(t, ps.Add(a, dist.Result{Self: local, Peer: other, Flags: dist.Visible}, true))
	w.remote = dist.NewConn(b, dist.Result{Self: other, Peer: local, Flags: dist.Visible}, dist.Config{
		Local: &etf.Identity{Node: there, Creation: 1, Runtime: 1},
	})
	go w.remote.Serve(func(sig *dist.Signal) error { // exits when the connection closes
		w.record("%s", *sig) // copied, because Serve reuses sig
		return nil
	})
	synctest.Wait()
	t.Cleanup(func() {
		w.table.Jobs.Stop(context.Background())
		ps.Close(t.Context())
	})
	return w
}

func (w *world) Up(c *peers.Conn) { w.conn = c }

func (w *world) Signal(c *peers.Conn, sig *dist.Signal) error { return w.table.Signal(c, sig) }

func (w *world) Down(*peers.Conn, error) {}

// Write implements io.Writer. It records the node's console output.
func (w *world) Write(text []byte) (int, error) {
	w.record("console gets %s", strings.TrimSpace(string(text)))
	return len(text), nil
}

// runFunction implements three exported functions: m:double/1, m:bad/0, whose result can't be encoded, and m:wait/0,
// which blocks until it is canceled.
func (w *world) runFunction(ctx context.Context, call kernel.Call, done func(kernel.Outcome)) {
	var n int
	switch {
	case call.String() == "m:wait/0":
		<-ctx.Done()
		w.record("m:wait/0 is canceled")
		done(kernel.Outcome{Result: gen.Atom("late")})
	case call.String() == "m:bad/0":
		done(kernel.Outcome{Result: make(chan int)})
	case call.String() != "m:double/1":
		done(call.Undefined())
	case etf.Convert(call.Args[0], &n) != nil:
		stack := etf.List{etf.Tuple{call.Module, call.Function, call.Args, etf.List{}}}
		done(kernel.Outcome{Exception: &erlerr.Exception{Class: erlerr.ClassError, Reason: gen.Atom("badarg"), Stack: stack}})
	default:
		done(kernel.Outcome{Result: 2 * n})
	}
}

// record adds a line to the output of the current command.
func (w *world) record(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event{format, args})
}

// run executes a command, waits until all goroutines are blocked, and returns the recorded events, sorted by process.
func (w *world) run(words []string) (string, error) {
	if err := w.command(words[0], words[1:]); err != nil {
		return "", err
	}
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	var events []string
	for _, e := range w.events {
		for i, arg := range e.args {
			switch arg := arg.(type) {
			case gen.PID:
				e.args[i] = w.nameOf(arg)
			case dist.Signal:
				e.args[i] = w.describe(&arg)
			}
		}
		events = append(events, fmt.Sprintf(e.format, e.args...))
	}
	w.events = nil
	slices.SortStableFunc(events, func(a, b string) int {
		return strings.Compare(strings.Fields(a)[0], strings.Fields(b)[0])
	})
	return strings.Join(events, ", "), nil
}

func (w *world) command(who string, args []string) error {
	switch who {
	case "start":
		return w.start(args[0], slices.Contains(args, "raw"))
	case "wait":
		d, err := time.ParseDuration(args[0])
		<-time.After(d)
		return err
	case "drain":
		go func() { // exits when all calls have ended
			if err := w.table.Drainer.Drain(context.Background(), func() bool { return true }); err == nil {
				w.record("drained")
			}
		}()
		return nil
	case "linger":
		go func() { // exits within lingerLimit
			w.table.Drainer.Linger(context.Background())
			w.record("lingered")
		}()
		return nil
	case "state":
		w.record("%s is in state %v", args[0], w.table.State(w.pid(args[0])))
		return nil
	case "relatives":
		w.relatives(args[0])
		return nil
	case "counters":
		c := &w.table.Counters
		w.record("undelivered %d refused %d", c.Undelivered.Load(), c.Refused.Load())
		return nil
	case "disconnect":
		w.remote.Abort(errors.New("disconnect"))
		return nil
	}
	verb := args[0]
	args = args[1:]
	if target := w.targets[who]; target != nil {
		return w.runLocal(target, verb, args)
	}
	return w.runRemote(w.pid(who), verb, args)
}

// start starts a local process.
func (w *world) start(name string, raw bool) error {
	pid := gen.PID{Node: here, ID: uint64(1000 + len(w.pids)), Creation: 1}
	w.pids[name] = pid
	w.targets[name] = &recorder{world: w, name: name, pid: pid}
	w.table.Add(pid, w.targets[name], raw)
	return nil
}

// runLocal executes a command for a local process.
func (w *world) runLocal(p *recorder, verb string, args []string) error {
	ctx := context.Background()
	switch verb {
	case "replies":
		err := p.call.Reply(w.term(args))
		if err != nil {
			w.record("%s fails: %v", p.name, err)
		}
	case "fails":
		p.call.Fail(w.term(args))
	case "drops":
		p.call.Drop(nil)
	case "ends":
		delete(w.targets, p.name)
		w.table.Remove(p.pid)
		w.table.Relations.Ended(p.pid, process.ReasonError(w.term(args)))
	case "links":
		return w.table.Relations.Link(ctx, w.conn, p.pid, w.pid(args[0]))
	case "unlinks":
		return w.table.Relations.Unlink(w.conn, p.pid, w.pid(args[0]))
	case "monitors":
		m, err := w.table.Relations.Monitor(w.conn, p.pid, dist.Signal{To: w.pid(args[0])}, func(_ gen.Ref, reason error) {
			w.record("%s gets down %s %v", p.name, args[1], reason)
		})
		if err == nil {
			w.monitors[args[1]] = m
			w.refs[args[1]] = m.Ref
		}
		return err
	case "demonitors":
		if !w.table.Relations.Demonitor(w.monitors[args[0]].Ref) {
			w.record("%s has no monitor %s", p.name, args[0])
		}
	case "sends":
		sig := dist.Signal{Kind: dist.KindSend, From: p.pid, To: w.pid(args[0]), Message: w.term(args[1:])}
		if err := w.connectionTo(args[0]).Send(ctx, &sig); err != nil {
			w.record("%s fails: %v", p.name, err)
		}
	case "applies":
		go w.apply(p, w.term(args).(etf.Tuple)) // exits when the call returns or times out
	case "calls":
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		call := dist.Signal{From: p.pid, To: w.pid(args[0]), Message: w.term(args[1:])}
		go func() { // exits when the call returns or times out
			defer cancel()
			var reply any
			result, err := w.table.Call(ctx, w.connectionTo(args[0]), call)
			if err == nil {
				err = result.Store(&reply)
			}
			if err != nil {
				w.record("%s gets error: %v", p.name, err)
			} else {
				w.record("%s gets reply %s", p.name, etf.Format(reply))
			}
		}()
	default:
		return fmt.Errorf("unknown command %q", verb)
	}
	return nil
}

// runRemote executes a command for a process on the peer, by sending the corresponding signal.
func (w *world) runRemote(from gen.PID, verb string, args []string) error {
	sig := dist.Signal{From: from, To: w.pid(args[0])}
	if slices.Contains([]string{"net_kernel", "global_name_server", "rex", "logger_proxy", "my_scope", "shop"}, args[0]) {
		sig.Target = dist.ToName
		sig.ToName = gen.Atom(args[0])
	} else if _, started := w.pids[args[0]]; !started {
		sig.To = gen.PID{Node: here, ID: 7, Creation: 1} // there is no such process
	}
	ref := func(name string) gen.Ref {
		if _, known := w.refs[name]; !known {
			w.refs[name] = gen.Ref{Node: there, Creation: 1, ID: [3]uint64{uint64(len(w.refs)+1) | 1<<63, 0, 3 << 32}}
		}
		return w.refs[name]
	}
	switch verb {
	case "monitors":
		sig.Kind = dist.KindMonitor
		sig.Ref = ref(args[1])
	case "demonitors":
		sig.Kind = dist.KindDemonitor
		sig.Ref = ref(args[1])
	case "down":
		sig.Kind = dist.KindDown
		sig.Ref = ref(args[1])
		sig.Message = w.term(args[2:])
	case "calls":
		sig.Kind = dist.KindSend
		sig.Message = etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{from, ref(args[1])}, w.term(args[2:])}
	case "requests": // a call with an alias for the reply (OTP 24 and later)
		sig.Kind = dist.KindSend
		tag := etf.ImproperList{Elems: []any{gen.Atom("alias")}, Tail: ref(args[1])}
		sig.Message = etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{from, tag}, w.term(args[2:])}
	case "asks": // a system message
		sig.Kind = dist.KindSend
		sig.Message = etf.Tuple{gen.Atom("system"), etf.Tuple{from, ref(args[1])}, w.term(args[2:])}
	case "replies": // replies to the latest call from a local process
		sig.Kind = dist.KindSend
		sig.Target = dist.ToAlias
		sig.ToAlias = w.refs["c_"+args[0]]
		tag := etf.ImproperList{Elems: []any{gen.Atom("alias")}, Tail: sig.ToAlias}
		sig.Message = etf.Tuple{tag, w.term(args[1:])}
	case "casts":
		sig.Kind = dist.KindSend
		sig.Message = etf.Tuple{gen.Atom("$gen_cast"), w.term(args[1:])}
	case "sends":
		sig.Kind = dist.KindSend
		sig.Message = w.term(args[1:])
	case "applies": // with erpc
		sig.Kind = dist.KindSpawnRequest
		sig.Ref = ref(args[1])
		sig.GroupLeader = from
		sig.Module = "erpc"
		sig.Function = "execute_call"
		sig.Arity = 4
		call := w.term(args[2:]).(etf.Tuple)
		sig.Message = etf.List{gen.Atom("id"), call[0], call[1], call[2]}
		sig.Options = etf.List{gen.Atom("monitor")}
	case "spawncalls": // a call as a spawn request
		var process any = sig.To
		if sig.Target == dist.ToName {
			process = sig.ToName
		}
		sig = dist.Signal{
			Kind: dist.KindSpawnRequest, From: from, GroupLeader: from, Ref: ref(args[1]), Module: "gonode", Function: "call", Arity: 1,
			Message: etf.List{w.term(args[2:])}, Options: etf.List{gen.Atom("monitor"), etf.Tuple{gen.Atom("gonode_call"), process}},
		}
	case "spawns":
		sig.Kind = dist.KindSpawnRequest
		sig.Ref = ref(args[1])
		sig.GroupLeader = from
		sig.Module = gen.Atom(args[2])
		sig.Function = gen.Atom(args[3])
		sig.Message = w.term(args[4:])
		sig.Arity = len(sig.Message.(etf.List))
		sig.Options = etf.List{gen.Atom("monitor"), gen.Atom("link")}
	case "returns": // the most recently spawned function returns
		return w.finishSpawn(from, etf.Tuple{w.spawn.Message.(etf.List)[0], gen.Atom("return"), w.term(args)})
	case "raises":
		return w.finishSpawn(from, etf.Tuple{w.spawn.Message.(etf.List)[0], erlerr.ClassError, w.term(args), etf.List{}})
	case "links":
		sig.Kind = dist.KindLink
	case "unlinks":
		sig.Kind = dist.KindUnlinkID
		sig.ID = 5
	case "acknowledges":
		sig.Kind = dist.KindUnlinkAck
		sig.ID = 1
	case "exits": // a linked process exits
		sig.Kind = dist.KindExit
		sig.Message = w.term(args[1:])
	case "kills": // with exit/2
		sig.Kind = dist.KindExit2
		sig.Message = w.term(args[1:])
	default:
		return fmt.Errorf("unknown command %q", verb)
	}
	return w.remote.Post(&sig)
}

// pid returns the pid with the given name. Pids on the peer are created on first use.
func (w *world) pid(name string) gen.PID {
	if _, known := w.pids[name]; !known && strings.HasPrefix(name, "b") {
		w.pids[name] = gen.PID{Node: there, ID: uint64(100 + len(w.pids)), Creation: 1}
	}
	return w.pids[name]
}

// describe formats a signal that the peer has received.
func (w *world) describe(sig *dist.Signal) string {
	to := w.nameOf(sig.To)
	switch sig.Kind {
	case dist.KindSend:
		if call, ok := sig.Message.(etf.Tuple); ok && len(call) == 3 && call[0] == gen.Atom("$gen_call") {
			return fmt.Sprintf("%s gets call %s from %s", to, w.format(call[2]), w.nameOf(sig.From))
		}
		if sig.Target == dist.ToAlias {
			return fmt.Sprintf("alias %s gets %s", w.refName(sig.ToAlias), w.format(sig.Message))
		}
		return fmt.Sprintf("%s gets %s", to, w.format(sig.Message))
	case dist.KindMonitor:
		if w.refName(sig.Ref) == "" {
			w.refs["c_"+w.nameOf(sig.From)] = sig.Ref
		}
		return fmt.Sprintf("%s gets monitor of %s", to, w.nameOf(sig.From))
	case dist.KindDemonitor:
		return fmt.Sprintf("%s gets demonitor of %s", to, w.nameOf(sig.From))
	case dist.KindDown:
		return fmt.Sprintf("%s gets down %s %s", to, w.refName(sig.Ref), w.format(sig.Message))
	case dist.KindSpawnReply:
		if pid, ok := sig.Result.(gen.PID); ok {
			if pid == w.pids["node"] || w.targets[w.nameOf(pid)] != nil {
				return fmt.Sprintf("%s gets pid %s %s", to, w.refName(sig.Ref), w.nameOf(pid))
			}
			w.pids["job_"+w.refName(sig.Ref)] = pid
			return fmt.Sprintf("%s gets job %s", to, w.refName(sig.Ref))
		}
		return fmt.Sprintf("%s gets no job %s: %s", to, w.refName(sig.Ref), w.format(sig.Result))
	case dist.KindSpawnRequest:
		w.spawn = *sig
		call := sig.Message.(etf.List)
		return fmt.Sprintf("b is asked for %s:%s %s", etf.Format(call[1]), etf.Format(call[2]), w.format(call[3]))
	case dist.KindLink:
		return fmt.Sprintf("%s gets link of %s", to, w.nameOf(sig.From))
	case dist.KindUnlinkID:
		return fmt.Sprintf("%s gets unlink of %s", to, w.nameOf(sig.From))
	case dist.KindUnlinkAck:
		return fmt.Sprintf("%s gets ack of %s", to, w.nameOf(sig.From))
	case dist.KindExit, dist.KindExit2:
		return fmt.Sprintf("%s gets exit of %s %s", to, w.nameOf(sig.From), w.format(sig.Message))
	}
	return fmt.Sprintf("%s gets signal %v", to, sig.Kind)
}

func (w *world) nameOf(pid gen.PID) string {
	for name, p := range w.pids {
		if p == pid {
			return name
		}
	}
	return etf.Format(pid)
}

func (w *world) refName(ref gen.Ref) string {
	for name, r := range w.refs {
		if r == ref {
			return name
		}
	}
	return ""
}

// recorder is a process that records what it receives.
type recorder struct {
	world *world
	name  string
	pid   gen.PID
	call  *process.Inbound // the latest call
}

func (r *recorder) Deliver(m process.Message) error {
	var body any
	if err := m.Decode(&body); err != nil {
		return err
	}
	kind := map[bool]string{true: "cast "}[m.Cast]
	r.world.record("%s gets %s%s from %s", r.name, kind, etf.Format(body), m.From)
	return nil
}

func (r *recorder) Call(in *process.Inbound) {
	var request any
	if err := in.Decode(&request); err != nil {
		in.Post(err)
		return
	}
	r.call = in
	r.world.record("%s gets call %s from %s", r.name, etf.Format(request), in.From)
	in.OnLost(func() { r.world.record("%s loses the caller %s", r.name, in.From) })
}

func (r *recorder) Exit(e process.Exit) error {
	r.world.record("%s gets exit of %s %v", r.name, e.From, e.Reason)
	return nil
}

func (r *recorder) Inspect(in *process.Inbound) { in.Post(map[string]string{"name": r.name}) }

// worldProcesses implements process.Processes for a world.
type worldProcesses struct{ *world }

func (h worldProcesses) Whereis(name gen.Atom) (gen.PID, bool) {
	target := h.targets[string(name)]
	if target == nil {
		return gen.PID{}, false
	}
	return target.pid, true
}

func (h worldProcesses) NameOf(pid gen.PID) gen.Atom   { return gen.Atom(h.nameOf(pid)) }
func (h worldProcesses) Exists(pid gen.PID) bool       { return h.targets[h.nameOf(pid)] != nil }
func (h worldProcesses) Deliver(process.Message) error { return gen.ErrProcessUnknown }
func (h worldProcesses) Call(in *process.Inbound)      { in.Drop(gen.ErrProcessUnknown) }
func (h worldProcesses) Exit(process.Exit) error       { return gen.ErrProcessUnknown }
func (h worldProcesses) Inspect(in *process.Inbound)   { in.Drop(nil) }

func (h worldProcesses) Watch(pid gen.PID) error {
	if !h.Exists(pid) {
		return gen.ErrProcessUnknown
	}
	return nil
}

func (h worldProcesses) Stop(pid gen.PID, reason error) {
	h.record("%s is stopped: %v", pid, reason)
}
