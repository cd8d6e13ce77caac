package pg

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/otp/protected"
	"gonode/node"
	"gonode/node/nodetest"
)

// The ways in which a node can appear to others.
func byDefault(*node.Config) {}
func visible(c *node.Config) { c.Visible = true }
func hidden(c *node.Config)  { c.Hidden = true }

// likeErlang makes a node announce the flags of an Erlang node, or of a Go node that doesn't know dist.FlagMember.
func likeErlang(c *node.Config) { c.Flags, c.Visible = dist.Visible, true }

// connected starts a node and connects n to it.
func connected(t *testing.T, n *node.Node, change ...func(*node.Config)) *node.Node {
	t.Helper()
	other := nodetest.Start(t, change...)
	require.NoError(t, n.Connect(t.Context(), other.Name()))
	return other
}

// greet makes n take another node for an Erlang node, by responding as global_name_server does.
func greet(t *testing.T, n, other *node.Node) *node.Node {
	t.Helper()
	require.NoError(t, other.Send(t.Context(), n.Runtime().PID(), etf.Tuple{etf.Atom("gonode_greeting"), etf.List{}}))
	synctest.Wait()
	return other
}

func TestNodeWithoutOTPIsQueriedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		open(t, n, "pg")
		python := connected(t, n, likeErlang)
		synctest.Sleep(time.Minute)
		require.EqualValues(t, 1, python.Stats().Undelivered)
	})
}

func first(t *testing.T, s *Scope, group any) []etf.PID {
	t.Helper()
	for members := range s.Watch(t.Context(), group) {
		return members
	}
	require.FailNow(t, "Watch has yielded nothing")
	return nil
}

func TestFirstValueHasMembersOfAllConnectedNodes(t *testing.T) {
	for name, kind := range map[string]func(*node.Config){"default": byDefault, "visible": visible, "hidden": hidden} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, distant := nodetest.Pair(t, kind)
				connected(t, n) // has no scope
				for _, other := range []*node.Node{distant.Node, connected(t, n, hidden), connected(t, n, likeErlang)} {
					require.NoError(t, open(t, other, "pg").Join("web", process(t, other).PID()))
				}
				synctest.Wait()
				distant.Delay(100 * time.Millisecond)

				begin := time.Now()
				s := open(t, n, "pg")
				require.Len(t, first(t, s, "web"), 3)
				require.LessOrEqual(t, time.Since(begin), 200*time.Millisecond, "it takes one round trip")

				late := nodetest.Start(t)
				require.NoError(t, open(t, late, "pg").Join("web", process(t, late).PID()))
				require.NoError(t, n.Connect(t.Context(), late.Name()))
				require.NoError(t, s.Sync(t.Context()))
				require.Len(t, s.Members("web"), 4)
			})
		})
	}
}

func TestHungNodesDelayWatchOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		hung := []*nodetest.Peer{nodetest.NewPeer(t, n), nodetest.NewPeer(t, n)}
		box := process(t, hung[0].Node)
		require.NoError(t, open(t, hung[0].Node, "pg").Join("web", box.PID()))
		synctest.Wait()
		for _, peer := range hung {
			peer.Suspend()
		}

		begin := time.Now()
		s := open(t, n, "pg")
		require.Empty(t, first(t, s, "web"))
		require.Empty(t, first(t, s, "web"))
		require.Equal(t, syncTimeout, time.Since(begin))
		hung[0].Resume()
		await(t, s, "web", box)

		s.Close()
		require.ErrorIs(t, s.Sync(t.Context()), ErrClosed)
		require.Empty(t, s.searches)
	})
}

// awaitQuery registers a process that plays an Erlang scope, which doesn't introduce itself to a hidden node. It responds to the
// first query, and returns how long that took to arrive.
func awaitQuery(t *testing.T, n *node.Node) (*node.Mailbox, time.Duration) {
	t.Helper()
	begin := time.Now()
	scope, err := n.Mailbox("pg")
	require.NoError(t, err)
	m, err := scope.Receive(t.Context())
	require.NoError(t, err)
	require.NoError(t, scope.Send(t.Context(), m.From, protected.Sync(scope.PID(), nil)))
	synctest.Wait()
	return scope, time.Since(begin)
}

func TestLateScopeIsFoundWithinItsLimit(t *testing.T) {
	for age, limit := range map[time.Duration]time.Duration{
		5 * time.Millisecond: 10 * time.Millisecond, 10 * time.Second: 67 * time.Millisecond, 5 * time.Minute: time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Start(t)
			open(t, n, "pg")
			erlang := greet(t, n, connected(t, n, likeErlang))
			time.Sleep(age)
			scope, took := awaitQuery(t, erlang)
			require.LessOrEqual(t, took, limit, "after %v", age)

			scope.Close()
			time.Sleep(105 * time.Millisecond)
			_, took = awaitQuery(t, erlang)
			require.LessOrEqual(t, took, minPollInterval, "a scope that restarts after %v", age)
		})
	}
}

func TestOnlyNodesThatNeedItArePolled(t *testing.T) {
	for name, tc := range map[string]struct {
		self, other func(*node.Config)
		polls       uint64 // in ten seconds
	}{
		"default Go nodes":       {byDefault, byDefault, 0},
		"hidden, to a Go member": {hidden, byDefault, 0},
		"visible to Erlang":      {visible, likeErlang, 0},
		"hidden from Erlang":     {byDefault, likeErlang, 10},
		"a hidden node":          {visible, hidden, 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				noMesh := func(c *node.Config) { c.MeshInterval = -1 }
				n := nodetest.Start(t, tc.self, noMesh)
				s := open(t, n, "pg")
				other := greet(t, n, connected(t, n, tc.other, noMesh))
				time.Sleep(3*time.Minute + time.Millisecond)
				before := other.Stats().Undelivered
				greet(t, n, connected(t, n, likeErlang, noMesh)) // a newcomer must not speed up the polls of others
				time.Sleep(10 * time.Second)
				require.Equal(t, tc.polls, other.Stats().Undelivered-before)

				n.Disconnect(other.Name())
				time.Sleep(maxPollInterval)
				s.mu.Lock()
				defer s.mu.Unlock()
				require.NotContains(t, s.searches, etf.Atom(other.Name()))
			})
		})
	}
}

// A scope responds to each query with all its members, so queries must not pile up while it is busy.
func TestBusyScopeGetsOneQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		s := open(t, n, "pg")
		erlang := greet(t, n, connected(t, n, likeErlang))
		time.Sleep(5 * time.Millisecond)
		busy, err := erlang.Mailbox("pg")
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		require.NoError(t, s.Sync(t.Context()))
		require.NoError(t, erlang.Send(t.Context(), busy.PID(), etf.Atom("end")))
		var received []any
		for !slices.Contains(received, any(etf.Atom("end"))) {
			m, err := busy.Receive(t.Context())
			require.NoError(t, err)
			received = append(received, m.Body)
		}
		require.Len(t, received, 2)
	})
}

func TestWatchCopiesInProportionToBurst(t *testing.T) {
	for _, joins := range []int{1000, 10_000} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Start(t)
			s, pid := open(t, n, "pg"), process(t, n).PID()
			go func() { // exits after the burst
				for range joins {
					_ = s.Join("web", pid)
					time.Sleep(time.Microsecond)
				}
			}()
			copied := 0
			for members := range s.Watch(t.Context(), "web") {
				copied += len(members)
				if len(members) == joins {
					break
				}
			}
			require.Less(t, copied, smallGroup*smallGroup+4*joins)
		})
	}
}

// BenchmarkBurst measures how long a watcher takes to see a burst of joins on another node.
func BenchmarkBurst(b *testing.B) {
	for _, joins := range []int{1000, 10_000, 100_000} {
		b.Run(fmt.Sprint(joins), func(b *testing.B) {
			n, peer := nodetest.Pair(b)
			here, err := Open(n, "pg")
			require.NoError(b, err)
			there, err := Open(peer.Node, "pg")
			require.NoError(b, err)
			box, err := peer.Node.Mailbox("")
			require.NoError(b, err)
			for group := 0; b.Loop(); group++ {
				go func() { // exits after the burst
					for range joins {
						_ = there.Join(group, box.PID())
					}
				}()
				for members := range here.Watch(b.Context(), group) {
					if len(members) == joins {
						break
					}
				}
			}
		})
	}
}
