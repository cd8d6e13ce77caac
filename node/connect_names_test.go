package node

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/events"
	"gonode/internal/testkit/freeport"
)

// The test also checks that Start fails if it can't connect to the node that assigns the name.
func TestNodeGetsItsNameFromPeerIfNamedByIsSet(t *testing.T) {
	t.Parallel()
	a := start(t, "a@127.0.0.1", freeport.Get())
	cfg := Config{NamedBy: a.Name(), Cookie: "secret", EPMDPort: a.cfg.EPMDPort}
	b, err := Start(t.Context(), cfg)
	require.NoError(t, err)
	defer b.Shutdown(testContext(t))
	require.Regexp(t, `^\w+@127\.0\.0\.1$`, b.Name())
	require.NotEqual(t, "unnamed@127.0.0.1", b.Name())
	require.Eventually(t, func() bool { return len(a.Nodes()) == 1 }, patience, time.Millisecond)
	peers := a.Nodes()
	require.Equal(t, b.Name(), peers[0].Name)
	require.Equal(t, b.Creation(), peers[0].Creation)
	require.True(t, peers[0].Hidden)
	require.Equal(t, a.Name(), b.Nodes()[0].Name)
	_, err = b.Ping(testContext(t), a.Name())
	require.NoError(t, err)

	cfg.Cookie = "wrong"
	_, err = Start(t.Context(), cfg)
	failed, ok := errors.AsType[*ConnectError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, StageHandshake, failed.Stage)
	cfg.NamedBy = "nobody@127.0.0.1"
	_, err = Start(t.Context(), cfg)
	require.ErrorIs(t, err, epmd.ErrNotFound)
}

// A name that a peer has assigned is reused after its node exits. Only subscribers with the Visitors option receive events
// about such nodes.
func TestDynamicNamesAreReusedAndHiddenFromSubscribers(t *testing.T) {
	t.Parallel()
	a := start(t, "a@127.0.0.1", freeport.Get())
	members := a.Events().Subscribe(t.Context())
	visitors := a.Events().Subscribe(t.Context(), events.Visitors())
	visit := func() *Node {
		b, err := Start(t.Context(), Config{NamedBy: a.Name(), Cookie: "secret", EPMDPort: a.cfg.EPMDPort})
		require.NoError(t, err)
		require.Equal(t, b.Name(), next[events.NodeUp](t, visitors).Node)
		return b
	}
	leave := func(b *Node) {
		conn := a.peers.Conn(b.name)
		b.Shutdown(testContext(t))
		require.True(t, next[events.NodeDown](t, visitors).Visitor)
		<-conn.Gone()
	}
	first := visit()
	second := visit()
	require.NotEqual(t, first.Name(), second.Name())
	leave(first)
	for range 5 {
		b := visit()
		require.Equal(t, first.Name(), b.Name())
		require.Greater(t, b.Creation(), first.Creation())
		leave(b)
	}
	leave(second)
	require.Zero(t, a.Stats().Reconnects)

	hidden := start(t, "hidden@127.0.0.1", a.cfg.EPMDPort, func(c *Config) { c.Hidden = true })
	require.NoError(t, hidden.Connect(testContext(t), a.Name()))
	require.Equal(t, hidden.Name(), next[events.NodeUp](t, members).Node)
}

// A second node with the same name takes over the connection, unless Config.Yield is set. The first node doesn't reclaim
// it.
func TestDisplacedNodeReconnectsOnceItsNamesakeHasStopped(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	shop := start(t, "shop@127.0.0.1", port)
	same := func(yield bool) *Node {
		return start(t, "go@127.0.0.1", port, func(c *Config) { // skip epmd, as if the nodes were on different hosts
			c.EPMD, c.Resolve, c.Yield = epmd.None, ResolveEPMD(epmd.Client{Port: port}), yield
		})
	}
	connects := func(n *Node) { // retries, because shop refuses a node during a handshake with another node of that name
		t.Helper()
		require.Eventually(t, func() bool { return n.Connect(testContext(t), "shop@127.0.0.1") == nil }, patience, time.Millisecond)
	}
	first := same(false)
	connects(first)
	require.Eventually(t, func() bool { return len(shop.Nodes()) == 1 }, patience, time.Millisecond)
	require.ErrorIs(t, same(true).Connect(testContext(t), "shop@127.0.0.1"), handshake.ErrAlive)
	require.Len(t, first.Nodes(), 1)

	second := same(false)
	connects(second)
	require.Eventually(t, func() bool { return len(first.Nodes()) == 0 }, patience, time.Millisecond)
	var err error
	require.Eventually(t, func() bool {
		err = first.Connect(testContext(t), "shop@127.0.0.1")
		return errors.Is(err, handshake.ErrAlive)
	}, patience, time.Millisecond)
	require.ErrorContains(t, err, "another node is called go@127.0.0.1")
	require.Equal(t, second.Creation(), shop.Nodes()[0].Creation)

	require.NoError(t, shutdown(second))
	connects(first)
}
