package form

import (
	"context"
	"embed"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/otp/evaluate"
)

// An Asker runs requests by evaluating short Erlang programs on other nodes. Both fields are required.
type Asker struct {
	// RPC calls a function on a connected node and stores the result, like Node.RPC. It must not open a new
	// connection. If the function is undefined, the error must wrap [ErrNotErlang].
	RPC func(ctx context.Context, node, module, function string, result any, args ...any) error

	// Self is the name of the local node.
	Self string
}

//go:embed *.erl
var programs embed.FS

// Ask runs a request and returns its result. If the node cannot evaluate Erlang code, the error wraps
// [ErrNotErlang].
func (a Asker) Ask(ctx context.Context, q Request) (Answer, error) {
	limit := q.limit()
	ctx, cancel := context.WithTimeout(ctx, limit+extraTime)
	defer cancel()
	if q.Kind == Reach {
		return a.reach(ctx, q)
	}
	if q.Kind != Watch {
		var answer Answer
		err := a.run(ctx, q, limit, &answer)
		if q.orReach && err == nil && answer.ID == 0 {
			return a.reach(ctx, q)
		}
		return answer, err
	}
	var view struct {
		View
		TickTime int64 // in milliseconds
	}
	err := a.run(ctx, q, limit, &view)
	view.View.TickTime = time.Duration(view.TickTime) * time.Millisecond
	return Answer{View: view.View}, err
}

// run evaluates the program for a request and stores its value in result.
func (a Asker) run(ctx context.Context, q Request, limit time.Duration, result any) error {
	to := etf.List{}
	for _, name := range q.To {
		to = append(to, gen.Atom(name))
	}
	program := evaluate.Program{Files: programs}
	variables := map[string]any{"Limit": limit.Milliseconds()}
	switch q.Kind {
	case Watch:
		program.Name = "watch.erl"
		variables["Self"] = gen.Atom(a.Self)
		variables["Version"] = q.Version
	case Probe:
		program.Name = "probe.erl"
		variables["ID"] = q.id
		variables["IsGuest"] = q.relay != ""
		variables["Timeouts"] = checkTimeouts()
		variables["To"] = to
	case Connect:
		program.Name = "connect.erl"
		variables["Guests"] = q.guests
		variables["To"] = to
	case Identify, Visit:
		program.Name = "identify.erl"
		variables["To"] = to
		variables["MayConnect"] = q.Kind == Visit
	}
	return program.Run(ctx, a.callFor(q), variables, result)
}

// reach checks whether q.From can reach the port of the node in q.To.
func (a Asker) reach(ctx context.Context, q Request) (Answer, error) {
	failure, err := evaluate.Reach(ctx, a.callFor(q), q.To[0], checkTime)
	if err != nil || failure.Reason != "" {
		return Answer{Reason: failure.Reason}, err
	}
	return Answer{Reached: q.To}, nil
}

// callFor returns an evaluate.Call that runs on q.From, through q.relay if there is one. A member waits only patientTime for a
// guest to connect, so a guest that needs longer than that must fail its probe.
func (a Asker) callFor(q Request) evaluate.Call {
	if q.relay == "" {
		return a.on(q.From)
	}
	return func(ctx context.Context, module, function string, result any, args ...any) error {
		call := etf.Tuple{gen.Atom(module), gen.Atom(function), etf.List(args)}
		variables := map[string]any{"Peer": gen.Atom(q.From), "Call": call, "Limit": patientTime.Milliseconds()}
		return evaluate.Program{Files: programs, Name: "relay.erl"}.Run(ctx, a.on(q.relay), variables, result)
	}
}

// on returns an evaluate.Call that runs on the given node.
func (a Asker) on(node string) evaluate.Call {
	return func(ctx context.Context, module, function string, result any, args ...any) error {
		return a.RPC(ctx, node, module, function, result, args...)
	}
}
