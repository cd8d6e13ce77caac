package remote

import (
	"context"
	"embed"
	"errors"
	"slices"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/cli"
	"gonode/internal/otp/evaluate"
	"gonode/node"
)

//go:embed *.erl
var programs embed.FS

// Apply is like Call, but for the user's functions. They can print on other nodes too, and they and the processes that
// they start can still print after the command has exited, unless it was interrupted.
func (t Target) Apply(ctx context.Context, module, function string, args ...any) (any, error) {
	answer, err := t.run(ctx, "call.erl", callInputs(module, function, args, true))
	if errors.Is(err, node.ErrUndef) { // not an Erlang node
		return t.Call(ctx, module, function, args...)
	}
	if err != nil {
		return nil, exitAsException(err)
	}
	value, err := outcome(answer)
	if raised, ok := errors.AsType[*node.Exception](err); ok {
		if i := slices.IndexFunc(raised.Stack, isEvaluator); i >= 0 {
			raised.Stack = raised.Stack[:i]
		}
	}
	return value, err
}

// callInputs returns the inputs of call.erl.
func callInputs(module, function string, args []any, trace bool) map[string]any {
	return map[string]any{
		"Module": gen.Atom(module), "Function": gen.Atom(function), "Arguments": append(etf.List{}, args...), "Trace": trace,
	}
}

// run evaluates one of the embedded programs on the target.
func (t Target) run(ctx context.Context, program string, inputs map[string]any) (answer any, err error) {
	session, err := t.From.Mailbox("") // see leader.erl
	if err != nil {
		return nil, err
	}
	inputs["Session"] = session.PID()
	err = evaluate.Program{Files: programs, Name: program}.Run(ctx, t.RPC, inputs, &answer)
	if err == nil {
		// This call returns when the emulator's reports of crashed processes have been logged. It fails if the code has
		// stopped the node, which doesn't change the result.
		_, _ = t.Call(node.NoConnect(ctx), "sys", "get_state", gen.Atom("logger_proxy"), 1000)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		session.Close()
	} else {
		session.CloseWith(gen.TerminateReasonShutdown)
	}
	return answer, err
}

// outcome converts the result of call.erl or eval.erl.
func outcome(answer any) (any, error) {
	switch a, _ := answer.(etf.Tuple); {
	case len(a) == 2 && a[0] == gen.Atom("ok"):
		return a[1], nil
	case len(a) == 2 && a[0] == gen.Atom("invalid"):
		description, _ := etf.Text(a[1])
		return nil, cli.Usagef("invalid expression: %s", description)
	case len(a) == 3:
		class, _ := a[0].(gen.Atom)
		stack, _ := a[2].(etf.List)
		return nil, &node.Exception{Class: class, Reason: a[1], Stack: stack}
	}
	return nil, errors.New("erl_eval returned " + etf.FormatLimit(answer, 100))
}

// exitAsException returns a *node.Exception if err says that an exit signal has ended the user's code, as it does when a
// linked task crashes. It returns other errors unchanged.
func exitAsException(err error) error {
	switch {
	case errors.Is(err, gen.ErrNoConnection):
		return err
	case errors.Is(err, gen.TerminateReasonShutdown):
		return &node.Exception{Class: "exit", Reason: gen.Atom("shutdown")}
	}
	exit, ok := errors.AsType[*node.ExitReason](err)
	if !ok {
		return err
	}
	// A process that raises an error exits with {Reason, Stack}.
	if pair, _ := exit.Term.(etf.Tuple); len(pair) == 2 {
		if stack, _ := pair[1].(etf.List); len(stack) > 0 && moduleOf(stack[0]) != "" {
			return &node.Exception{Class: "error", Reason: pair[0], Stack: stack}
		}
	}
	return &node.Exception{Class: "exit", Reason: exit.Term}
}

// moduleOf returns the module in a frame of a stack trace, or "" if the term isn't a frame.
func moduleOf(frame any) gen.Atom {
	call, _ := frame.(etf.Tuple)
	if len(call) != 4 {
		return ""
	}
	module, _ := call[0].(gen.Atom)
	return module
}

// isEvaluator reports whether a frame of a stack trace belongs to the code that runs our programs.
func isEvaluator(frame any) bool { return moduleOf(frame) == "erl_eval" }
