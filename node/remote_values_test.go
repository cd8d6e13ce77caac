package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

type order struct {
	ID    int
	At    time.Time
	Items []string
	Boss  *order
}

func TestRPCConvertsGoValuesLocallyAndRemotely(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for name, fn := range map[string]any{
		"later": func(orders []order) ([]order, error) {
			for i := range orders {
				orders[i].At = orders[i].At.Add(time.Hour)
			}
			return orders, nil
		},
		"find": func(id int) (order, error) { return order{}, &etf.Error{Reason: etf.Tuple{gen.Atom("not_found"), id}} },
		"bad":  func() any { return make(chan int) },
		"ref":  func(pid gen.PID) gen.PID { return pid },
	} {
		require.NoError(t, a.Export("orders", name, fn))
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	in := []order{{ID: 1, At: at, Items: []string{"a", "b"}, Boss: &order{ID: 2, Items: []string{}}}}
	for _, n := range []*Node{a, b} {
		var out []order
		require.NoError(t, n.RPC(testContext(t), a.Name(), "orders", "later", &out, in))
		require.Equal(t, at.Add(time.Hour), out[0].At)
		out[0].At = at
		require.Equal(t, in, out)

		var names []struct{ ID string }
		err := n.RPC(testContext(t), a.Name(), "orders", "later", &names, in)
		require.ErrorContains(t, err, "[0].id: 1 doesn't fit string")
		badarg, _ := errors.AsType[*Exception](n.RPC(testContext(t), a.Name(), "orders", "later", nil, 5))
		require.Contains(t, etf.Format(badarg.Stack), "5 doesn't fit []node.order")

		require.ErrorContains(t, n.RPC(testContext(t), a.Name(), "orders", "later", out, in), "pass a non-nil pointer")

		err = n.RPC(testContext(t), a.Name(), "orders", "find", etf.OK(nil), 7)
		reason, ok := errors.AsType[*etf.Error](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, "{not_found,7}", etf.Format(reason.Reason))
		require.Error(t, n.RPC(testContext(t), a.Name(), "orders", "bad", new(any)))

		var pid gen.PID // must survive the round trip, although Ergo and the wire format use different creations
		require.NoError(t, n.RPC(testContext(t), a.Name(), "orders", "ref", &pid, n.ergo.PID()))
		require.Equal(t, n.ergo.PID(), pid)
	}
	_, isException := errors.AsType[*Exception](b.RPC(testContext(t), a.Name(), "orders", "bad", nil))
	require.True(t, isException)
}

func TestErrorReplyBecomesErrorTuple(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, a, "box")
	for _, n := range []*Node{a, b} {
		answered := make(chan error, 1)
		go func() {
			m, err := box.Receive(testContext(t))
			if err == nil {
				err = m.Body.(*Request).Reply(errors.New("sold out"))
			}
			answered <- err
		}()
		var v any
		require.NoError(t, n.Call(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, 1, &v))
		require.Equal(t, `{error,<<"sold out">>}`, etf.Format(v))
		require.NoError(t, <-answered)
	}
}

func TestNilAsUndefinedChangesEncodingOfNil(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	b := start(t, "b@127.0.0.1", port, func(c *Config) { c.NilAsUndefined = true })
	require.NoError(t, a.Export("m", "f", func(v any) string { return etf.Format(v) }))
	var got string
	require.NoError(t, b.RPC(testContext(t), a.Name(), "m", "f", &got, []any{nil}))
	require.Equal(t, "[undefined]", got)
}

func TestUnencodableValueFailsAtOnceWhileDialing(t *testing.T) {
	a := start(t, "a@127.0.0.1", freeport.Get(), func(cfg *Config) {
		cfg.Resolve = func(ctx context.Context, _ string) (string, error) { <-ctx.Done(); return "", ctx.Err() }
	})
	to := gen.ProcessID{Name: "x", Node: "b@127.0.0.1"}
	require.ErrorContains(t, a.Send(testContext(t), to, func() {}), "func()")
	failed := make(chan error, 1)
	run(t, a, func(p *taskActor) error {
		_, err := p.Call(to, func() {})
		failed <- err
		return nil
	})
	require.ErrorContains(t, receive(t, failed), "func()")
}
