package node_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/format/contract"
	"gonode/node"
	"gonode/node/nodetest"
)

// stock is a service with several functions.
type stock struct{ casts chan string }

type reserveOptions struct {
	TTL  time.Duration
	Note string
}

type reservation struct {
	ID    string
	Count int
	TTL   time.Duration
}

func (s stock) reserve(_ context.Context, sku string, count int, o *reserveOptions) (reservation, error) {
	switch {
	case sku == "gold":
		return reservation{}, errors.New("sold out")
	case sku == "lead":
		return reservation{}, &etf.Error{Reason: etf.Tuple{gen.Atom("too_heavy"), count}}
	case o == nil:
		o = &reserveOptions{TTL: time.Minute}
	}
	return reservation{sku + o.Note, count, o.TTL}, nil
}

func (s stock) cancel(id string) error {
	if id == "" {
		return errors.New("no such reservation")
	}
	if s.casts != nil {
		s.casts <- id
	}
	return nil
}

func (s stock) methods() node.Methods {
	return node.Methods{
		"reserve(sku, count, opts)": s.reserve,
		"cancel(id)":                node.Method{Func: s.cancel, Doc: "Cancels.", Deprecated: "Use release/1"},
		"status":                    func() map[string]int { return map[string]int{"tea": 3} },
		"page(first, size, after)": func(first int, size *int, after *string) (any, error) {
			return etf.Tuple{first, size, after}, nil
		},
		"count( items )": func(items []reservation) int { return len(items) },
		"fail()":         func() { panic("on fire") },
		"exists?(sku)":   func(context.Context, string) bool { return true },
	}
}

func TestServeMethodsDispatchesAndValidatesCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "stock", stock{}.methods()))
		for _, c := range []struct{ request, reply string }{
			{`{:reserve, "tea", 2}`, `{:ok, %{id: "tea", count: 2, ttl: 60000}}`},
			{`{:reserve, "tea", 2, ttl: 5000}`, `{:ok, %{id: "tea", count: 2, ttl: 5000}}`},
			{`{:reserve, "tea", 2, %{note: "!"}}`, `{:ok, %{id: "tea!", count: 2, ttl: 0}}`},
			{`{:reserve, "tea", 2, []}`, `{:ok, %{id: "tea", count: 2, ttl: 0}}`},
			{`{:reserve, "tea", 2, nil}`, `{:ok, %{id: "tea", count: 2, ttl: 60000}}`},
			{`{:reserve, "gold", 1}`, `{:error, "sold out"}`},
			{`{:reserve, "lead", 1}`, `{:error, {:too_heavy, 1}}`},
			{`{:cancel, "7"}`, `:ok`},
			{`{:cancel, ""}`, `{:error, "no such reservation"}`},
			{`:status`, `{:ok, %{"tea" => 3}}`},
			{`{:status}`, `{:ok, %{"tea" => 3}}`},
			{`{:page, 1}`, `{:ok, {1, nil, nil}}`},
			{`{:page, 1, 10}`, `{:ok, {1, 10, nil}}`},
			{`{:page, 1, nil, "b"}`, `{:ok, {1, nil, "b"}}`},
			{`{:count, [%{id: "a", more: true}]}`, `{:ok, 1}`}, // unknown keys are rejected only in an options argument
			{`{:exists?, "tea"}`, `{:ok, true}`},

			{`{:reserve, "tea", "2"}`, `{:error, {:badarg, "reserve: count: \"2\" doesn't fit int"}}`},
			{`{:reserve, "tea", 2, tll: 5000}`, `{:error, {:badarg, "reserve: opts: unknown key tll: did you mean ttl?"}}`},
			{`{:reserve, "tea", 2, ttl: :x}`, `{:error, {:badarg, "reserve: opts.ttl: :x doesn't fit time.Duration"}}`},
			{`{:count, [%{count: 1}, %{count: 1.5}]}`, `{:error, {:badarg, "count: items[1].count: 1.5 doesn't fit int"}}`},
			{`{:reserve, "tea"}`, `{:error, {:undef, "stock has no function reserve/1; it has reserve(sku, count, opts)"}}`},
			{`{:status, 1}`, `{:error, {:undef, "stock has no function status/1; it has status()"}}`},
			{`{:resrve, "tea", 2}`,
				`{:error, {:undef, "stock has no function resrve/2; did you mean reserve(sku, count, opts)?"}}`},
			{`:drink`, `{:error, {:undef, "stock has no function drink/0"}}`},
			{`%{sku: 1}`, `{:error, {:badarg, "\#{sku => 1} doesn't name a function of stock; call {Function, Argument, ...}"}}`},
			{`{}`, `{:error, {:badarg, "{} doesn't name a function of stock; call {Function, Argument, ...}"}}`},
			{`{"x"}`, `{:error, {:badarg, "{<<\"x\">>} doesn't name a function of stock; call {Function, Argument, ...}"}}`},
		} {
			elixir.Call("stock", c.request).Returns(c.reply)
		}
		elixir.Call("stock", ":fail").Exits(`{{:panic, "on fire"}, _}`)

		counted := func() bool { // a call is counted only after its reply has been sent
			services := n.Stats().Services
			reserve := services["stock:reserve"].Results
			unknown := services["stock"].Results
			return reserve["ok"] == 5 && reserve["error"] == 6 && services["stock:fail"].Results["panic"] == 1 &&
				unknown["error"] == 5
		}
		require.Eventually(t, counted, time.Minute, time.Millisecond)
	})
}

func TestCastsGoToMethodsAndPlainMessagesToOnMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		messages := make(chan string, 1)
		casts := make(chan string, 1)
		var log bytes.Buffer // safe without a lock, because it is read only after the shutdown
		n, elixir := nodetest.Pair(t, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		require.NoError(t, node.ServeMethods(n, "stock", stock{casts}.methods(),
			node.OnMessage(func(_ context.Context, m string) { messages <- m })))
		elixir.Cast("stock", `{:cancel, "7"}`)
		require.Equal(t, "7", <-casts)
		elixir.Send("stock", `"hello"`)
		require.Equal(t, "hello", <-messages)
		elixir.Cast("stock", `{:cancel, ""}`)
		elixir.Cast("stock", `{:cancle, ""}`)
		elixir.Cast("stock", `:fail`)
		elixir.Call("stock", ":status").Returns("{:ok, _}")
		require.NoError(t, n.Shutdown(t.Context()))
		require.Regexp(t, `service=stock:cancel .*error="no such reservation"`, log.String())
		require.Regexp(t, `service=stock .*did you mean cancel\(id\)\?`, log.String())
		require.Contains(t, log.String(), `panic in service stock:fail`)
	})
}

func TestMessagesAreDroppedWithoutOnMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		casts := make(chan string, 1)
		require.NoError(t, node.ServeMethods(n, "stock", stock{casts}.methods()))
		elixir.Send("stock", `{:cancel, "7"}`)
		elixir.Cast("stock", `{:cancel, "8"}`)
		require.Equal(t, "8", <-casts)
		require.EqualValues(t, 1, n.Stats().Undelivered)
	})
}

func TestServeMethodsRejectsInvalidDefinitions(t *testing.T) {
	n := nodetest.Start(t)
	type unnamed = func(string, int) error
	for _, c := range []struct {
		key   string
		value any
		want  string
	}{
		{"reserve(sku)", unnamed(nil), "reserve(sku): the function is nil"},
		{"reserve(sku)", func(string, int) {}, "reserve(sku): 1 parameter is named, but func(string, int) has 2"},
		{"reserve", func(context.Context, string) {},
			"reserve: 0 parameters are named, but func(context.Context, string) has 1, besides the context"},
		{"reserve(sku, sku)", func(string, int) {}, `reserve(sku, sku): "sku" can't be the name of a parameter`},
		{"reserve(sku,)", func(string, int) {}, `reserve(sku,): "" can't be the name of a parameter`},
		{"reserve(SKU)", func(string) {}, `reserve(SKU): "SKU" can't be the name of a parameter`},
		{"Reserve", func() {}, `"Reserve" is not a name with parameters, such as "reserve(sku, count)"`},
		{"module_info", func() {}, "module_info: Elixir reserves this name"},
		{"reserve", 7, "reserve: int is not a function"},
		{"reserve", nil, "reserve: <nil> is not a function"},
		{"reserve", node.Method{}, "reserve: <nil> is not a function"},
		{"reserve(skus)", func(...string) {}, "reserve(skus): variadic functions are not supported; use a slice"},
		{"reserve", func() (int, string) { return 0, "" }, "reserve: func() (int, string) returns 2 values; return a struct"},
		{"reserve(done)", func(chan int) {}, "reserve(done): etf: done: chan int can't be encoded\n" +
			"to stream items, a function of ServeMethods takes or returns an iter.Seq2[T, error], or an io.Reader for bytes"},
		{"reserve", func() func() { return nil }, "reserve: etf: func() can't be encoded"},
	} {
		err := node.ServeMethods(n, "stock", node.Methods{c.key: c.value})
		require.EqualError(t, err, "serve stock: "+c.want)
	}
	err := node.ServeMethods(n, "stock", node.Methods{"a": func() {}, "a(b)": func(int) {}})
	require.ErrorContains(t, err, "two functions")
	require.ErrorContains(t, node.ServeMethods(n, "stock", nil), "no functions")
}

func TestMiddlewareSeesFunctionNamesAndArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type seen struct {
			name    string
			request any
			result  any
			err     string
		}
		var calls []seen
		n, elixir := nodetest.Pair(t, func(c *node.Config) {
			c.Middleware = []node.Middleware{func(ctx context.Context, call *node.CallInfo, next func(context.Context) error) error {
				if call.Kind == node.KindOutgoing {
					return next(ctx)
				}
				s := seen{name: call.Name, request: call.Request}
				err := next(ctx)
				if err != nil {
					s.err = err.Error()
				}
				s.result = call.Result
				calls = append(calls, s)
				return err
			}}
		})
		require.NoError(t, node.ServeMethods(n, "stock", stock{}.methods()))
		length := func(_ context.Context, s string) (int, error) { return len(s), nil }
		require.NoError(t, node.Serve(n, "length", length))
		require.NoError(t, n.Export("text", "length", length))
		elixir.Call("stock", `{:reserve, "tea", 2}`).Returns(`{:ok, _}`)
		elixir.Call("stock", `{:cancel, "7"}`).Returns(`:ok`)
		elixir.Call("stock", `{:cancel, 7}`).Returns(`{:error, {:badarg, _}}`)
		elixir.Call("stock", `{:cancle, "7"}`).Returns(`{:error, {:undef, _}}`)
		elixir.Call("length", `"tea"`).Returns(`{:ok, 3}`)
		elixir.Call("length", `7`).Returns(`{:error, _}`)
		elixir.RPC("text", "length", `"tea"`).Returns(`3`)
		elixir.RPC("text", "length", 7).Exits(`_`)
		require.Equal(t, []seen{
			{"stock:reserve", []any{"tea", 2, (*reserveOptions)(nil)}, reservation{"tea", 2, time.Minute}, ""},
			{"stock:cancel", []any{"7"}, nil, ""},
			{"stock:cancel", nil, nil, "cancel: id: 7 doesn't fit string"},
			{"stock", nil, nil, "stock has no function cancle/1; did you mean cancel(id)?"},
			{"length", "tea", 3, ""},
			{"length", nil, nil, "invalid request: 7 doesn't fit string"},
			{"text:length/1", []any{"tea"}, 3, ""},
			{"text:length/1", nil, nil, "exception error: badarg"},
		}, calls)
	})
}

func TestServiceDescribesItsFunctions(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t)
	require.NoError(t, node.ServeMethods(n, "stock", stock{}.methods()))
	require.NoError(t, node.Serve(n, "length", func(_ context.Context, s string) (int, error) { return len(s), nil }))
	ask := func(name gen.Atom) (service contract.Service, err error) {
		err = n.RPC(t.Context(), n.Name(), contract.Module, contract.Func, etf.OK(&service), name)
		return service, err
	}
	service, err := ask("stock")
	require.NoError(t, err)
	names := make([]string, 0, len(service.Functions))
	for _, f := range service.Functions {
		names = append(names, f.Name)
	}
	require.Equal(t, []string{"cancel", "count", "exists?", "fail", "page", "reserve", "status"}, names)
	require.Equal(t, contract.Function{
		Name: "cancel", Params: []contract.Param{{Name: "id", Type: etf.TypeSpec{Type: "String.t"}}}, Doc: "Cancels.",
		Deprecated: "Use release/1",
	}, service.Functions[0])
	reserve := service.Functions[5]
	require.Equal(t, 1, reserve.Optional)
	options := contract.Param{Name: "opts", Type: etf.TypeSpec{Type: "named", Name: "reserve_options"}}
	require.Equal(t, options, reserve.Params[2])
	require.Equal(t, "reservation", reserve.Result.Name)
	require.Len(t, service.Types, 2)

	for name, want := range map[gen.Atom]string{
		"stok":   "there is no service stok; did you mean stock?",
		"length": "the service length has a single unnamed function, so it has no description",
	} {
		_, err := ask(name)
		require.ErrorContains(t, err, want)
	}
}
