package remote

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"gonode/etf"
	"gonode/internal/cli"
	"gonode/node"
)

// Target is a remote node to query.
type Target struct {
	From *node.Node // the local hidden node that sends the queries
	Name string     // the name of the remote node
}

// RPC runs module:function(args...) on the target, and decodes what it returns into result.
func (t Target) RPC(ctx context.Context, module, function string, result any, args ...any) error {
	return t.From.RPC(ctx, t.Name, module, function, result, args...)
}

// Call runs module:function(args...) on the target.
func (t Target) Call(ctx context.Context, module, function string, args ...any) (any, error) {
	var result any
	err := t.RPC(ctx, module, function, &result, args...)
	return result, err
}

// Eval evaluates expressions on the target, and returns the value of the last one. Text that isn't valid Erlang is
// evaluated as Elixir, and isElixir reports which language was used. A syntax error has exit code 2. If the expressions
// raise an exception, the error is a *node.Exception.
func (t Target) Eval(ctx context.Context, text string) (value any, isElixir bool, err error) {
	value, err = t.eval(ctx, "eval.erl", map[string]any{"Text": charlist(text)})
	if _, isSyntax := errors.AsType[*cli.UsageError](err); !isSyntax {
		return value, false, err
	}
	var parsed etf.Raw
	failed := t.RPC(ctx, "Elixir.Code", "string_to_quoted", &parsed, []byte(text))
	if errors.Is(failed, node.ErrUndef) && inErlang(text) != text {
		return nil, false, cli.WithHint(err, "Elixir is not available on the node. In Erlang, write %s", inErlang(text))
	}
	if first, _ := parsed.Head(); failed != nil || first != "ok" {
		return nil, false, err
	}
	result, err := t.eval(ctx, "call.erl", callInputs("Elixir.Code", "eval_string", []any{[]byte(text)}, false))
	if pair, ok := result.(etf.Tuple); ok && err == nil && len(pair) == 2 { // {value, bindings}
		result = pair[0]
	}
	return result, true, err
}

// eval runs a program that evaluates the user's expressions.
func (t Target) eval(ctx context.Context, program string, inputs map[string]any) (any, error) {
	answer, err := t.run(ctx, program, inputs)
	if errors.Is(err, node.ErrUndef) {
		return nil, cli.WithHint(err, "only Erlang nodes can evaluate expressions")
	}
	if err != nil {
		return nil, exitAsException(err)
	}
	value, err := outcome(answer)
	if raised, ok := errors.AsType[*node.Exception](err); ok {
		raised.Stack = stackOfExpressions(raised)
	}
	return value, err
}

// stackOfExpressions returns the stack trace of an error without the frames of the evaluator at its bottom. As with erpc,
// exits and throws have no stack trace.
func stackOfExpressions(raised *node.Exception) etf.List {
	if raised.Class != "error" {
		return nil
	}
	stack := raised.Stack
	for len(stack) > 0 {
		if last := stack[len(stack)-1]; !isEvaluator(last) && moduleOf(last) != "erpc" {
			break
		}
		stack = stack[:len(stack)-1]
	}
	return stack
}

// elixirCall matches the start of an Elixir call, such as Node.list( or :erlang.nodes(.
var elixirCall = regexp.MustCompile(`(:[a-z]\w*|\b[A-Z]\w*(?:\.[A-Z]\w*)*)\.([a-z_]\w*)\(`)

// inErlang rewrites the Elixir calls in text in Erlang syntax.
func inErlang(text string) string {
	return elixirCall.ReplaceAllStringFunc(text, func(call string) string {
		m := elixirCall.FindStringSubmatch(call)
		if module, ok := strings.CutPrefix(m[1], ":"); ok {
			return module + ":" + m[2] + "("
		}
		return "'Elixir." + strings.TrimPrefix(m[1], "Elixir.") + "':" + m[2] + "("
	})
}

// charlist converts s to an Erlang string.
func charlist(s string) etf.List {
	list := make(etf.List, 0, len(s))
	for _, r := range s {
		list = append(list, int64(r))
	}
	return list
}
