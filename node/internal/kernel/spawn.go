package kernel

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/erlerr"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// spawn is a spawn request from another node. The new process runs one function. If that function is not exported, the
// process exits with undef, as on an Erlang node.
type spawn struct {
	refused gen.Atom // the reason for refusing the request, or empty
	link    bool     // link the new process to the requesting process
	monitor bool     // monitor the new process for the requesting process

	// isCall is true for erpc:call, whose caller waits for the result and cancels the call by removing its monitor.
	isCall bool

	module, function gen.Atom
	arity            int
	args             any     // a list of arity arguments; may be an etf.Raw
	from, leader     gen.PID // the requesting process and its group leader

	kernel *Kernel
	job    *process.Job
	conn   *peers.Conn
	trace  *process.Trace

	target Call // the function to run; set by parseArgs
	tag    any  // the reference that erpc:call/4 expects in the result, or nil
}

// Spawn implements [process.System]. It sends the spawn reply before it starts the process, so that no signal from the
// process can arrive before the reply.
func (k *Kernel) Spawn(c *peers.Conn, sig *dist.Signal) {
	s := parseSpawn(sig)
	s.kernel = k
	s.conn = c
	if s.refused == "" {
		s.job, s.refused = s.newJob(sig)
	}
	reply := s.reply(sig.Ref)
	s.trace, reply.Token = process.SpawnTrace(sig.Token)
	_ = c.Post(&reply) // fails only if the connection is closing
	if s.job != nil {
		s.job.Run(c, s.run)
	}
}

// newJob creates the process with its link and monitor, or returns the reason for refusing the request.
func (s *spawn) newJob(sig *dist.Signal) (*process.Job, gen.Atom) {
	job, refusal := s.kernel.table.Jobs.New(s.conn.Name, s.conn.Flags(), s.isERPC())
	if job == nil {
		return nil, refusal
	}
	if !job.Attach(s.conn, sig, s.link, s.monitor) {
		job.Discard(process.SystemLimit)
		return nil, process.SystemLimit
	}
	return job, ""
}

// reply returns the SPAWN_REPLY for the request with the given reference.
func (s *spawn) reply(ref gen.Ref) dist.Signal {
	reply := dist.Signal{Kind: dist.KindSpawnReply, To: s.from, Ref: ref}
	if s.job == nil {
		reply.From = s.kernel.cfg.Self
		reply.Result = s.refused
		return reply
	}
	reply.From = s.job.PID
	reply.Result = s.job.PID
	if s.link {
		reply.SpawnFlags |= dist.SpawnLinked
	}
	if s.monitor {
		reply.SpawnFlags |= dist.SpawnMonitored
	}
	return reply
}

// parseSpawn parses a SPAWN_REQUEST.
func parseSpawn(sig *dist.Signal) *spawn {
	s := &spawn{
		module:   sig.Module,
		function: sig.Function,
		arity:    sig.Arity,
		args:     sig.Message,
		from:     sig.From,
		leader:   sig.GroupLeader,
		isCall:   sig.Module == "erpc" && sig.Function == "execute_call" && sig.Arity == 4,
	}
	if !s.parseOptions(sig.Options) {
		s.refused = "badopt"
	}
	return s
}

// run runs the requested function in the new process.
func (s *spawn) run(ctx context.Context) {
	if invalid := s.parseArgs(); invalid != nil {
		s.finish(*invalid)
		return
	}
	s.target.Peer = s.conn.Name
	s.kernel.cfg.Run(process.WithTrace(ctx, s.trace), s.target, s.finish)
}

// finish makes the process exit with the outcome of the function.
func (s *spawn) finish(o Outcome) {
	if o.isUndefined() {
		switch {
		case s.isCast():
			s.kernel.dropCast(&s.target)
		case s.target.Module == "shell" && s.target.Function == "start":
			// Before OTP 26, erl -remsh calls shell:start without first checking that the module exists.
			s.kernel.printNoShell(s.conn, s.leader)
			o = Outcome{Result: s.job.PID} // report success, or the caller would exit before it prints the notice
		}
	}
	process.AbortIfMalformed(s.conn, s.args, o.Err)
	s.job.Finish(process.ReasonError(o.reason(s.tag)))
}

// dropCast counts a cast to a function that isn't exported. It logs the first such cast, because the caller gets no
// error.
func (k *Kernel) dropCast(call *Call) {
	k.table.Counters.Undelivered.Add(1)
	if !k.warnedOfCast.Swap(true) {
		k.cfg.Logger.Warn("dropping casts to a function that is not exported", "function", call.String(), "peer", string(call.From.Node))
	}
}

// isERPC reports whether the request is an erpc call or cast, rather than a request for a long-lived process.
func (s *spawn) isERPC() bool { return s.isCall || s.isCast() }

func (s *spawn) isCast() bool {
	return s.module == "erpc" && s.function == "execute_cast" && s.arity == 3
}

// parseArgs sets s.target to the function to run. For erpc:execute_call/4 [Ref, M, F, Args] and erpc:execute_cast/3 [M,
// F, Args], that is the function M:F that the user called. If the arguments are invalid, parseArgs returns the outcome
// with which the process exits.
func (s *spawn) parseArgs() (invalid *Outcome) {
	var args []etf.Raw
	if err := process.Decode(nil, s.args, &args); err != nil || len(args) != s.arity {
		return badRequest(err)
	}
	switch {
	case s.isCall:
		if err := args[0].Unmarshal(&s.tag); err != nil {
			return badRequest(err)
		}
		s.target, invalid = parseApply(args[1:])
	case s.isCast():
		s.target, invalid = parseApply(args)
	case s.module == "proc_lib" && s.function == "init_p" && s.arity == 5:
		s.target, invalid = parseApply(args[2:]) // [Parent, Ancestors, M, F, A], from proc_lib:spawn
	default:
		s.target = Call{Module: s.module, Function: s.function, Args: listOf(args)}
	}
	s.target.From = s.from
	return invalid
}

func badRequest(err error) *Outcome {
	return &Outcome{Exception: &erlerr.Exception{Class: erlerr.ClassExit, Reason: gen.Atom("badarg")}, Err: err}
}

// parseApply parses [Module, Function, Args]. Invalid values cause the same exceptions as on an Erlang node.
func parseApply(terms []etf.Raw) (call Call, invalid *Outcome) {
	if err := errors.Join(terms[0].Unmarshal(&call.Module), terms[1].Unmarshal(&call.Function)); err != nil {
		// Module or Function isn't an atom. It may be a fun, for example.
		reason := etf.Tuple{gen.Atom("erpc"), gen.Atom("badarg")}
		return call, &Outcome{Exception: &erlerr.Exception{Class: erlerr.ClassError, Reason: reason}, Err: err}
	}
	var args []etf.Raw
	if err := terms[2].Unmarshal(&args); err != nil {
		o := Call{Module: "erlang", Function: "apply", Args: listOf(terms)}.failed("badarg")
		o.Err = err
		return call, &o
	}
	call.Args = listOf(args)
	return call, nil
}

func listOf(terms []etf.Raw) etf.List {
	list := make(etf.List, len(terms))
	for i, t := range terms {
		list[i] = t
	}
	return list
}

// ignoredOptions lists the spawn options that only tune Erlang's scheduling and memory use.
var ignoredOptions = []gen.Atom{
	"priority", "scheduler", "async_dist", "fullsweep_after", "message_queue_data", "min_heap_size", "min_bin_vheap_size",
	"max_heap_size",
}

// parseOptions parses an option list. It returns false if it contains an unknown option.
func (s *spawn) parseOptions(options any) bool {
	list, ok := options.(etf.List)
	if !ok {
		return options == nil
	}
	for _, o := range list {
		switch o {
		case gen.Atom("link"):
			s.link = true
		case gen.Atom("monitor"):
			s.monitor = true
		default:
			if _, name := tagged(o, 2); !slices.Contains(ignoredOptions, name) {
				return false
			}
		}
	}
	return true
}

// printNoShell prints a notice in a remote shell that tries to attach to this node. leader is the shell's group leader.
func (k *Kernel) printNoShell(c *peers.Conn, leader gen.PID) {
	text := fmt.Sprintf("*** %s is a Go node, which has no shell\n", string(k.cfg.Self.Node))
	request := etf.Tuple{
		gen.Atom("io_request"), k.cfg.Self, k.table.MakeRef(),
		etf.Tuple{gen.Atom("put_chars"), gen.Atom("unicode"), []byte(text)},
	}
	_ = c.Post(&dist.Signal{Kind: dist.KindSend, From: k.cfg.Self, To: leader, Message: request}) // best effort: the shell may have exited
}
