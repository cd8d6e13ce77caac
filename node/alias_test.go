package node

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/events"
	"gonode/strategy/engine"
)

// addressBook resolves node names to the addresses that a test has stored.
type addressBook struct{ sync.Map }

func (b *addressBook) resolve(_ context.Context, name string) (string, error) {
	if address, ok := b.Load(name); ok {
		return address.(string), nil
	}
	return "", errors.New("no such node")
}

// start starts a node that resolves names in b, and that b resolves under its own name and the given ones.
func (b *addressBook) start(t *testing.T, name string, aliases []string, change ...func(*Config)) *Node {
	n := start(t, name, 0, append(change, func(cfg *Config) {
		cfg.EPMD, cfg.Listen, cfg.Resolve, cfg.MeshInterval = epmd.None, "127.0.0.1:0", b.resolve, -1
	})...)
	for _, name := range append(aliases, name) {
		b.Store(name, n.Addr().String())
	}
	return n
}

// The source's result never changes, because it misses the time in which nobody has the address.
func TestNodeAtFormerAddressOfConnectedNodeIsConnected(t *testing.T) {
	t.Parallel()
	var book addressBook
	const listed = "shop@10.0.0.5"
	source := make(fakeStrategy)
	n := book.start(t, "go@ops.test", nil, discovers(source, engine.PruneNever))
	decisions := n.Events().Subscribe(t.Context(), events.Discovery())
	old := book.start(t, "shop@web2.test", []string{listed})
	source.list(listed)
	require.Equal(t, "shop@web2.test", decision(t, decisions, engine.KindRenamed, listed).Peer)

	changes := n.Events().Subscribe(t.Context())
	book.Delete(listed)
	require.NoError(t, shutdown(old))
	next[events.NodeDown](t, changes)
	book.start(t, "shop@web2.test", nil)
	require.NoError(t, n.Discovery().WaitMembers(testContext(t), 1))

	book.start(t, "shop@web1.test", []string{listed})
	require.Equal(t, "shop@web1.test", decision(t, decisions, engine.KindRenamed, listed).Peer)
	require.NoError(t, n.Discovery().WaitMembers(testContext(t), 2))
}
