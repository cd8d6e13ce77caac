package node_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/internal/util/pace"
	"gonode/node"
)

// slowLink writes one megabyte a second. It is only used with synctest's clock.
type slowLink struct{ net.Conn }

func (l slowLink) Write(b []byte) (int, error) {
	pace.Sleep(context.Background(), time.Duration(len(b))*time.Microsecond)
	return l.Conn.Write(b)
}

func newSlowLink(nc net.Conn) net.Conn { return slowLink{nc} }

// pipeListener accepts the connections that are sent to its channel.
type pipeListener struct {
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (l pipeListener) Close() error   { l.close(); return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

// linkedPair starts two nodes, and connects a to b over a pipe, whose end at a is wrapped by link. Package nodetest can't do
// that, because it replaces Config.Dial. The change functions are applied to both nodes.
func linkedPair(t *testing.T, link func(net.Conn) net.Conn, change ...func(*node.Config)) (a, b *node.Node) {
	toB := make(chan net.Conn, 1)
	start := func(name string, conns chan net.Conn) *node.Node {
		listener := pipeListener{conns: conns}
		listener.closed, listener.close = context.WithCancel(context.Background())
		cfg := node.Config{
			Name: name, Cookie: "link", EPMD: epmd.None, Listener: listener, Logger: slog.New(slog.DiscardHandler),
			Resolve: func(context.Context, string) (string, error) { return listener.Addr().String(), nil },
			Dial: func(context.Context, string) (net.Conn, error) {
				near, far := net.Pipe()
				toB <- far
				return link(near), nil
			},
		}
		for _, f := range change {
			f(&cfg)
		}
		n, err := node.Start(t.Context(), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Shutdown(context.Background())) })
		return n
	}
	b = start("b@127.0.0.1", toB)
	a = start("a@127.0.0.1", nil)
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	return a, b
}

func TestResultArrivesAfterWhatFunctionHasSent(t *testing.T) {
	for _, size := range []int{900 << 10, 8 << 20} { // below and above the send limit
		synctest.Test(t, func(t *testing.T) {
			a, b := linkedPair(t, newSlowLink)
			store, err := b.Mailbox("")
			require.NoError(t, err)
			put := func(ctx context.Context) error { return a.Send(ctx, store.PID(), make([]byte, size)) }
			require.NoError(t, node.ServeMethods(a, "importer", node.Methods{"put": put}))
			require.NoError(t, a.Export("importer", "put", put))
			requireStored := func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				_, err := store.Receive(ctx)
				require.NoError(t, err, "%d bytes", size)
			}

			importer := gen.ProcessID{Name: "importer", Node: gen.Atom(a.Name())}
			require.NoError(t, b.Call(t.Context(), importer, gen.Atom("put"), nil))
			requireStored()
			require.NoError(t, b.RPC(t.Context(), a.Name(), "importer", "put", nil))
			requireStored()
		})
	}
}

func TestLargeMessageThatCallHasOvertakenIsNotLost(t *testing.T) {
	for _, end := range []string{"Shutdown", "Disconnect"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := linkedPair(t, newSlowLink)
				from, err := a.Mailbox("")
				require.NoError(t, err)
				to, err := b.Mailbox("")
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()

				require.NoError(t, from.Send(ctx, to.PID(), make([]byte, 12<<20)))
				_, err = a.Ping(ctx, b.Name())
				require.NoError(t, err)
				if end == "Shutdown" {
					require.NoError(t, a.Shutdown(ctx))
				} else {
					require.True(t, a.Disconnect(b.Name()))
				}
				_, err = to.Receive(ctx)
				require.NoError(t, err)
			})
		})
	}
}

// putActor calls put for each request. It then replies, or terminates if the request is the atom fail.
type putActor struct {
	act.Actor
	put func()
}

func (a *putActor) HandleCall(_ gen.PID, _ gen.Ref, request any) (any, error) {
	a.put()
	if request == gen.Atom("fail") {
		return nil, errors.New("failed")
	}
	return gen.Atom("ok"), nil
}

// importer is a node whose functions send a large message to the mailbox store on the node client.
type importer struct {
	*testing.T
	server, client *node.Node
	store          *node.Mailbox
	bulk           *node.Mailbox // the sender, which is unrelated to the processes that run the functions
	opened         chan struct{} // closed when the client has the pid of a stream
}

func startImporter(t *testing.T, link func(net.Conn) net.Conn) *importer {
	i := &importer{T: t, opened: make(chan struct{})}
	i.server, i.client = linkedPair(t, link)
	var err error
	i.store, err = i.client.Mailbox("")
	require.NoError(t, err)
	i.bulk, err = i.server.Mailbox("")
	require.NoError(t, err)
	crash := func() { i.put(); panic("crashed") }
	require.NoError(t, node.ServeMethods(i.server, "service", node.Methods{
		"put":          i.put,
		"inline":       node.Method{Func: i.put, Inline: true},
		"fail":         func() error { i.put(); return errors.New("failed") },
		"crash":        crash,
		"empty":        func() iter.Seq[int] { return func(func(int) bool) { <-i.opened; i.put() } },
		"items":        func() iter.Seq[int] { return slices.Values([]int{1}) },
		"upload(data)": func(r io.Reader) { _, _ = io.ReadAll(r); i.put() },
	}))
	require.NoError(t, i.server.Export("m", "put", i.put))
	require.NoError(t, i.server.Export("m", "crash", crash))
	return i
}

func (i *importer) put() { _ = i.bulk.Send(context.Background(), i.store.PID(), make([]byte, 3<<20)) }

func (i *importer) process(name gen.Atom) gen.ProcessID {
	return gen.ProcessID{Name: name, Node: gen.Atom(i.server.Name())}
}

func (i *importer) call(to any, request gen.Atom) error {
	var reply any
	return i.client.Call(i.Context(), to, request, &reply)
}

func (i *importer) read(stream gen.PID) error {
	return i.client.Call(i.Context(), stream, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, new(any))
}

func (i *importer) open(function gen.Atom) (stream gen.PID) {
	require.NoError(i, i.client.Call(i.Context(), i.process("service"), function, etf.OK(&stream)))
	close(i.opened)
	return stream
}

// exchange lets a new mailbox on the client send a request, and waits for the first message that it receives.
func (i *importer) exchange(request func(box *node.Mailbox)) {
	box, err := i.client.Mailbox("")
	require.NoError(i, err)
	request(box)
	_, err = box.Receive(i.Context())
	require.NoError(i, err)
}

// callUnmonitored sends {kind, From, request} to the service, after the given casts.
func (i *importer) callUnmonitored(kind, request gen.Atom, casts ...gen.Atom) {
	i.exchange(func(box *node.Mailbox) {
		for _, cast := range casts {
			require.NoError(i, box.Cast(i.Context(), i.process("service"), cast))
		}
		require.NoError(i, box.Send(i.Context(), i.process("service"), etf.Tuple{kind, etf.Tuple{box.PID(), 1}, request}))
	})
}

func (i *importer) hasStored() bool {
	ctx, cancel := context.WithTimeout(i.Context(), time.Millisecond)
	defer cancel()
	_, err := i.store.Receive(ctx)
	return err == nil
}

func TestEveryOutcomeArrivesAfterWhatFunctionHasSent(t *testing.T) {
	for name, run := range map[string]func(i *importer){
		"service":           func(i *importer) { require.NoError(i, i.call(i.process("service"), "put")) },
		"inline":            func(i *importer) { require.NoError(i, i.call(i.process("service"), "inline")) },
		"error":             func(i *importer) { _ = i.call(i.process("service"), "fail") },
		"crash":             func(i *importer) { require.Error(i, i.call(i.process("service"), "crash")) },
		"unmonitored crash": func(i *importer) { i.callUnmonitored("$gen_call", "crash") },
		"erpc":              func(i *importer) { require.NoError(i, i.client.RPC(i.Context(), i.server.Name(), "m", "put", nil)) },
		"erpc crash":        func(i *importer) { require.Error(i, i.client.RPC(i.Context(), i.server.Name(), "m", "crash", nil)) },
		"download":          func(i *importer) { require.NoError(i, i.read(i.open("empty"))) },
		"state after cast":  func(i *importer) { i.callUnmonitored("system", "get_state", "put") },
		"upload": func(i *importer) {
			var opened etf.Tuple
			require.NoError(i, i.client.Call(i.Context(), i.process("service"), etf.Tuple{gen.Atom("upload"), gen.Atom("upload")}, &opened))
			require.NoError(i, i.call(opened[1], "eof"))
		},
		"exit during call": func(i *importer) {
			worker, err := i.server.Mailbox("")
			require.NoError(i, err)
			go func() { // exits once it has received the call
				_, _ = worker.Receive(i.Context())
				i.put()
				worker.Close()
			}()
			require.Error(i, i.call(worker.PID(), "put"))
		},
		"plain rex request": func(i *importer) {
			i.exchange(func(box *node.Mailbox) {
				call := etf.Tuple{gen.Atom("call"), gen.Atom("m"), gen.Atom("put"), etf.List{}, gen.Atom("user")}
				require.NoError(i, box.Send(i.Context(), i.process("rex"), etf.Tuple{box.PID(), call}))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i := startImporter(t, newSlowLink)
				run(i)
				require.True(t, i.hasStored())
			})
		})
	}
}

// Ergo reuses the timers of Spawn, so this test can't use synctest.
func TestOutcomeOfActorArrivesAfterWhatItHasSent(t *testing.T) {
	i := startImporter(t, func(nc net.Conn) net.Conn { return nc })
	actor, err := i.server.Runtime().Spawn(func() gen.ProcessBehavior { return &putActor{put: i.put} }, gen.ProcessOptions{})
	require.NoError(t, err)
	require.NoError(t, i.call(actor, "put"))
	require.True(t, i.hasStored())
	require.Error(t, i.call(actor, "fail"))
	require.True(t, i.hasStored())
}

func TestPingsBatchesAndExitsOvertakeLargeMessage(t *testing.T) {
	for name, run := range map[string]func(i *importer){
		"ping": func(i *importer) {
			i.put()
			_, err := i.client.Ping(i.Context(), i.server.Name())
			require.NoError(i, err)
		},
		"batch": func(i *importer) {
			stream := i.open("items")
			i.put()
			require.NoError(i, i.read(stream))
		},
		"exit": func(i *importer) {
			worker, err := i.server.Mailbox("")
			require.NoError(i, err)
			i.exchange(func(box *node.Mailbox) {
				_, err := box.Monitor(i.Context(), worker.PID())
				require.NoError(i, err)
				synctest.Wait()
				i.put()
				worker.Close()
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i := startImporter(t, newSlowLink)
				run(i)
				require.False(t, i.hasStored())
			})
		})
	}
}
