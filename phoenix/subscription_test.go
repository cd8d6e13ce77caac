package phoenix

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestDroppedBroadcastsAreLoggedOnceUntilTheReaderCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n, _ := nodetest.Pair(t, func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		ps := newPubSub(open(t, n), "MyApp.PubSub")
		ps.budget = 1 // room for one message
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

func TestStalledSubscriptionsShareTheirMemory(t *testing.T) {
	const room = 5 * reservedMessages
	ps := &PubSub{budget: room * Message{}.size()}
	fill := func(messages int) *Subscription {
		sub := newSubscription(ps, "room")
		for range messages {
			sub.push(Message{})
		}
		return sub
	}
	first, second := fill(room), fill(room)
	require.Zero(t, first.Dropped())
	require.EqualValues(t, room-reservedMessages, second.Dropped())

	first.Close()
	second.Close()
	require.Zero(t, fill(room).Dropped())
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
