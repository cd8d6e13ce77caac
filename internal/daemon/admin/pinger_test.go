package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/internal/testkit/freeport"
)

// Dropped events raise an alert, and the probes of a rollout arrive in bursts.
func TestBusyPingerDropsNoEvents(t *testing.T) {
	n := start(t, "a", freeport.Get())
	busy := make(chan struct{}, 1)
	p := newPinger(n, patience, nil, func() {
		select {
		case busy <- struct{}{}:
		default:
		}
		<-t.Context().Done()
	})
	subscribers := n.Events().Stats().Subscribers
	stopped := make(chan struct{})
	go func() { p.run(t.Context()); close(stopped) }() // exits when the test finishes
	t.Cleanup(func() { <-stopped })
	require.Eventually(t, func() bool { return n.Events().Stats().Subscribers > subscribers }, patience, time.Millisecond)

	for i := range uint64(20) {
		n.Events().Publish(events.NodeUp{Node: "probe@h", Hidden: true, ConnectionID: i + 1})
		n.Events().Publish(events.NodeDown{Node: "probe@h", Hidden: true, ConnectionID: i + 1})
		if i == 0 {
			<-busy
		}
	}
	require.Zero(t, n.Events().Stats().Skipped)
}
