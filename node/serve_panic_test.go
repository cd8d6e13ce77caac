package node

import (
	"bytes"
	"context"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// fault names a way in which user code fails to return: "panic" or "exit". Other values have no effect.
type fault string

func (f fault) trigger() {
	switch f {
	case "panic":
		panic("untested")
	case "exit":
		runtime.Goexit() // like t.FailNow
	}
}

// request is a value whose UnmarshalText method triggers a fault if the text starts with "decode ".
type request struct{ fault }

func (r *request) UnmarshalText(text []byte) error {
	r.fault = fault(strings.TrimPrefix(string(text), "decode "))
	if strings.HasPrefix(string(text), "decode ") {
		r.trigger()
	}
	return nil
}

type response struct{ fault }

func (r response) MarshalText() ([]byte, error) {
	r.trigger()
	return []byte(r.fault), nil
}

// respond handles a request such as "call panic" or "encode exit", and triggers that fault at that step.
func respond(_ context.Context, r request) (response, error) {
	step, what, _ := strings.Cut(string(r.fault), " ")
	if step == "call" {
		fault(what).trigger()
	}
	return response{fault(what)}, nil
}

// syncLog is a log buffer that is safe for concurrent use.
type syncLog struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (j *syncLog) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.all.Write(b)
}

func (j *syncLog) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.all.String()
}

func (j *syncLog) count(what string) int { return strings.Count(j.String(), what) }

// If user code panics or calls runtime.Goexit, the caller gets a reply at once, the worker is freed, and the failure is
// counted and logged. User code includes handlers, middleware, and the methods that decode arguments and encode results.
func TestPanicOrGoexitFailsOnlyTheCall(t *testing.T) {
	t.Parallel()
	var log syncLog
	port := freeport.Get()
	around := func(ctx context.Context, call *CallInfo, next func(context.Context) error) error {
		if strings.HasSuffix(call.Name, "before_panic") || strings.HasSuffix(call.Name, "before_panic/1") {
			panic("untested")
		}
		if strings.HasSuffix(call.Name, "before_exit") || strings.HasSuffix(call.Name, "before_exit/1") {
			runtime.Goexit()
		}
		return next(ctx)
	}
	for name, middleware := range map[string][]Middleware{"plain": nil, "middleware": {around}} {
		t.Run(name, func(t *testing.T) {
			a := start(t, "a@127.0.0.1", port, func(c *Config) {
				c.Middleware = middleware
				c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
			b := start(t, "b@127.0.0.1", port)
			functions := []string{"work"}
			if middleware != nil {
				functions = append(functions, "before_panic", "before_exit")
			}
			for _, function := range functions {
				require.NoError(t, Serve(a, function, respond, Workers(1)))
				require.NoError(t, a.Export("m", function, respond))
				faults := []string{"decode panic", "decode exit", "call panic", "call exit", "encode panic", "encode exit"}
				for i, text := range append(faults, "fine fine") {
					want := "untested"
					if strings.HasSuffix(text, "exit") || function == "before_exit" {
						want = "runtime.Goexit"
					}
					if function != "work" && i > 0 {
						break
					}
					logged := log.count("level=ERROR")
					var result string
					rex := gen.ProcessID{Name: "rex", Node: a.name}
					rpc := etf.Tuple{gen.Atom("call"), gen.Atom("m"), gen.Atom(function), etf.List{text}, gen.Atom("user")}
					errs := []error{
						b.Call(testContext(t), gen.ProcessID{Name: gen.Atom(function), Node: a.name}, text, etf.OK(&result)),
						b.RPC(testContext(t), a.Name(), "m", function, &result, text),
						b.Call(testContext(t), rex, rpc, &result),
					}
					cNode := mailbox(t, b, "") // act like a C or Java node, which calls functions by sending messages to rex
					require.NoError(t, cNode.Send(testContext(t), rex, etf.Tuple{cNode.PID(), rpc}))
					answer := nextMessage(t, cNode)
					if text == "fine fine" {
						require.Equal(t, []error{nil, nil, nil}, errs)
						require.Equal(t, "fine", result)
						require.Equal(t, `{rex,<<"fine">>}`, etf.Format(answer.Body))
						break
					}
					for _, err := range errs {
						require.ErrorContains(t, err, want, text)
					}
					require.Contains(t, etf.Format(answer.Body), want, text)
					require.Equal(t, logged+4, log.count("level=ERROR"), text)
				}
			}
			// Wait for the statistics, because a worker updates them only after it has replied.
			require.Eventually(t, func() bool { return a.Stats().Services["work"].Running == 0 }, patience, time.Millisecond)
			services := a.Stats().Services["work"]
			require.EqualValues(t, 6, services.Results["panic"])
			require.EqualValues(t, 1, services.Results["ok"])
			require.EqualValues(t, 12, a.Stats().Functions["m:work/1"].Results["panic"])
			require.Equal(t, 0, a.Stats().Functions["m:work/1"].Running)
		})
	}
}

// If a message handler panics or calls runtime.Goexit, later messages and calls are still handled.
func TestServiceContinuesAfterMessageHandlerFails(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	to := gen.ProcessID{Name: "work", Node: a.name}
	for _, workers := range []int{1, 3} {
		received := make(chan fault, 10)
		require.NoError(t, Serve(a, string(to.Name), respond, Workers(workers), OnMessage(func(_ context.Context, r request) {
			r.trigger()
			received <- r.fault
		})))
		for _, text := range []string{"decode panic", "panic", "decode exit", "exit", "fine"} {
			require.NoError(t, b.Cast(testContext(t), to, text))
		}
		require.NoError(t, b.Call(testContext(t), to, "fine", etf.OK(nil)))
		require.Equal(t, fault("fine"), receive(t, received))
		to.Name += "2"
	}
}

// A failing OnStart hook makes Serve fail. A failing OnDrain hook doesn't interrupt running calls.
func TestPanicOrGoexitInHookIsContained(t *testing.T) {
	t.Parallel()
	for _, what := range []fault{"panic", "exit"} {
		a, b := twoNodes(t)
		echo := func(_ context.Context, v any) (any, error) { return v, nil }
		require.ErrorIs(t, Serve(a, "broken", echo, OnStart(func(gen.PID) { what.trigger() })), ErrPanic)
		require.Eventually(t, func() bool {
			_, err := a.Runtime().ProcessPID("broken")
			return err != nil
		}, patience, time.Millisecond)

		started := make(chan struct{})
		proceed := make(chan struct{})
		require.NoError(t, Serve(a, "slow", func(context.Context, int) (string, error) {
			close(started)
			<-proceed
			return "done", nil
		}))
		var result string
		answered := make(chan error, 1)
		go func() { // exits when the call returns
			answered <- b.Call(testContext(t), gen.ProcessID{Name: "slow", Node: a.name}, 1, etf.OK(&result))
		}()
		receive(t, started)
		a.OnDrain(what.trigger)
		a.OnDrain(func() { close(proceed) })
		require.NoError(t, a.Drain(testContext(t)))
		require.NoError(t, receive(t, answered))
		require.Equal(t, "done", result)
	}
}

// soldOut is an error whose Error method accepts a nil receiver.
type soldOut struct{ why string }

func (r *soldOut) Error() string {
	if r == nil {
		return "no refusal"
	}
	return r.why
}

// Returning a typed nil pointer as an error is a common mistake.
func TestTypedNilErrorIsReturnedAsError(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	fail := func(_ context.Context, _ int) (int, error) { return 3, (*soldOut)(nil) }
	require.NoError(t, Serve(n, "stock", fail))
	require.NoError(t, n.Export("stock", "check", fail))
	var called, run any
	require.NoError(t, n.Call(t.Context(), gen.Atom("stock"), 7, &called))
	require.NoError(t, n.RPC(t.Context(), n.Name(), "stock", "check", &run, 7))
	want := etf.Tuple{gen.Atom("error"), []byte("no refusal")}
	require.Equal(t, []any{want, want}, []any{called, run})
}
