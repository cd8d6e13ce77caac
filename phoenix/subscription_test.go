package phoenix

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/util/memory"
	"gonode/internal/util/private"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestDroppedBroadcastsAreLoggedOnceUntilTheReaderCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n, _ := nodetest.Pair(t, func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		ps := newPubSub(open(t, n), "MyApp.PubSub")
		ps.maxUnread = 1 // room for one message
		sub := ps.Subscribe(t.Context(), "room")
		synctest.Wait()
		for round := range 2 {
			for range 5 {
				ps.deliver(t.Context(), forward[etf.Raw]{Topic: "room"})
			}
			synctest.Wait()
			require.Equal(t, round+1, strings.Count(log.String(), `too slow" topic=room`))
			_, err := sub.Next(t.Context())
			require.NoError(t, err)
		}
		require.EqualValues(t, 8, sub.Dropped())
	})
}

// room is the number of empty messages that one subscription of smallPubSub can hold.
const room = 1000

func smallPubSub() *PubSub {
	limit := room * newBroadcast(Message{}).memory.Size
	return &PubSub{app: &App{queues: memory.NewBudget(memory.Fixed(2 * limit))}, maxUnread: limit}
}

// publish sends the same messages to all subscriptions.
func publish(messages int, subscriptions ...*Subscription) {
	for range messages {
		b := newBroadcast(Message{})
		for _, sub := range subscriptions {
			sub.push(b)
		}
	}
}

func TestStalledSubscriptionsShareTheirMemory(t *testing.T) {
	ps := smallPubSub()
	first, second, healthy := newSubscription(ps, "a"), newSubscription(ps, "b"), newSubscription(ps, "c")
	publish(room, first)
	publish(room, second)
	publish(room/10, healthy)
	require.Zero(t, first.Dropped())
	require.Greater(t, second.Dropped(), uint64(room/2))
	require.Zero(t, healthy.Dropped())

	publish(1, first)
	require.EqualValues(t, 1, first.Dropped(), "a full subscription drops no more than it has to")

	for _, sub := range []*Subscription{first, second, healthy} {
		sub.Close()
	}
	require.Zero(t, ps.app.queues.Used())
}

func TestSubscriptionsToOneTopicShareTheirMessages(t *testing.T) {
	ps := smallPubSub()
	var subscriptions []*Subscription
	for range 10 {
		subscriptions = append(subscriptions, newSubscription(ps, "room"))
	}
	publish(room/2, subscriptions...)
	for _, sub := range subscriptions {
		require.Zero(t, sub.Dropped())
	}
}

func TestSubscriptionsUseTheBudgetOfTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := nodetest.Pair(t)
		publish(1, newPubSub(open(t, n), "MyApp.PubSub").Subscribe(t.Context(), "room"))
		require.Positive(t, private.Of(n).Queues.Used())
	})
}

func TestBroadcastsNeedNoPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t, func(cfg *node.Config) { cfg.Permissions = []node.Permission{} })
		sub := newPubSub(open(t, n), "MyApp.PubSub").Subscribe(t.Context(), "room")
		sender := newPubSub(open(t, peer.Node), "MyApp.PubSub")
		synctest.Wait()
		require.NoError(t, sender.Broadcast(t.Context(), "room", 7))
		requireNext(t, "7", sub)
	})
}
