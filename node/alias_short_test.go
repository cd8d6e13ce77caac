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
