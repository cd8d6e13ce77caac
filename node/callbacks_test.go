package node

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/strategy"
)

// faultyCode simulates user code that panics, calls runtime.Goexit, hangs or returns a nil pointer.
type faultyCode struct {
	mode       string
	end        chan struct{} // closed at the end of the test
	misbehaved chan struct{} // closed when it first misbehaves
	once       sync.Once
}

// misbehave panics, exits or hangs, depending on m.mode. In the mode "nil", it returns normally.
func (m *faultyCode) misbehave() {
	m.once.Do(func() { close(m.misbehaved) })
	switch m.mode {
	case "panic":
		panic("untested")
	case "exit":
		runtime.Goexit()
	case "wait":
		<-m.end
	}
}

// context returns a context for a call that may hang in m. It is canceled shortly after m has misbehaved. A fixed timeout
// wouldn't work, because it could expire before the call reaches m.
func (m *faultyCode) context(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithCancel(testContext(t))
	go func() { // exits when ctx is done
		select {
		case <-m.misbehaved:
			time.AfterFunc(100*time.Millisecond, cancel)
		case <-ctx.Done():
		}
	}()
	return ctx
}

func (m *faultyCode) Error() string { m.misbehave(); return "refused" }

// err misbehaves, and then returns a typed nil pointer as an error.
func (m *faultyCode) err() error { m.misbehave(); return (*faultyCode)(nil) }

// faultyListener is a listener whose Accept method misbehaves.
type faultyListener struct {
	net.Listener
	*faultyCode
}

func (l faultyListener) Accept() (net.Conn, error) { l.misbehave(); return (*net.TCPConn)(nil), nil }

// faultyHandler is a log handler that misbehaves after each record. Its failures are reported only on standard error.
type faultyHandler struct {
	slog.Handler
	*faultyCode
}

func (h faultyHandler) Handle(ctx context.Context, r slog.Record) error {
	return errors.Join(h.Handler.Handle(ctx, r), h.err())
}

type faultyConsole struct{ *faultyCode }

func (c faultyConsole) Write([]byte) (int, error) { return 0, c.err() }

// faultyByMode maps each mode to its faultyCode. faultyRequest.UnmarshalText uses the text that it decodes as the key.
var faultyByMode sync.Map

// faultyRequest is a request whose UnmarshalText method misbehaves.
type faultyRequest struct{}

func (*faultyRequest) UnmarshalText(text []byte) error {
	m, _ := faultyByMode.Load(string(text))
	return m.(*faultyCode).err()
}

// faultyResult is a result whose MarshalText method misbehaves.
type faultyResult struct{ m *faultyCode }

func (r faultyResult) MarshalText() ([]byte, error) { return nil, r.m.err() }

// faultyActor misbehaves when it receives a message.
type faultyActor struct {
	act.Actor
	*faultyCode
}

func (a *faultyActor) HandleMessage(gen.PID, any) error { return a.err() }

// extensionPoint is one way to pass user code to a node.
type extensionPoint struct {
	configure func(*Config, *faultyCode)
	use       func(*testing.T, *Node, *faultyCode) // triggers the code; nil if the node runs it by itself
}

// Any user code in a Config, and any function that is passed to a node, may panic, call runtime.Goexit, hang or return
// a nil pointer. The node must still answer calls, log the source line, and shut down in time.
func TestNodeSurvivesFaultyCallbacks(t *testing.T) {
	t.Parallel()
	testFaultyCode(t, map[string]extensionPoint{
		"Config.Dial": {
			func(c *Config, m *faultyCode) {
				c.Resolve = func(context.Context, string) (string, error) { return "127.0.0.1:1", nil }
				c.Dial = func(context.Context, string) (net.Conn, error) { m.misbehave(); return (*net.TCPConn)(nil), nil }
			},
			func(t *testing.T, n *Node, _ *faultyCode) { require.Error(t, n.Connect(t.Context(), "b@127.0.0.1")) },
		},
		"Config.Resolve": {
			func(c *Config, m *faultyCode) {
				c.Resolve = func(context.Context, string) (string, error) { return "", m.err() }
			},
			func(t *testing.T, n *Node, _ *faultyCode) { require.Error(t, n.Connect(t.Context(), "b@127.0.0.1")) },
		},
		"Config.Listener": {
			func(c *Config, m *faultyCode) {
				ln, err := net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
				c.Listener = faultyListener{ln, m}
			}, nil,
		},
		"a strategy": {
			func(c *Config, m *faultyCode) {
				run := strategy.Func(func(context.Context, chan<- strategy.Set) error { return m.err() })
				c.Topologies = []strategy.Source{{Name: "broken", Strategy: run}}
			}, nil,
		},
		"an answer of a strategy": {
			func(c *Config, m *faultyCode) {
				run := strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
					defer close(out)
					return strategy.Send(ctx, out, strategy.Set{Partial: m})
				})
				c.Topologies = []strategy.Source{{Name: "broken", Strategy: run}}
			}, nil,
		},
		"Config.Logger": {
			func(c *Config, m *faultyCode) { c.Logger = slog.New(faultyHandler{c.Logger.Handler(), m}) }, nil,
		},
		"Config.Console": {
			func(c *Config, m *faultyCode) { c.Console = faultyConsole{m} },
			func(t *testing.T, n *Node, _ *faultyCode) {
				console := n.cfg.Console.(safeWriter)
				console.limit = 100 * time.Millisecond
				_, _ = io.WriteString(console, "text")
			},
		},
		"OnDrain": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			n.OnDrain(m.misbehave)
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_ = n.Drain(ctx) // it may time out
		}},
	})
}

// This is like TestNodeSurvivesFaultyCallbacks, for the user code that runs while a call or a message is handled.
// TestPanicOrGoexitFailsOnlyTheCall checks what the callers receive.
func TestNodeSurvivesFaultyHandlers(t *testing.T) {
	t.Parallel()
	fails := func(t *testing.T, n *Node, m *faultyCode, request any) {
		require.Error(t, n.Call(m.context(t), gen.Atom("broken"), request, etf.OK(nil)))
	}
	nothing := func(context.Context, any) (any, error) { return nil, nil }
	testFaultyCode(t, map[string]extensionPoint{
		"Serve": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			require.NoError(t, Serve(n, "broken", func(context.Context, any) (any, error) { return nil, m.err() }))
			fails(t, n, m, 1)
		}},
		"ServeMethods": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			require.NoError(t, ServeMethods(n, "broken", Methods{"f": m.err}))
			fails(t, n, m, gen.Atom("f"))
		}},
		"an iterator": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			numbers := func() iter.Seq2[int, error] {
				return func(yield func(int, error) bool) { yield(0, m.err()) }
			}
			require.NoError(t, ServeMethods(n, "broken", Methods{"f": numbers}))
			var stream gen.PID
			require.NoError(t, n.Call(t.Context(), gen.Atom("broken"), gen.Atom("f"), etf.OK(&stream)))
			require.Error(t, n.Call(m.context(t), stream, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, etf.OK(nil)))
		}},
		"Export": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			require.NoError(t, n.Export("m", "f", m.err))
			require.Error(t, n.RPC(m.context(t), n.Name(), "m", "f", etf.OK(nil)))
		}},
		"OnMessage": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			require.NoError(t, Serve(n, "broken", nothing, OnMessage(func(context.Context, any) { m.misbehave() })))
			require.NoError(t, n.Send(t.Context(), gen.Atom("broken"), 1))
		}},
		"OnStart": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			go func() { _ = Serve(n, "broken", nothing, OnStart(func(gen.PID) { m.misbehave() })) }() // returns when the node stops, at the latest
		}},
		"Config.Middleware": {
			func(c *Config, m *faultyCode) {
				c.Middleware = []Middleware{func(ctx context.Context, call *CallInfo, next func(context.Context) error) error {
					if call.Name == "broken" && call.Kind == KindService {
						return m.err()
					}
					return next(ctx)
				}}
			},
			func(t *testing.T, n *Node, m *faultyCode) {
				require.NoError(t, Serve(n, "broken", nothing))
				fails(t, n, m, 1)
			},
		},
		"a method of a request": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			faultyByMode.Store(m.mode, m)
			require.NoError(t, Serve(n, "broken", func(context.Context, faultyRequest) (any, error) { return nil, nil }))
			fails(t, n, m, m.mode)
		}},
		"a method of a result": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			require.NoError(t, Serve(n, "broken", func(context.Context, any) (faultyResult, error) {
				return faultyResult{m}, nil
			}))
			fails(t, n, m, 1)
		}},
		"an actor": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			pid, err := n.Runtime().Spawn(func() gen.ProcessBehavior { return &faultyActor{faultyCode: m} }, gen.ProcessOptions{})
			require.NoError(t, err)
			require.NoError(t, n.Send(t.Context(), pid, 1))
		}},
		"events.Notify": {nil, func(t *testing.T, n *Node, m *faultyCode) {
			n.Events().Subscribe(t.Context(), events.Notify(m.misbehave))
			n.Events().Publish(events.NodeUp{Node: "b@127.0.0.1"})
		}},
	})
}

func testFaultyCode(t *testing.T, places map[string]extensionPoint) {
	t.Helper()
	for place, p := range places {
		for _, mode := range []string{"panic", "exit", "wait", "nil"} {
			if place == "an actor" && mode == "exit" {
				continue // Ergo doesn't notice when an actor calls runtime.Goexit; see Node.Runtime
			}
			t.Run(place+" "+mode, func(t *testing.T) {
				t.Parallel()
				m := &faultyCode{mode: mode, end: make(chan struct{}), misbehaved: make(chan struct{})}
				defer close(m.end)
				log := new(syncLog)
				cfg := Config{
					Name: "a@127.0.0.1", Listen: "127.0.0.1:0", Cookie: "secret", EPMD: epmd.None, SetupTime: 100 * time.Millisecond,
					Logger: slog.New(slog.NewTextHandler(log, nil)),
				}
				if p.configure != nil {
					p.configure(&cfg, m)
				}
				n, err := Start(t.Context(), cfg)
				require.NoError(t, err)
				require.NoError(t, Serve(n, "echo", func(_ context.Context, x int) (int, error) { return x, nil }))
				if p.use != nil {
					p.use(t, n, m)
				}
				require.NoError(t, n.Call(t.Context(), gen.Atom("echo"), 7, nil))

				<-m.misbehaved
				isLogged := func() bool { return log.count("callbacks_test.go:") > 0 || place == "Config.Logger" }
				if mode == "panic" || mode == "exit" {
					require.Eventually(t, isLogged, patience, time.Millisecond, "the log has no line")
				}
				begin := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_ = n.Shutdown(ctx) // it times out in some cases
				require.Less(t, time.Since(begin), 10*time.Second)
				require.True(t, mode == "nil" || isLogged(), "the log has no line")
			})
		}
	}
}
