package remote

import (
	"context"
	"embed"
	"errors"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/otp/evaluate"
	"gonode/node"
)

//go:embed call.erl
var programs embed.FS

// CallAndSettle is like Call, but it also waits for the function's log messages, and gives any processes that the
// function leaves running a new group leader. See Settle.
func (t Target) CallAndSettle(ctx context.Context, module, function string, args ...any) (any, error) {
	ask := func(ctx context.Context, module, function string, result any, args ...any) error {
		return t.From.RPC(ctx, t.Name, module, function, result, args...)
	}
	variables := map[string]any{
		"Module": gen.Atom(module), "Function": gen.Atom(function), "Arguments": append(etf.List{}, args...),
	}
	var answer any
	err := evaluate.Program{Files: programs, Name: "call.erl"}.Run(ctx, ask, variables, &answer)
	if errors.Is(err, node.ErrUndef) { // not an Erlang node
		return t.Call(ctx, module, function, args...)
	}
	if err != nil {
		return nil, err
	}
	switch a, _ := answer.(etf.Tuple); len(a) {
	case 2:
		return a[1], nil
	case 3:
		class, _ := a[0].(gen.Atom)
		stack, _ := a[2].(etf.List)
		return nil, &node.Exception{Class: class, Reason: a[1], Stack: stack}
	}
	return nil, errors.New("erl_eval returned " + etf.FormatLimit(answer, 100))
}
