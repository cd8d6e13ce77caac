package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/strategy/engine"
)

// The peer would refuse a probe under the name of the local node, to which it is already connected.
func TestConnectedNodeWithShortNameIsRecognizedAtItsAddress(t *testing.T) {
	t.Parallel()
	var book addressBook
	const listed = "shop@10.0.0.6"
	source := make(fakeStrategy)
	n := book.start(t, "go@ops", nil, discovers(source, engine.PruneNever))
	book.start(t, "shop@web2", []string{listed})
	require.NoError(t, n.Connect(testContext(t), "shop@web2"))
	before := n.Nodes()[0].ConnectionID

	decisions := n.Events().Subscribe(t.Context(), events.Discovery())
	source.list(listed)
	require.Equal(t, engine.KindWanted, next[events.Decision](t, decisions).Kind)
	d := next[events.Decision](t, decisions)
	require.Equal(t, engine.KindRenamed, d.Kind, d.Reason)
	require.Equal(t, before, n.Nodes()[0].ConnectionID)
}

// A peer that uses net_kernel:allow refuses probes, so its connection is the only evidence.
func TestInboundConnectionIsRecognizedAtItsAddress(t *testing.T) {
	t.Parallel()
	var book addressBook
	n := book.start(t, "go@ops", nil)
	shop := book.start(t, "shop@web2", []string{"shop@10.0.0.6", "jobs@10.0.0.6"})
	changes := n.Events().Subscribe(t.Context())
	require.NoError(t, shop.Connect(testContext(t), n.Name()))
	next[events.NodeUp](t, changes)

	require.Equal(t, shop.Name(), n.connectedAt(t.Context(), "shop@10.0.0.6"))
	require.Empty(t, n.connectedAt(t.Context(), "jobs@10.0.0.6"))
}
