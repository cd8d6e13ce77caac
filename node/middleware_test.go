package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// callRecorder records the calls that pass through its middleware.
type callRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (j *callRecorder) middleware(ctx context.Context, call *CallInfo, next func(context.Context) error) error {
	err := next(context.WithValue(ctx, recorderKey{}, "seen"))
	result := fmt.Sprint(call.Result)
	if call.Kind == KindOutgoing {
		result = ""
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, fmt.Sprintf("%s %s from %s to %s: %s %v", call.Kind, call.Name, string(call.From.Node), call.Node, result, err))
	return err
}

type recorderKey struct{}

func (j *callRecorder) take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	defer func() { j.lines = nil }()
	return j.lines
}

// The middleware sees calls to services and exported functions, messages, and outgoing calls. It doesn't change the
// replies.
func TestMiddlewareWrapsAllKindsOfCalls(t *testing.T) {
	t.Parallel()
	var in, out callRecorder
	refuse := func(ctx context.Context, call *CallInfo, next func(context.Context) error) error {
		if call.Name == "secret" || call.Name == "m:secret/0" {
			return &etf.Error{Reason: gen.Atom("forbidden")}
		}
		return next(ctx)
	}
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port, func(c *Config) { c.Middleware = []Middleware{in.middleware, refuse} })
	b := start(t, "b@127.0.0.1", port, func(c *Config) { c.Middleware = []Middleware{out.middleware} })

	received := make(chan any, 1)
	double := func(ctx context.Context, n int) (int, error) {
		switch {
		case n == 13:
			panic("unlucky")
		case n < 0:
			return 0, errors.New("negative")
		case ctx.Value(recorderKey{}) != "seen":
			return 0, errors.New("the function must get the context of the middleware")
		}
		return 2 * n, nil
	}
	require.NoError(t, Serve(a, "double", double, OnMessage(func(_ context.Context, n int) { received <- n })))
	require.NoError(t, Serve(a, "secret", double))
	require.NoError(t, a.Export("m", "double", double))
	require.NoError(t, a.Export("m", "secret", double))
	require.NoError(t, a.Export("m", "secret", func() string { return "x" }))

	for _, c := range []struct {
		request     int
		result, err string // what the caller receives
		seen        string // what the middleware records
	}{
		{4, "8", "", "8 <nil>"},
		{-1, "0", "negative", "0 negative"},
		{13, "0", "{panic,<<\"unlucky\">>}", "<nil> exception error: {panic,<<\"unlucky\">>}"},
	} {
		var result int
		err := b.Call(testContext(t), gen.ProcessID{Name: "double", Node: a.name}, c.request, etf.OK(&result))
		require.Equal(t, c.result, fmt.Sprint(result))
		requireText(t, c.err, err)
		require.Equal(t, []string{"service double from b@127.0.0.1 to a@127.0.0.1: " + c.seen}, in.take())
		require.Equal(t, []string{fmt.Sprintf("outgoing double from b@127.0.0.1 to a@127.0.0.1:  %v", err)}, out.take())

		result = 0
		var reply any = &result
		if c.request < 0 {
			reply = etf.OK(&result)
		}
		err = b.RPC(testContext(t), a.Name(), "m", "double", reply, c.request)
		require.Equal(t, c.result, fmt.Sprint(result))
		requireText(t, c.err, err)
		require.Len(t, in.take(), 1)
		require.Equal(t, []string{fmt.Sprintf("outgoing m:double/1 from b@127.0.0.1 to a@127.0.0.1:  %v", err)}, out.take())
		require.Equal(t, c.request == 13, errors.Is(err, ErrPanic))
	}

	require.NoError(t, b.Cast(testContext(t), gen.ProcessID{Name: "double", Node: a.name}, 5))
	require.Equal(t, 5, receive(t, received))
	require.Eventually(t, func() bool {
		lines := in.take()
		return len(lines) == 1 && lines[0] == "message double from b@127.0.0.1 to a@127.0.0.1: <nil> <nil>"
	}, patience, time.Millisecond)

	require.ErrorContains(t, b.Call(testContext(t), gen.ProcessID{Name: "secret", Node: a.name}, 1, etf.OK(nil)), "forbidden")
	require.ErrorContains(t, b.RPC(testContext(t), a.Name(), "m", "secret", etf.OK(nil)), "forbidden")
	require.ErrorIs(t, b.RPC(testContext(t), a.Name(), "m", "unknown", nil), ErrUndef)
	require.Len(t, in.take(), 2, "unknown functions are not part of the program")
}

func TestUndefErrorSuggestsElixirPrefix(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	err := b.RPC(testContext(t), a.Name(), "MyApp.Repo", "all", nil)
	require.ErrorIs(t, err, ErrUndef)
	require.ErrorContains(t, err, "the Elixir module MyApp.Repo is called Elixir.MyApp.Repo")
}

func requireText(t *testing.T, want string, err error) {
	t.Helper()
	if want == "" {
		require.NoError(t, err)
	} else {
		require.ErrorContains(t, err, want)
	}
}

// The stats also include running and queued calls.
func TestCallsAreCountedByNameResultAndNode(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port, func(c *Config) { c.MaxCalls = 1 }),
		start(t, "b@127.0.0.1", port, func(c *Config) { c.MeshInterval = -1 }) // disable the mesh, whose calls would be counted
	started, release := make(chan struct{}, 2), make(chan struct{})
	work := func(ctx context.Context, what string) (string, error) {
		switch what {
		case "panic":
			panic("oops")
		case "error":
			return "", errors.New("no")
		case "wait":
			started <- struct{}{}
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return what, nil
	}
	require.NoError(t, Serve(a, "work", work, Workers(1), Queue(1)))
	require.NoError(t, a.Export("m", "work", func(ctx context.Context, what string) (gen.Atom, string, error) {
		what, err := work(ctx, what)
		return "ok", what, err
	}))
	to := gen.ProcessID{Name: "work", Node: a.name}
	call := func(ctx context.Context, what string) error { return b.Call(ctx, to, what, etf.OK(nil)) }
	rpc := func(ctx context.Context, what string) error {
		return b.RPC(ctx, a.Name(), "m", "work", etf.OK(nil), what)
	}
	for _, f := range []func(context.Context, string) error{call, rpc} {
		require.NoError(t, f(testContext(t), "ok"))
		require.Error(t, f(testContext(t), "panic"))
		require.Error(t, f(testContext(t), "error"))
	}

	ctx, cancel := context.WithCancel(testContext(t))
	var calls sync.WaitGroup
	calls.Go(func() { _ = call(ctx, "wait") })
	receive(t, started)
	calls.Go(func() { _ = call(testContext(t), "ok") })
	require.Eventually(t, func() bool { return a.Stats().Services["work"].Waiting == 1 }, patience, time.Millisecond)
	require.Equal(t, 1, a.Stats().Services["work"].Running)
	require.ErrorContains(t, call(testContext(t), "ok"), "overloaded")
	require.Equal(t, 2, b.Stats().Outgoing["work"].Running)
	calls.Go(func() { _ = rpc(ctx, "wait") })
	receive(t, started)
	require.Equal(t, 1, a.Stats().Functions["m:work/1"].Running)
	require.ErrorContains(t, rpc(testContext(t), "ok"), "system_limit")
	cancel()
	calls.Wait()

	want := map[string]uint64{"ok": 2, "error": 1, "panic": 1, "overloaded": 1, "canceled": 1}
	require.Eventually(t, func() bool { return a.Stats().Unfinished() == "none" }, patience, time.Millisecond)
	st := a.Stats() // take a new snapshot, because the previous one may lack the result of the last call
	require.Equal(t, want, st.Services["work"].Results)
	require.Equal(t, map[gen.Atom]uint64{"b@127.0.0.1": 6}, st.Services["work"].Nodes)
	require.EqualValues(t, 6, st.Services["work"].Within[5*time.Second])
	require.Equal(t, map[string]uint64{"ok": 1, "error": 1, "panic": 1, "overloaded": 0, "canceled": 1}, st.Functions["m:work/1"].Results)
	require.EqualValues(t, 1, st.Functions["other"].Results["overloaded"])

	out := b.Stats().Outgoing
	require.Equal(t, map[string]uint64{"ok": 2, "error": 2, "panic": 0, "overloaded": 1, "canceled": 1},
		out["work"].Results,
		"a crash of the service is an error for the caller")
	require.Equal(t, map[string]uint64{"ok": 1, "error": 2, "panic": 1, "overloaded": 0, "canceled": 1}, out["m:work/1"].Results)
	require.Equal(t, map[gen.Atom]uint64{"a@127.0.0.1": 5}, out["m:work/1"].Nodes)
}
