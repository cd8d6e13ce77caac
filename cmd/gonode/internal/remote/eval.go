package remote

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/cli"
	"gonode/node"
)

// Target is a remote node to query.
type Target struct {
	From *node.Node // the local hidden node that sends the queries
	Name string     // the name of the remote node
}

// Call runs module:function(args...) on the target.
func (t Target) Call(ctx context.Context, module, function string, args ...any) (any, error) {
	var result any
	err := t.From.RPC(ctx, t.Name, module, function, &result, args...)
	return result, err
}

// Expr is an expression that a target has parsed. It can be evaluated any number of times.
type Expr struct {
	target Target
	forms  any
}

// Parse asks the target to parse expressions that are separated by commas or periods. The final period is optional. A
// syntax error has exit code 2.
func (t Target) Parse(ctx context.Context, text string) (*Expr, error) {
	scanned, err := t.Call(ctx, "erl_scan", "string", charlist(text))
	switch {
	case errors.Is(err, node.ErrUndef):
		return nil, cli.WithHint(err, "only Erlang nodes can evaluate expressions")
	case err != nil:
		return nil, err
	}
	tokens, err := t.unwrapResult(ctx, scanned)
	if err != nil {
		return nil, err
	}
	if list, ok := tokens.(etf.List); ok {
		tokens = joinExprs(list)
	}
	parsed, err := t.Call(ctx, "erl_parse", "parse_exprs", tokens)
	if err != nil {
		return nil, err
	}
	forms, err := t.unwrapResult(ctx, parsed)
	if err != nil {
		return nil, err
	}
	return &Expr{t, forms}, nil
}

// joinExprs turns tokens into a single expression list: it replaces inner periods with commas, and makes sure that the
// last token is a period, {dot, Line}.
func joinExprs(tokens etf.List) etf.List {
	isDot := false
	for i, token := range tokens {
		t, ok := token.(etf.Tuple)
		isDot = ok && len(t) == 2 && t[0] == gen.Atom("dot")
		if isDot && i < len(tokens)-1 {
			tokens[i] = etf.Tuple{gen.Atom(","), t[1]}
		}
	}
	if !isDot {
		tokens = append(tokens, etf.Tuple{gen.Atom("dot"), int64(1)})
	}
	return tokens
}

// unwrapResult returns the value in {ok, Value, ...}, or converts {error, {Line, Module, Descriptor}, ...} to an error.
func (t Target) unwrapResult(ctx context.Context, term any) (any, error) {
	tuple, ok := term.(etf.Tuple)
	if ok && len(tuple) >= 2 {
		switch tuple[0] {
		case gen.Atom("ok"):
			return tuple[1], nil
		case gen.Atom("error"):
			return nil, cli.Usagef("invalid expression: %s", t.explain(ctx, tuple[1]))
		}
	}
	return nil, fmt.Errorf("%s returned %s", t.Name, etf.FormatLimit(term, 100))
}

// explain formats an error from the scanner or parser.
func (t Target) explain(ctx context.Context, info any) string {
	tuple, ok := info.(etf.Tuple)
	if ok && len(tuple) == 3 {
		module, _ := tuple[1].(gen.Atom)
		if formatted, err := t.Call(ctx, string(module), "format_error", tuple[2]); err == nil {
			if text, ok := etf.Text(formatted); ok {
				return text
			}
		}
	}
	return etf.FormatLimit(info, 200)
}

// Binding assigns a value to a variable in an expression.
type Binding struct {
	Name  string
	Value any
}

// bindingList converts bindings to the format of erl_eval.
func bindingList(bindings []Binding) etf.List {
	all := etf.List{}
	for _, b := range bindings {
		all = append(all, etf.Tuple{gen.Atom(b.Name), b.Value})
	}
	return all
}

// Eval evaluates the expressions on the target and returns the value of the last one. If they raise an exception, the
// error is a *node.Exception.
func (e *Expr) Eval(ctx context.Context, bindings ...Binding) (any, error) {
	result, err := e.target.Call(ctx, "erl_eval", "exprs", e.forms, bindingList(bindings))
	if err != nil {
		return nil, err
	}
	if t, ok := result.(etf.Tuple); ok && len(t) == 3 && t[0] == gen.Atom("value") {
		return t[1], nil
	}
	return nil, errors.New("erl_eval returned " + etf.FormatLimit(result, 100))
}

// evaluator is Erlang code that evaluates the expressions in the variable Text, which may be separated by periods.
//
// It is wrapped in a fun to keep its variables local, because erl_eval would otherwise return them with the value.
const evaluator = `(fun() -> case erl_scan:string(Text) of
	{ok, Tokens, _} ->
		Reversed = case lists:reverse(Tokens) of [{dot, _} | Rest] -> Rest; All -> All end,
		One = [case T of {dot, Line} -> {',', Line}; _ -> T end || T <- lists:reverse(Reversed)],
		case erl_parse:parse_exprs(One ++ [{dot, 1}]) of
			{ok, Forms} -> {ok, element(2, erl_eval:exprs(Forms, Bindings))};
			Error -> Error
		end;
	Error -> Error
end end)()`

// Eval parses and evaluates text on the target. Unlike Parse, it leaves the syntax tree of text on the target, because the
// tree of a long list literal is nested too deeply to decode.
func (t Target) Eval(ctx context.Context, text string, bindings ...Binding) (any, error) {
	e, err := t.Parse(ctx, evaluator)
	if err != nil {
		return nil, err
	}
	answer, err := e.Eval(ctx, Binding{"Text", charlist(text)}, Binding{"Bindings", bindingList(bindings)})
	if raised, ok := errors.AsType[*node.Exception](err); ok {
		raised.Stack = withoutEvaluator(raised.Stack)
	}
	if err != nil {
		return nil, err
	}
	return t.unwrapResult(ctx, answer)
}

// withoutEvaluator removes the erl_eval frames from the bottom of a stack trace.
func withoutEvaluator(stack etf.List) etf.List {
	for len(stack) > 0 {
		call, ok := stack[len(stack)-1].(etf.Tuple)
		if !ok || len(call) == 0 || call[0] != gen.Atom("erl_eval") {
			break
		}
		stack = stack[:len(stack)-1]
	}
	return stack
}

// EvalAny is like Eval, but evaluates text as Elixir if it isn't valid Erlang. isElixir reports which language was
// used.
func (t Target) EvalAny(ctx context.Context, text string) (value any, isElixir bool, err error) {
	value, err = t.Eval(ctx, text)
	if _, isSyntax := errors.AsType[*cli.UsageError](err); !isSyntax {
		return value, false, err
	}
	var parsed etf.Raw
	failed := t.From.RPC(ctx, t.Name, "Elixir.Code", "string_to_quoted", &parsed, []byte(text))
	if errors.Is(failed, node.ErrUndef) && inErlang(text) != text {
		return nil, false, cli.WithHint(err, "Elixir is not available on the node. In Erlang, write %s", inErlang(text))
	}
	if first, _ := parsed.Head(); failed != nil || first != "ok" {
		return nil, false, err
	}
	result, err := t.Call(ctx, "Elixir.Code", "eval_string", []byte(text))
	if pair, ok := result.(etf.Tuple); ok && err == nil && len(pair) == 2 { // {value, bindings}
		result = pair[0]
	}
	return result, true, err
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

// Settle waits for pending log messages, and makes the target's own console the group leader of any processes that
// earlier calls started. Otherwise, these processes would crash if they printed after the command exits.
func (t Target) Settle(ctx context.Context) {
	const handOver = "catch sys:get_state(logger_proxy, 1000), " + // flushes the log messages
		"spawn(fun() -> [group_leader(User, P) || User <- [whereis(user)], is_pid(User), _ <- [1, 2], P <- processes(), " +
		"process_info(P, group_leader) =:= {group_leader, Console}] end)"
	_, _ = t.Eval(ctx, handOver, Binding{"Console", t.From.Runtime().PID()}) // fails on non-Erlang nodes
}

// charlist converts s to an Erlang string.
func charlist(s string) etf.List {
	list := make(etf.List, 0, len(s))
	for _, r := range s {
		list = append(list, int64(r))
	}
	return list
}
