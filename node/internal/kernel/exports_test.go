package kernel

import (
	"context"
	"errors"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/erlerr"
)

func TestExportedFunctionsReplyLikeRPC(t *testing.T) {
	var e Exports
	for name, fn := range map[string]any{
		"add":    func(a, b int64) int64 { return a + b },
		"ctx":    func(ctx context.Context, s string) (string, error) { return s + "!", ctx.Err() },
		"fail":   func() error { return errors.New("broken") },
		"term":   func() (int, error) { return 0, &erlerr.ExitReason{Term: gen.Atom("enoent")} },
		"fine":   func() error { return nil },
		"quiet":  func() {},
		"two":    func() (int, string) { return 1, "x" },
		"small":  func(n uint8) uint8 { return n },
		"any":    func(v any) any { return v },
		"badret": func() chan int { return nil },
	} {
		require.NoError(t, e.Add("m", name, fn))
	}
	run := func(function string, args etf.List) Outcome {
		call := Call{Module: "m", Function: gen.Atom(function), Args: args}
		f := e.Find("m", gen.Atom(function), len(args))
		if f == nil {
			return call.Undefined()
		}
		values, err := call.Arguments(f, false)
		if err != nil {
			return call.Outcome(nil, err)
		}
		return call.Outcome(f.Call(t.Context(), values))
	}
	for _, test := range []struct{ function, args, want string }{
		{"add", "[1, 2]", "3"},
		{"add", "[1]", "{'EXIT', {undef, [{m, add, [1], []}]}}"},
		{"ctx", "[<<\"hi\">>]", "<<\"hi!\">>"},
		{"fail", "[]", "{error, <<\"broken\">>}"},
		{"term", "[]", "{error, enoent}"},
		{"fine", "[]", "ok"},
		{"quiet", "[]", "ok"},
		{"two", "[]", "{1, <<\"x\">>}"},
		{"any", "[{a, [b]}]", "{a, [b]}"},
		{"none", "[]", "{'EXIT', {undef, [{m, none, [], []}]}}"},
	} {
		got := run(test.function, parse(t, test.args).(etf.List)).RPC()
		if bad, ok := got.(etf.Tuple); ok && len(bad) == 2 && bad[0] == gen.Atom("badrpc") {
			got = bad[1]
		}
		requireTerm(t, test.want, got)
	}
	small := run("small", etf.List{int64(300)}).Exception
	require.Equal(t, gen.Atom("badarg"), small.Reason)
	require.Contains(t, etf.Format(small.Stack), "300")

	o := run("badret", nil) // the result can't be encoded, but that is detected only when it is sent
	returned := o.erpc(gen.Atom("ref")).(etf.Tuple)
	require.Equal(t, etf.Tuple{gen.Atom("ref"), gen.Atom("return")}, returned[:2])
}

func TestExportsAreFoundByModuleAndArity(t *testing.T) {
	var e Exports
	require.NoError(t, e.Add("m", "add", func(a, b int) int { return a + b }))
	require.Nil(t, e.Find("m", "add", 3))
	require.True(t, e.Has("m"))
	require.False(t, e.Has("add"))
}

func TestAddRejectsInvalidFunctions(t *testing.T) {
	var e Exports
	var nilFunc func()
	for _, fn := range []any{nil, 17, nilFunc, func(...int) {}} {
		require.Error(t, e.Add("m", "x", fn))
	}
	require.Error(t, e.Add("", "x", func() {}))
}

func TestFunsAndVersionQueriesAreUnsupported(t *testing.T) {
	call := func(module, function gen.Atom, args string) Call {
		return Call{Module: module, Function: function, Args: parse(t, args).(etf.List)}
	}
	require.Equal(t, gen.Atom("undef"), call("erlang", "apply", "[m, f, []]").Undefined().Exception.Reason)
	fun := call("erlang", "apply", "[a_fun, []]").Undefined().Exception
	requireTerm(t, `{notsup, <<"a Go node runs only the functions that its program exports">>}`, fun.Reason)
	requireTerm(t, "[{erlang, apply, 2, []}]", fun.Stack)
	for _, item := range []string{"otp_release", "version"} {
		o, isQuery := call("erlang", "system_info", "["+item+"]").VersionQuery()
		require.True(t, isQuery)
		require.ErrorContains(t, o.Err, "a Go node has no "+item)
	}
	for _, other := range []Call{
		call("erlang", "system_info", "[schedulers]"), call("erlang", "system_info", "[7]"), call("erlang", "system_info", "[]"),
		call("erlang", "version", "[version]"), call("m", "system_info", "[version]"),
	} {
		_, isQuery := other.VersionQuery()
		require.False(t, isQuery, other.String())
	}
}
