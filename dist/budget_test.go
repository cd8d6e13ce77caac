package dist

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/util/memory"
	"gonode/internal/util/private"
)

// A single connection must not be able to use up the whole budget.
func TestConnectionsShareBudget(t *testing.T) {
	budget := &Budget{Limit: 8000}
	group := func() fragments {
		return fragments{cfg: Config{Budget: budget}.withDefaults(), seqs: make(map[uint64]*sequence)}
	}
	greedy := group()
	var err error
	for seq := uint64(1); err == nil; seq++ {
		err = greedy.begin(seq, 2, nil, make([]byte, 500))
	}
	require.ErrorIs(t, err, errLimit)
	require.ErrorContains(t, err, "all peers")
	require.InDelta(t, budget.Limit/2, greedy.bytes, 1000)

	modest := group()
	require.NoError(t, modest.begin(1, 2, nil, make([]byte, 500)))
	_, err = modest.add(1, 1, make([]byte, 500))
	require.NoError(t, err)
	require.Zero(t, modest.bytes)
	greedy.use(-greedy.bytes)
	require.Zero(t, budget.used.Load())
}

func TestOverloadedConnectionReleasesBudget(t *testing.T) {
	budget := &Budget{Limit: 8000}
	bubble(t, Config{SendLimit: 100, Budget: budget, TickTime: -1}, func(a *served, _ net.Conn) {
		var err error
		for i := 0; err == nil && i < 100; i++ {
			err = a.Post(message(1, 2, blob(100)))
		}
		require.ErrorIs(t, err, ErrOverload, "the peer doesn't read")
		require.ErrorIs(t, <-a.ended, ErrOverload)
	})
	require.Zero(t, budget.used.Load())
}

func TestBudgetIsReleasedAsPeerReads(t *testing.T) {
	budget := &Budget{Limit: 8000}
	bubble(t, Config{SendLimit: 100, Budget: budget, TickTime: -1}, func(a *served, peer net.Conn) {
		require.NoError(t, a.Post(message(1, 2, blob(200))))
		synctest.Wait() // wait for the write to start
		first := a.Stats().Pending
		for range 3 {
			require.NoError(t, a.Post(message(1, 2, blob(100))))
		}
		_, err := io.ReadFull(peer, make([]byte, first))
		require.NoError(t, err)
		synctest.Wait()
		require.EqualValues(t, a.Stats().Pending-100, budget.used.Load(), "the peer has read a part")
		discard(peer)
		synctest.Wait()
		require.Zero(t, budget.used.Load(), "the peer has read everything")
	})
}

func TestLargeMessageCountsAgainstBudgetOnlyIfPeerHasStalled(t *testing.T) {
	budget := &Budget{Limit: 4 * maxWrite}
	bubble(t, Config{Budget: budget, TickTime: -1}, func(a *served, peer net.Conn) {
		require.NoError(t, a.Send(ctx, replyTo(1, 2, blob(20*maxWrite))))
		for range 4 {
			time.Sleep(stallTime / 2)
			require.NoError(t, a.Post(message(3, 4, 0)))
			_, err := io.ReadFull(peer, make([]byte, 2*maxWrite))
			require.NoError(t, err)
		}
		time.Sleep(stallTime)
		require.ErrorIs(t, a.Post(message(3, 4, 0)), ErrOverload)
	})
	require.Zero(t, budget.used.Load())
}

func TestFurtherLargeMessagesCountAgainstBudget(t *testing.T) {
	bubble(t, Config{Budget: &Budget{Limit: 4 * maxWrite}, TickTime: -1}, func(a *served, _ net.Conn) {
		require.NoError(t, a.Post(replyTo(1, 2, blob(10*maxWrite))))
		require.NoError(t, a.Post(replyTo(3, 4, blob(10*maxWrite))))
		require.ErrorIs(t, a.Post(message(5, 6, 0)), ErrOverload)
	})
}

// If the queue exceeds the budget, the next Post closes the connection, even if the peer has read a little in the meantime.
func TestQueueOverBudgetClosesConnection(t *testing.T) {
	bubble(t, Config{SendLimit: 100, Budget: &Budget{Limit: 8000}, TickTime: -1}, func(a *served, peer net.Conn) {
		require.NoError(t, a.Post(message(1, 2, blob(200))))
		synctest.Wait() // wait for the write to start
		for _, size := range []int{10, 6000} {
			require.NoError(t, a.Post(message(1, 2, blob(size))))
		}
		_, err := io.ReadFull(peer, make([]byte, a.Stats().Pending-6000))
		require.NoError(t, err)
		synctest.Wait()
		require.ErrorIs(t, a.Post(message(1, 2, blob(10))), ErrOverload)
		<-a.ended
	})
}

// budgetWithShare returns a budget whose node leaves it only a part of its limit.
func budgetWithShare(limit, left int) (*Budget, *memory.Share) {
	budget, share := &Budget{Limit: limit}, memory.Fixed(left)
	private.Set(budget, share)
	return budget, share
}

func TestIncompleteMessagesGiveWayToTheRestOfTheNode(t *testing.T) {
	budget, share := budgetWithShare(8<<20, 1<<20)
	f := fragments{cfg: Config{Budget: budget}.withDefaults(), seqs: make(map[uint64]*sequence)}
	fragment := make([]byte, 200<<10)
	require.NoError(t, f.begin(1, 2, nil, fragment))
	require.NoError(t, f.begin(2, 2, nil, fragment))
	require.Equal(t, f.bytes, share.Used())

	older, err := f.add(1, 1, fragment)
	require.NoError(t, err)
	require.Zero(t, older.tooLarge)
	newer, err := f.add(2, 1, fragment)
	require.NoError(t, err)
	require.NotZero(t, newer.tooLarge)
	require.Zero(t, share.Used())
}

func TestPeerIsNotDisconnectedForMemoryThatTheRestOfTheNodeUses(t *testing.T) {
	budget, share := budgetWithShare(8000, 0)
	bubble(t, Config{SendLimit: 100, Budget: budget, TickTime: -1}, func(a *served, peer net.Conn) {
		for range 10 {
			require.NoError(t, a.Post(message(1, 2, blob(100))))
		}
		require.Positive(t, share.Used())
		discard(peer)
		synctest.Wait()
		require.Zero(t, share.Used())
	})
}
