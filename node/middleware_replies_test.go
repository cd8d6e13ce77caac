package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
	"gonode/node/internal/kernel"
)

// sku is an argument whose methods may fail or panic.
type sku string

func (s *sku) UnmarshalText(text []byte) error {
	*s = sku(text)
	switch *s {
	case "unreadable":
		return errors.New("not a SKU")
	case "decode":
		panic("while decoding")
	}
	return nil
}

// price is a result whose methods may fail or panic.
type price struct{ text string }

func (p price) MarshalText() ([]byte, error) {
	switch p.text {
	case "unwritable":
		return nil, errors.New("not a price")
	case "encode":
		panic("while encoding")
	}
	return []byte(p.text), nil
}

func priceOf(_ context.Context, s sku) (price, error) {
	switch s {
	case "unknown":
		return price{}, errors.New("no such SKU")
	case "term":
		return price{}, &etf.Error{Reason: gen.Atom("sold_out")}
	case "wrapped":
		return price{}, fmt.Errorf("look it up: %w", &ExitReason{Term: gen.Atom("gone")})
	case "pointer":
		return price{}, (*soldOut)(nil)
	case "unsupported":
		return price{}, kernel.NoSystemInfo("prices")
	case "call":
		panic("while calling")
	case "goexit":
		fault("exit").trigger()
	}
	return price{string(s)}, nil
}

func TestRepliesDoNotDependOnMiddlewareOrCallerNode(t *testing.T) {
	t.Parallel()
	nothing := func(ctx context.Context, _ *CallInfo, next func(context.Context) error) error { return next(ctx) }
	port := freeport.Get()
	quiet := func(c *Config) { c.Logger = slog.New(slog.DiscardHandler) }
	plain := start(t, "plain@127.0.0.1", port, quiet)
	wrapped := start(t, "wrapped@127.0.0.1", port, quiet, func(c *Config) { c.Middleware = []Middleware{nothing} })
	caller := start(t, "caller@127.0.0.1", port, quiet)
	for _, n := range []*Node{plain, wrapped} {
		require.NoError(t, Serve(n, "price", priceOf))
		require.NoError(t, ServeMethods(n, "shop", Methods{
			"price(sku)":       priceOf,
			"count(sku, from)": func(s sku, from *int) int { return len(s) },
			"reset":            func() {},
		}))
		for name, fn := range map[string]any{
			"price": priceOf,
			"count": func(s sku, from int) int { return len(s) + from },
			"reset": func() {},
			"check": func(any) error { return nil },
			"pair":  func(s sku) (gen.Atom, sku) { return "ok", s },
			"chan":  func() any { return make(chan int) },
		} {
			require.NoError(t, n.Export("shop", name, fn))
		}
	}

	var calls []func(from, to *Node) (any, error)
	call := func(service gen.Atom, request any) {
		calls = append(calls, func(from, to *Node) (reply any, err error) {
			err = from.Call(testContext(t), gen.ProcessID{Name: service, Node: to.name}, request, &reply)
			return reply, err
		})
	}
	rpc := func(function string, args ...any) {
		calls = append(calls, func(from, to *Node) (result any, err error) {
			err = from.RPC(testContext(t), to.Name(), "shop", function, &result, args...)
			return result, err
		})
		call("rex", etf.Tuple{gen.Atom("call"), gen.Atom("shop"), gen.Atom(function), etf.List(args), gen.Atom("user")})
	}
	for _, arg := range []any{
		"tea", "unreadable", "decode", "unknown", "term", "wrapped", "pointer", "unsupported", "call", "goexit",
		"unwritable", "encode", 7, gen.Atom("tea"), etf.Tuple{"tea"}, nil, []string{"tea"},
	} {
		call("price", arg)
		call("shop", etf.Tuple{gen.Atom("price"), arg})
		call("shop", etf.Tuple{gen.Atom("count"), arg})
		call("shop", arg)
		rpc("price", arg)
		rpc("count", arg, 1)
		rpc("check", arg)
		rpc("pair", arg)
	}
	call("shop", gen.Atom("reset"))
	call("shop", etf.Tuple{gen.Atom("reset"), 1})
	call("shop", etf.Tuple{gen.Atom("count"), "tea", "x"})
	call("none", 1)
	rpc("reset")
	rpc("reset", 1)
	rpc("chan")
	rpc("none")

	answer := func(i int, from, to *Node) string {
		reply, err := calls[i](from, to)
		text := fmt.Sprintf("%s, %T %v", etf.Format(reply), err, err)
		if e, ok := errors.AsType[*Exception](err); ok {
			text += fmt.Sprintf(" %s %s", e.Class, etf.Format(e.Reason))
		}
		text, _, _ = strings.Cut(text, "[{go,") // drop the Go stack, which depends on the call's path
		return strings.NewReplacer(plain.Name(), "NODE", wrapped.Name(), "NODE").Replace(text)
	}
	for i := range calls {
		want := answer(i, caller, plain)
		for _, c := range [][2]*Node{{caller, wrapped}, {plain, plain}, {wrapped, wrapped}, {wrapped, plain}, {plain, wrapped}} {
			require.Equal(t, want, answer(i, c[0], c[1]), "call %d from %s to %s", i, c[0].Name(), c[1].Name())
		}
	}
	require.Eventually(t, func() bool { return reflect.DeepEqual(results(plain.Stats()), results(wrapped.Stats())) },
		patience, time.Millisecond, "calls must be counted in the same way")
}

// results returns the call counts by name and result.
func results(st Stats) map[string]map[string]uint64 {
	all := make(map[string]map[string]uint64)
	for name, s := range st.Services {
		all[name] = s.Results
	}
	for name, s := range st.Functions {
		all[name] = s.Results
	}
	return all
}
