package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// lossyConn is a connection that can silently drop the data that it sends or receives, as in a network
// partition.
type lossyConn struct {
	net.Conn
	loseSent, loseReceived atomic.Bool
	lost                   atomic.Int64 // bytes
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if c.loseSent.Load() {
		c.lost.Add(int64(len(p)))
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *lossyConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || !c.loseReceived.Load() {
			return n, err
		}
		c.lost.Add(int64(n))
	}
}

// subscription is an Erlang process named box that subscribes to a Go node, over a connection that the test can break.
type subscription struct {
	t    *testing.T
	b    *beam.Node
	g    *node.Node
	conn atomic.Pointer[lossyConn]
}

func newSubscription(t *testing.T, c *harness.Cluster) *subscription {
	s := &subscription{t: t, b: c.Beam("b")}
	address := fmt.Sprintf("127.0.0.1:%d", s.b.DistPort(t))
	s.g = c.GoNode("go", harness.Quietly, func(cfg *node.Config) {
		cfg.MeshInterval = -1
		cfg.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", to)
			if err != nil || to != address {
				return conn, err
			}
			lossy := &lossyConn{Conn: conn}
			s.conn.Store(lossy)
			return lossy, nil
		}
	})
	harness.Connect(t, s.g, s.b)
	harness.Eval(t, s.b, "ok", "gonode_test:subscriber(box, {cluster_events, 'go@127.0.0.1'}, [replay])")
	s.awaitServer("relays", "1")
	return s
}

// awaitServer waits until one of the event server's counters has the given value.
func (s *subscription) awaitServer(counter, want string) {
	s.t.Helper()
	server, err := s.g.Runtime().ProcessPID("cluster_events")
	require.NoError(s.t, err)
	harness.Eventually(s.t, counter+" is "+want, func() bool {
		state, err := s.g.Runtime().Inspect(server)
		return err == nil && state[counter] == want
	})
}

// disconnect calls f, and waits until the current connection has closed.
func (s *subscription) disconnect(f func()) {
	s.t.Helper()
	w := harness.WatchEvents(s.t, s.g)
	f()
	harness.Eventually(s.t, "the connection ends", func() bool { return len(w.Downs(s.b.Name())) > 0 })
}

func (s *subscription) cut() { s.disconnect(func() { s.conn.Load().Close() }) }

func (s *subscription) reconnect() {
	s.t.Helper()
	harness.Eventually(s.t, "the nodes reconnect", func() bool { return s.g.Connect(harness.Context(s.t), s.b.Name()) == nil })
}

// view returns the nodes that are up according to the subscriber's events. It requires that nodeup and nodedown alternate
// for each node.
func (s *subscription) view() string {
	s.t.Helper()
	var up []string
	events := s.b.EvalTerm(s.t, "gonode_test:recorded(box)").(etf.List)
	for n, event := range events {
		tag, name := event.(etf.Tuple)[0], string(event.(etf.Tuple)[1].(gen.Atom))
		i := slices.Index(up, name)
		require.Equal(s.t, tag == gen.Atom("nodeup"), i < 0, "event %d, %s, repeats the last one", n, etf.Format(event))
		if i < 0 {
			up = append(up, name)
		} else {
			up = slices.Delete(up, i, i+1)
		}
	}
	slices.Sort(up)
	return strings.Join(up, " ")
}

func (s *subscription) awaitCorrectView() {
	s.t.Helper()
	harness.Eventually(s.t, "the subscriber's view is "+harness.NodeNames(s.g), func() bool { return s.view() == harness.NodeNames(s.g) })
}

// relays is an Erlang expression for the local processes that monitor box.
const relays = "[P || P <- element(2, process_info(whereis(box), monitored_by)), node(P) =:= node()]"

// An event arrives exactly once, even if the event or its acknowledgment is lost with a connection.
func TestSubscriptionSurvivesPartition(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		s := newSubscription(t, c)
		for i, lose := range []func(*lossyConn){
			func(c *lossyConn) { c.loseSent.Store(true) },
			func(c *lossyConn) { c.loseReceived.Store(true) },
		} {
			conn := s.conn.Load()
			peer := c.GoNode(fmt.Sprint("peer", i), harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
			// Make a round trip, so that no acknowledgment is still in flight.
			harness.Eval(t, s.b, "true", "is_list(gonode_test:record(box, fun() -> gen_server:call({cluster_events, 'go@127.0.0.1'}, members) end))")
			lose(conn)
			require.NoError(t, s.g.Connect(harness.Context(t), peer.Name()))
			harness.Eventually(t, "something is lost", func() bool { return conn.lost.Load() > 0 })
			s.cut()
			s.reconnect()
			s.awaitServer("disconnected", "0")
			s.awaitCorrectView()
			require.True(t, s.g.Disconnect(peer.Name()))
			s.awaitCorrectView()
		}
		harness.RequireQuiet(t, s.b)
	})
}

// A node with a custom epmd module has the same creation in every run, so its pids repeat. Its subscriptions survive a
// lost connection, but not a restart.
func TestSubscriptionEndsWithRestartDespiteSameCreation(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		s := &subscription{t: t, g: c.GoNode("go", harness.Quietly)}
		customEPMD := func(o *beam.Options) {
			o.Args = []string{"-epmd_module", "gonode_port"}
			o.Env = []string{fmt.Sprintf("GONODE_PORTS=go=%d", s.g.Addr().(*net.TCPAddr).Port)}
		}
		const subscribe = "gonode_test:subscriber(box, {cluster_events, 'go@127.0.0.1'}, [replay])"
		s.b = c.Beam("b", customEPMD)
		s.b.Eval(t, "[spawn(fun() -> ok end) || _ <- lists:seq(1, 500)], ok") // skip the pids that a node uses to boot
		harness.Eval(t, s.b, "ok", subscribe)
		s.awaitServer("relays", "1")

		s.disconnect(func() { s.g.Disconnect(s.b.Name()) })
		peer := c.GoNode("peer", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		require.NoError(t, s.g.Connect(harness.Context(t), peer.Name()))
		harness.EvalWithin(t, s.b, "true", "net_kernel:connect_node('go@127.0.0.1') andalso rpc:call('go@127.0.0.1', erlang, node, []) =:= 'go@127.0.0.1'")
		s.awaitCorrectView()

		s.disconnect(s.b.Kill)
		require.True(t, s.g.Disconnect(peer.Name()))
		s.b = c.Beam("b", customEPMD)
		s.b.Eval(t, "persistent_term:put(strangers, [spawn(timer, sleep, [infinity]) || _ <- lists:seq(1, 2000)])")
		harness.Eval(t, s.b, "ok", subscribe)
		s.awaitCorrectView()
		s.awaitServer("subscribers", "1")
		harness.Eval(t, s.b, "[]", "[M || P <- persistent_term:get(strangers), M <- element(2, process_info(P, messages))]")
	})
}

// The relay process, which forwards events, is replaced if it is killed, and doesn't outlive the subscription.
func TestEventRelayIsReplacedIfKilledAndEndsWithSubscription(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		s := newSubscription(t, c)
		const server = "{cluster_events, 'go@127.0.0.1'}"
		harness.EvalWithin(t, s.b, "1", "length(%s)", relays) // the relay monitors a subscriber only after its first batch
		harness.Eval(t, s.b, "true", "[Relay] = %s, exit(Relay, kill), gonode_test:wait(fun() -> [New] = %[1]s, New =/= Relay end)", relays)
		require.NoError(t, s.g.Connect(harness.Context(t), c.GoNode("peer", func(cfg *node.Config) { cfg.Hidden = true }).Name()))
		s.awaitCorrectView()

		for _, end := range []func(){
			func() { harness.Eval(t, s.b, "ok", "gen_server:call(%s, {unsubscribe, whereis(box)})", server) },
			func() { harness.Eval(t, s.b, "true", "gonode_test:stop(box), is_pid(gonode_test:recorder(box))") },
			func() { harness.Shutdown(t, s.g) },
		} {
			harness.Eval(t, s.b, "ok", "gen_server:call(%s, {subscribe, whereis(box)})", server)
			harness.EvalWithin(t, s.b, "1", "length(%s)", relays)
			relay := s.b.Eval(t, "pid_to_list(hd("+relays+"))")
			end()
			harness.EvalWithin(t, s.b, "false", "is_process_alive(list_to_pid(%s))", relay)
		}
		harness.RequireQuiet(t, s.b)
	})
}

// A relay exits even if the Go node couldn't stop it because the connection was down.
func TestEventRelayExitsAfterConnectionIsLost(t *testing.T) {
	for name, then := range map[string]func(*subscription, *harness.Cluster){
		"the subscription was ended": func(s *subscription, _ *harness.Cluster) {
			unsubscribe := etf.Tuple{gen.Atom("unsubscribe"), s.b.EvalTerm(s.t, "whereis(box)")}
			server := gen.ProcessID{Name: "cluster_events", Node: gen.Atom(s.g.Name())}
			require.NoError(s.t, s.g.Call(harness.Context(s.t), server, unsubscribe, nil))
			s.reconnect()
		},
		"the Go node has restarted": func(s *subscription, c *harness.Cluster) {
			harness.Shutdown(s.t, s.g)
			s.g = c.GoNode("go")
			s.reconnect()
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
				s := newSubscription(t, c)
				harness.EvalWithin(t, s.b, "1", "length(%s)", relays)
				relay := s.b.Eval(t, "pid_to_list(hd("+relays+"))")
				s.cut()
				harness.EvalWithin(t, s.b, "[]", "nodes(connected)")
				then(s, c)
				harness.EvalWithin(t, s.b, "false", "is_process_alive(list_to_pid(%s))", relay)
				harness.RequireQuiet(t, s.b)
			})
		})
	}
}

// TestSubscribersKeepCorrectNodeListUnderChurn checks that 2,000 subscribers keep a correct list of nodes while their
// connection breaks at random and other nodes come and go.
func TestSubscribersKeepCorrectNodeListUnderChurn(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		seed := harness.Seed(t)
		s := newSubscription(t, c)
		s.b.Eval(t, "application:set_env(kernel, dist_auto_connect, never)") // make Go dial, so every connection is a lossyConn
		s.b.Eval(t, "gonode_subscribers:start(2000, {cluster_events, 'go@127.0.0.1'})")
		peers := []string{c.Beam("erl", func(o *beam.Options) { o.Hidden = true }).Name()}
		for i := range 4 {
			peers = append(peers, c.GoNode(fmt.Sprint("peer", i), harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true }).Name())
		}

		var churning sync.Mutex // hold it to pause the churn
		var churn sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer churn.Wait()
		defer stop()
		churn.Go(func() {
			for random := rand.New(rand.NewPCG(seed, 1)); ctx.Err() == nil; {
				churning.Lock()
				if peer := peers[random.IntN(len(peers))]; !s.g.Disconnect(peer) {
					_ = s.g.Connect(ctx, peer) // may fail if the peer is still closing the previous connection
				}
				churning.Unlock()
				time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
			}
		})

		random := rand.New(rand.NewPCG(seed, 2))
		pause := func() { time.Sleep(time.Duration(random.IntN(40)) * time.Millisecond) }
		faults := []func(){
			func() { s.g.Disconnect(s.b.Name()) },
			func() { harness.EvalWithin(t, s.b, "true", "erlang:disconnect_node('go@127.0.0.1')") },
			func() { s.conn.Load().loseSent.Store(true); pause(); s.conn.Load().Close() },
			func() { s.conn.Load().loseReceived.Store(true); pause(); s.conn.Load().Close() },
			func() {
				require.NoError(t, s.b.Stop())
				pause()
				s.conn.Load().Close()
				require.NoError(t, s.b.Cont())
			},
		}
		rounds := 30
		if slices.Contains(harness.Newest(t), c.Release) {
			rounds = 100
		}
		for round := 1; round <= rounds; round++ {
			s.disconnect(faults[random.IntN(len(faults))])
			pause()
			s.reconnect()
			switch random.IntN(4) {
			case 0: // the next fault comes before the subscription resumes
				pause()
			case 1: // the connection breaks while the subscription resumes, which starts after 200 ms
				s.disconnect(func() {
					time.Sleep(195*time.Millisecond + time.Duration(random.IntN(15_000))*time.Microsecond)
					s.conn.Load().Close()
				})
				s.reconnect()
			default:
				s.awaitServer("disconnected", "0")
				pause()
			}
			if round%10 == 0 {
				func() {
					churning.Lock()
					defer churning.Unlock()
					s.awaitCorrectView()
					want := "[['" + strings.ReplaceAll(harness.NodeNames(s.g), " ", "','") + "']]"
					harness.EvalWithin(t, s.b, want, "gonode_subscribers:views()")
				}()
			}
		}
		s.awaitServer("subscribers", "2001")
		harness.Eval(t, s.b, "1", "length(%s)", relays)
		t.Logf("%s events", s.b.Eval(t, "length(gonode_test:recorded(box))"))
	})
}
