package global

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func TestRegister(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	a, b := nodetest.Start(t), nodetest.Start(t)
	box, err := a.Mailbox("")
	require.NoError(t, err)
	require.ErrorContains(t, Register(ctx, a, "geo", gen.PID{Node: "b@127.0.0.1", ID: 7}), "is on b@127.0.0.1")
	require.ErrorIs(t, Register(ctx, a, "geo", box.PID()), ErrNoNodes)
	require.NoError(t, a.Connect(ctx, b.Name()))
	require.ErrorIs(t, Register(ctx, a, "geo", box.PID()), ErrNoNodes, "a Go node doesn't have the module global")
	require.Empty(t, a.Stats().Outgoing, "no call has failed")

	var cluster fakeCluster
	member := cluster.add(t, b)
	stock := newProcess(t, b).PID()
	cluster.register("taken", stock)
	require.ErrorIs(t, Register(ctx, a, "taken", box.PID()), gen.ErrTaken)
	require.NoError(t, Register(ctx, a, "geo", box.PID()))
	require.NoError(t, Register(ctx, a, "geo", box.PID()), "the owner may register its name again")
	require.Equal(t, 1, cluster.lockCount())
	require.Equal(t, box.PID(), member.whereis("geo"))
	pid, err := Whereis(ctx, a, "taken")
	require.NoError(t, err)
	require.Equal(t, stock, pid)
	_, err = Whereis(ctx, a, "nobody")
	require.ErrorIs(t, err, gen.ErrProcessUnknown)
}

// A registration has a process of its own, which must exit if the name is refused or the registered process exits.
func TestRegistrationLeavesNoProcessBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		member, _ := cluster.connect(t, n)
		cluster.register("taken", newProcess(t, member.node).PID())
		processes := func() []gen.PID {
			synctest.Wait()
			pids, err := n.Runtime().ProcessList()
			require.NoError(t, err)
			return pids
		}
		before := processes()

		box, err := n.Mailbox("")
		require.NoError(t, err)
		require.ErrorIs(t, Register(t.Context(), n, "taken", box.PID()), gen.ErrTaken)
		require.NoError(t, Register(t.Context(), n, "geo", box.PID()))
		require.NoError(t, Register(t.Context(), n, "geo", box.PID()))
		box.Close()
		require.ElementsMatch(t, before, processes())
		require.False(t, hasKeeper(n))
	})
}

func newProcess(t *testing.T, n *node.Node) *node.Mailbox {
	t.Helper()
	box, err := n.Mailbox("")
	require.NoError(t, err)
	return box
}

// settleTime is enough simulated time for all retries, and doesn't end at the same moment as one.
const settleTime = 5*retryInterval + retryInterval/2

func TestNamesAreRestoredWithOneLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type device struct{ ID int }
		n := nodetest.Start(t)
		var cluster fakeCluster
		_, first := cluster.connect(t, n)
		member, second := cluster.connect(t, n)
		pid := newProcess(t, n).PID()
		for i := range 500 {
			require.NoError(t, Register(t.Context(), n, device{i}, pid))
		}
		time.Sleep(settleTime)
		require.Equal(t, 500, cluster.lockCount())

		second.Disconnect()
		time.Sleep(settleTime)
		require.Zero(t, member.nameCount())
		second.Reconnect()
		time.Sleep(settleTime)
		require.Equal(t, 500, member.nameCount())
		require.Equal(t, 501, cluster.lockCount())

		first.Disconnect()
		time.Sleep(settleTime)
		require.Equal(t, 501, cluster.lockCount(), "the remaining node has all names")
	})
}

func TestLostNameIsRestoredOnceItIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster, booting fakeCluster
		member, peer := cluster.connect(t, n)
		pid := newProcess(t, n).PID()
		require.NoError(t, Register(t.Context(), n, "geo", pid))
		time.Sleep(settleTime)
		peer.Disconnect()
		time.Sleep(settleTime)
		rival := newProcess(t, member.node)
		cluster.register("geo", rival.PID())
		peer.Reconnect()
		newcomer, _ := booting.connect(t, n)
		time.Sleep(settleTime)
		require.Equal(t, rival.PID(), member.whereis("geo"))
		require.Equal(t, 1, cluster.lockCount()+booting.lockCount(), "waiting takes no locks")

		rival.Close()
		time.Sleep(settleTime)
		require.Equal(t, pid, member.whereis("geo"))
		require.Equal(t, pid, newcomer.whereis("geo"))
	})
}

// lineCounter counts the lines of a log that contain text.
type lineCounter struct {
	text  string
	count atomic.Int32
}

func (c *lineCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), c.text) {
		c.count.Add(1)
	}
	return len(line), nil
}

func TestEachLossOfNameIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warnings := &lineCounter{text: "name=billing"}
		n := nodetest.Start(t, func(c *node.Config) {
			c.Logger = slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		var cluster fakeCluster
		member, peer := cluster.connect(t, n)
		name := gen.Atom("billing")
		require.NoError(t, Register(t.Context(), n, name, newProcess(t, n).PID()))
		for losses := range 2 {
			time.Sleep(settleTime)
			require.EqualValues(t, losses, warnings.count.Load())
			peer.Disconnect()
			time.Sleep(settleTime)
			standby := newProcess(t, member.node)
			cluster.register(name, standby.PID())
			peer.Reconnect()
			time.Sleep(settleTime)
			require.EqualValues(t, losses+1, warnings.count.Load())
			standby.Close()
		}

		time.Sleep(settleTime)
		cluster.register(name, newProcess(t, member.node).PID())
		nodetest.NewPeer(t, n)
		time.Sleep(settleTime)
		require.EqualValues(t, 2, warnings.count.Load(), "a name that was reassigned on purpose isn't lost")
	})
}

func TestLocalProcessCannotTakeNameDuringReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		_, peer := cluster.connect(t, n)
		other := nodetest.NewPeer(t, n)
		owner, rival := newProcess(t, n), newProcess(t, n)
		require.NoError(t, Register(t.Context(), n, "geo", owner.PID()))
		time.Sleep(settleTime)
		peer.Disconnect()
		time.Sleep(settleTime)
		other.Suspend() // delays the restoring of the name, but not Register
		defer other.Resume()
		peer.Reconnect()
		require.ErrorIs(t, Register(t.Context(), n, "geo", rival.PID()), gen.ErrTaken)

		time.Sleep(settleTime)
		owner.Close()
		time.Sleep(settleTime)
		require.NoError(t, Register(t.Context(), n, "geo", rival.PID()))
	})
}

func TestNameThatAnyNodeKnowsIsFoundAndTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var booting, cluster fakeCluster
		booting.connect(t, n)
		time.Sleep(time.Second)
		member, _ := cluster.connect(t, n)
		owner, rival := newProcess(t, member.node).PID(), newProcess(t, n).PID()
		cluster.register("stock", owner)

		found, err := Whereis(t.Context(), n, "stock")
		require.NoError(t, err)
		require.Equal(t, owner, found)
		require.ErrorIs(t, Register(t.Context(), n, "stock", rival), gen.ErrTaken)
		require.Zero(t, booting.lockCount())
	})
}

func TestHealthyNodeAnswersForHungOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		_, hung := cluster.connect(t, n)
		time.Sleep(time.Second)
		member, _ := cluster.connect(t, n)
		owner := newProcess(t, member.node).PID()
		cluster.register("stock", owner)
		synctest.Wait()
		hung.Suspend()
		defer hung.Resume()

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		found, err := Whereis(ctx, n, "stock")
		require.NoError(t, err)
		require.Equal(t, owner, found)
		_, err = Whereis(ctx, n, "nobody")
		require.ErrorIs(t, err, gen.ErrProcessUnknown)
		require.NoError(t, Register(ctx, n, "geo", newProcess(t, n).PID()), "the hung node may have been dropped by the cluster")
	})
}

func TestHungNodeOutsideTheClusterDoesNotDelayRestoring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster, other fakeCluster
		_, hung := other.connect(t, n)
		cluster.connect(t, n)
		member, peer := cluster.connect(t, n)
		pid := newProcess(t, n).PID()
		require.NoError(t, Register(t.Context(), n, "geo", pid))
		time.Sleep(settleTime)
		hung.Suspend()
		defer hung.Resume()
		peer.Disconnect()
		time.Sleep(settleTime)
		peer.Reconnect()
		time.Sleep(settleTime)
		require.Equal(t, pid, member.whereis("geo"))
	})
}

func TestHungNodeOutsideTheClusterDoesNotBlockRegister(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster, other fakeCluster
		outsider, hung := other.connect(t, n)
		member, _ := cluster.connect(t, n)
		hung.Suspend()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		pid := newProcess(t, n).PID()
		err := Register(ctx, n, "geo", pid)
		hung.Resume()
		require.NoError(t, err)
		require.Equal(t, pid, member.whereis("geo"))
		time.Sleep(settleTime)
		require.Equal(t, pid, outsider.whereis("geo"))
	})
}

func TestHungGoNodeCausesNoDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, worker := nodetest.Pair(t)
		var cluster fakeCluster
		cluster.connect(t, n)
		require.NoError(t, Register(t.Context(), n, "first", newProcess(t, n).PID()))
		worker.Suspend()
		defer worker.Resume()

		began := time.Now()
		require.NoError(t, Register(t.Context(), n, "second", newProcess(t, n).PID()))
		_, err := Whereis(t.Context(), n, "nobody")
		require.ErrorIs(t, err, gen.ErrProcessUnknown)
		require.Zero(t, time.Since(began))
	})
}

func TestNameThatWasGivenUpIsNotRestored(t *testing.T) {
	for _, how := range []string{"unregistered", "taken over"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodetest.Start(t)
				var cluster fakeCluster
				member, _ := cluster.connect(t, n)
				pid := newProcess(t, n).PID()
				require.NoError(t, Register(t.Context(), n, "geo", pid))
				time.Sleep(settleTime)
				successor := newProcess(t, member.node)
				if how == "unregistered" {
					cluster.set("geo", gen.PID{})
				} else {
					cluster.register("geo", successor.PID())
				}
				nodetest.NewPeer(t, n)
				time.Sleep(settleTime)
				successor.Close()
				time.Sleep(settleTime)
				require.Zero(t, member.nameCount())
				require.False(t, hasKeeper(n))

				require.NoError(t, Register(t.Context(), n, "geo", pid))
				require.Equal(t, pid, member.whereis("geo"))
			})
		})
	}
}

func TestNameThatOneOfTwoClustersHasUnregisteredIsNotRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var first, second fakeCluster
		member, _ := first.connect(t, n)
		second.connect(t, n)
		require.NoError(t, Register(t.Context(), n, "geo", newProcess(t, n).PID()))
		time.Sleep(settleTime)
		first.set("geo", gen.PID{})

		nodetest.NewPeer(t, n)
		time.Sleep(settleTime)
		require.Zero(t, member.nameCount())
	})
}

// global drops a name if it is registered again after a split has released the lock.
func TestNameThatOneConnectedNodeHasDroppedIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		cluster.connect(t, n)
		member, _ := cluster.connect(t, n)
		pid := newProcess(t, n).PID()
		require.NoError(t, Register(t.Context(), n, "geo", pid))
		time.Sleep(settleTime)
		cluster.mu.Lock()
		clear(member.names)
		cluster.mu.Unlock()

		nodetest.NewPeer(t, n)
		time.Sleep(settleTime)
		require.Equal(t, pid, member.whereis("geo"))
	})
}

// The node that stays connected sees the same as in a takeover.
func TestNameThatDisconnectedNodeGaveAwayIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		steady, _ := cluster.connect(t, n)
		member, peer := cluster.connect(t, n)
		pid := newProcess(t, n).PID()
		require.NoError(t, Register(t.Context(), n, "geo", pid))
		time.Sleep(settleTime)
		peer.Disconnect()
		time.Sleep(settleTime)
		cluster.set("geo", newProcess(t, member.node).PID())
		peer.Reconnect()
		time.Sleep(settleTime)

		cluster.set("geo", gen.PID{})
		time.Sleep(settleTime)
		require.Equal(t, pid, steady.whereis("geo"))
	})
}

func TestNameOfExitedProcessIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		var cluster fakeCluster
		member, _ := cluster.connect(t, n)
		previous, pid := newProcess(t, n), newProcess(t, n).PID()
		cluster.set("geo", previous.PID())
		require.ErrorIs(t, Register(t.Context(), n, "geo", pid), gen.ErrTaken)
		previous.Close()
		require.NoError(t, Register(t.Context(), n, "geo", pid))
		require.Equal(t, pid, member.whereis("geo"))
	})
}

// Two Go nodes may have connected to the members in different orders. If each began with another one, both would win.
func TestSeparateMembersAreClaimedInTheOrderOfTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		claimed := make(chan string, 2)
		for _, name := range []string{"b@127.0.0.1", "a@127.0.0.1"} {
			cluster := &fakeCluster{onLock: func() { claimed <- name }}
			cluster.add(t, nodetest.Start(t, func(c *node.Config) { c.Name = name }))
			require.NoError(t, n.Connect(t.Context(), name))
			time.Sleep(time.Second)
		}
		require.NoError(t, Register(t.Context(), n, "leader", newProcess(t, n).PID()))
		require.Equal(t, "a@127.0.0.1", <-claimed)
		require.Equal(t, "b@127.0.0.1", <-claimed)
	})
}

func hasKeeper(n *node.Node) bool {
	keepersMu.Lock()
	defer keepersMu.Unlock()
	return keepers[n] != nil
}
