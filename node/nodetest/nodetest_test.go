package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/internal/testkit/testenv"
	"gonode/node"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// service is a test service. If the request is "wait", it blocks until the caller gives up.
type service struct {
	started, ended chan struct{}
	heard          chan string
}

func serve(t *testing.T, n *node.Node) service {
	t.Helper()
	s := service{make(chan struct{}), make(chan struct{}), make(chan string, 10)}
	require.NoError(t, node.Serve(n, "shop", func(ctx context.Context, request string) (map[string]int, error) {
		switch request {
		case "wait":
			s.started <- struct{}{}
			<-ctx.Done()
			s.ended <- struct{}{}
		case "crash":
			panic("unlucky")
		case "":
			return nil, errors.New("empty")
		}
		return map[string]int{request: len(request)}, nil
	}, node.OnMessage(func(_ context.Context, text string) { s.heard <- text })))
	require.NoError(t, n.Export("shop", "double", func(n int) int { return 2 * n }))
	return s
}

// exercisePeer calls every method of a peer.
func exercisePeer(t *testing.T, n *node.Node, peer *Peer) {
	s := serve(t, n)
	peer.Call("shop", `"nut"`).Returns(`{:ok, %{"nut" => 3}}`)
	peer.Call("shop", `""`).Returns(`{:error, "empty"}`)
	peer.Call("shop", []byte("crash")).Exits(`{{:panic, "unlucky"}, _}`)
	peer.Call("nobody", 1).Exits(`:noproc`)
	peer.RPC("shop", "double", 4).Returns(8)
	peer.RPC("shop", "double").Exits(`{:exception, :undef, _}`)

	peer.Cast("shop", `"a"`)
	peer.Send("shop", `"b"`)
	require.Equal(t, []string{"a", "b"}, []string{<-s.heard, <-s.heard})

	for reason, end := range map[string]func(*Task){
		":normal":        (*Task).End,
		"{:nodedown, _}": func(*Task) { peer.Disconnect() },
		":timeout":       func(*Task) {},
	} {
		timeout := callTime
		if reason == ":timeout" {
			timeout = 300 * time.Millisecond
		}
		task := peer.Async("shop", `"wait"`, timeout)
		<-s.started
		end(task)
		<-s.ended
		task.Await().Exits(reason)
		if len(n.Nodes()) == 0 {
			require.Error(t, n.Connect(t.Context(), peer.Name()))
			peer.Reconnect()
		}
	}

	peer.Monitor("nobody").Await().Exits(":noproc")
	box, err := n.Mailbox("box")
	require.NoError(t, err)
	down := peer.Monitor("box")
	box.Close()
	down.Await().Exits(":normal")
}

func TestGoPeerSupportsAllMethods(t *testing.T) {
	t.Parallel()
	n, peer := Pair(t)
	exercisePeer(t, n, peer)
}

func TestErlangPeerSupportsAllMethods(t *testing.T) {
	t.Parallel()
	n, peer := Erlang(t)
	require.Nil(t, peer.Node)
	exercisePeer(t, n, peer)
}

// Other users of the machine can read the source and the process list, and can reach the peer's port.
func TestErlangPeerKeepsItsCookieSecret(t *testing.T) {
	t.Parallel()
	n, peer := Erlang(t)
	var secret gen.Atom
	require.NoError(t, n.RPC(t.Context(), peer.Name(), "erlang", "get_cookie", &secret))
	require.Regexp(t, `^[A-Z2-7]{26,}$`, string(secret), "the cookie is from rand.Text")

	var arguments []etf.Tuple
	require.NoError(t, n.RPC(t.Context(), peer.Name(), "init", "get_arguments", &arguments))
	for _, argument := range arguments {
		require.NotEqual(t, gen.Atom("setcookie"), argument[0])
	}
	require.NotContains(t, etf.Format(arguments), string(secret))
}

func TestErlangPeerTakesAnyCookieAndNeedsNoHomeDirectory(t *testing.T) {
	t.Setenv("HOME", filepath.Join(t.TempDir(), "missing"))
	t.Setenv("ERL_FLAGS", "-noinput") // the cookie arrives on the standard input nevertheless
	n, peer := Erlang(t, func(c *node.Config) { c.Cookie = `-crème "brûlée"` })
	var secret gen.Atom
	require.NoError(t, n.RPC(t.Context(), peer.Name(), "erlang", "get_cookie", &secret))
	require.EqualValues(t, `-crème "brûlée"`, secret)
}

// The test calls t.Parallel to check that the fake clock works while other tests run outside the synctest bubble.
func TestTimeoutsTakeNoRealTimeWithSynctest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, peer := Pair(t)
		exercisePeer(t, n, peer)
		elapsed := func() time.Duration {
			begin := time.Now()
			peer.Call("shop", `""`).Returns(`{:error, _}`)
			return time.Since(begin)
		}
		require.Zero(t, elapsed())
		peer.Delay(time.Second)
		require.Equal(t, 2*time.Second, elapsed())
		peer.Delay(0)

		peer.Suspend()
		peer.Call("shop", `""`).Exits(":timeout")
		peer.Resume()
		require.Zero(t, elapsed())

		sub := n.Events().Subscribe(t.Context())
		defer sub.Close()
		peer.Suspend()
		for {
			e, err := sub.Next(t.Context())
			require.NoError(t, err)
			if down, ok := e.(events.NodeDown); ok {
				require.EqualValues(t, "net_tick_timeout", down.Reason)
				return
			}
		}
	})
}

// The peer's side of a handshake can finish first. Here, the node is late because it takes a second to log the connection.
func TestPeerIsConnectedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.MessageKey && a.Value.String() == "node up" {
				time.Sleep(time.Second)
			}
			return a
		}}
		n, peer := Pair(t, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(t.Output(), slow)) })
		require.Len(t, n.Nodes(), 1)

		peer.Disconnect()
		require.Empty(t, n.Nodes())
		peer.Reconnect()
		require.Len(t, n.Nodes(), 1)
	})
}

func TestPeerReconnectsBeforeItHasNoticedTheDisconnect(t *testing.T) {
	for range 30 {
		synctest.Test(t, func(t *testing.T) {
			n, peer := Pair(t)
			require.True(t, n.Disconnect(peer.Name()))
			peer.Reconnect()
			synctest.Wait()
			require.Len(t, n.Nodes(), 1)
			peer.Call("nobody", 1).Exits(":noproc")
		})
	}
}

// The message is larger than the connection's buffer, so the sender has to wait for the reader.
func TestLargeMessageBlocksSender(t *testing.T) {
	n, peer := Pair(t)
	s := serve(t, n)
	text := strings.Repeat("x", 3*bufferSize)
	var reply struct {
		_      struct{} `etf:"tuple=ok"`
		Counts map[string]int
	}
	peer.Call("shop", []byte(text)).Store(&reply)
	require.Equal(t, len(text), reply.Counts[text])
	require.Empty(t, s.heard)
}

func TestNodeNamesAreUniqueUntilShutdown(t *testing.T) {
	named := func(c *node.Config) { c.Name = "a@127.0.0.1" }
	a, b := Start(t, named), Start(t)
	require.NoError(t, b.Connect(t.Context(), "a@127.0.0.1"))
	require.ErrorIs(t, b.Connect(t.Context(), "nobody@127.0.0.1"), epmd.ErrNotFound)
	f := recordFailures(t, func(t testing.TB) { Start(t, named) })
	require.Contains(t, f.text, "another node of this test program is called a@127.0.0.1")
	require.NoError(t, a.Shutdown(t.Context()))
	Start(t, named)
}

// failures records the failures of a test instead of reporting them.
type failures struct {
	testing.TB
	text string
}

func (f *failures) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func (f *failures) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	panic(f)
}

// recordFailures runs test and returns its failures.
func recordFailures(t *testing.T, test func(testing.TB)) (f *failures) {
	f = &failures{TB: t}
	defer func() {
		if r := recover(); r != nil && r != any(f) {
			panic(r)
		}
	}()
	test(f)
	return f
}

func TestStoreSuggestsOKForAnOKTuple(t *testing.T) {
	store := func(reply string) string {
		return recordFailures(t, func(t testing.TB) {
			r := &Result{t: t, what: func() string { return "call" }, reply: toTerm(t, reply)}
			r.Store(new(int))
		}).text
	}
	require.Contains(t, store(`{:ok, 1}`), "etf.OK")
	require.Equal(t, "call: etf: {:error, 1} doesn't fit int", store(`{:error, 1}`))
}

func TestFailedExpectationsDescribeTheCall(t *testing.T) {
	n := Start(t)
	serve(t, n)
	var peer *Peer
	f := recordFailures(t, func(t testing.TB) { peer = NewPeer(t, n) })
	require.Empty(t, f.text)
	f = peer.t.(*failures)
	for want, fail := range map[string]func(){
		`GenServer.call({:shop, :"NODE"}, "a")` + "\nreturned: {:ok, %{\"a\" => 1}}\nwant: {:ok, %{\"b\" => _}}": func() {
			peer.Call("shop", `"a"`).Returns(`{:ok, %{"b" => _}}`)
		},
		`GenServer.call({:nobody, :"NODE"}, :a)` + "\nexited: :noproc\nwant: 1": func() {
			peer.Call("nobody", gen.Atom("a")).Returns(1)
		},
		`:shop.double(1)` + "\nreturned: 2\nwant exit: :undef": func() {
			peer.RPC("shop", "double", 1).Exits(":undef")
		},
	} {
		f.text = ""
		fail()
		require.Equal(t, want, strings.ReplaceAll(f.text, n.Name(), "NODE"))
	}
}
