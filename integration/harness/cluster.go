package harness

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/node"
)

const (
	// Cookie is the cookie of all nodes in a Cluster.
	Cookie = "monster"

	// Patience is the timeout for anything that tests wait for. It is long enough for a very busy machine.
	Patience = 3 * time.Minute
)

// Cluster is an epmd and the nodes that register with it. Nodes are called name@127.0.0.1 and have the same cookie.
type Cluster struct {
	T         *testing.T
	Release   string
	EPMD      *beam.EPMD
	Sockets   string     // a directory for Unix sockets, and the XDG_RUNTIME_DIR of programs
	Inspector *node.Node // a node that queries the others, if the test has started one

	Visible bool // the default for node.Config.Visible
}

// NewCluster starts the epmd of an Erlang release, and stops it at the end of the test.
func NewCluster(t *testing.T, release string) *Cluster {
	t.Helper()
	sockets, err := os.MkdirTemp("", "gonode-") // t.TempDir's path is too long for a Unix socket
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(sockets) })
	return &Cluster{T: t, Release: release, EPMD: beam.StartEPMD(t, release), Sockets: sockets}
}

// Beam starts an Erlang node.
func (c *Cluster) Beam(name string, change ...func(*beam.Options)) *beam.Node {
	c.T.Helper()
	opts := beam.Options{Release: c.Release, Name: name + "@127.0.0.1", Cookie: Cookie, EPMDPort: c.EPMD.Port}
	for _, f := range change {
		f(&opts)
	}
	return beam.Start(c.T, opts)
}

// GoNode starts a Go node and shuts it down at the end of the test.
func (c *Cluster) GoNode(name string, change ...func(*node.Config)) *node.Node {
	c.T.Helper()
	n, err := c.TryGoNode(name, change...)
	require.NoError(c.T, err)
	c.T.Cleanup(func() { Shutdown(c.T, n) })
	return n
}

// TryGoNode starts a Go node, which the caller must shut down.
func (c *Cluster) TryGoNode(name string, change ...func(*node.Config)) (*node.Node, error) {
	cfg := node.Config{
		Name:     name + "@127.0.0.1",
		Cookie:   Cookie,
		Visible:  c.Visible,
		EPMD:     epmd.External,
		EPMDPort: c.EPMD.Port,
		Logger:   slog.New(slog.NewTextHandler(c.T.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	for _, f := range change {
		f(&cfg)
	}
	cfg.Visible = cfg.Visible && !cfg.Hidden
	return node.Start(c.T.Context(), cfg)
}

// Quietly is a GoNode option that discards the node's log.
func Quietly(cfg *node.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

// Visibly is a GoNode option that puts the node in Erlang's nodes().
func Visibly(cfg *node.Config) { cfg.Visible = true }

// Shutdown shuts a Go node down, and fails the test on error.
func Shutdown(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	require.NoError(t, n.Shutdown(ctx))
}

// Connect connects a Go node to Erlang nodes, and waits until the connections have settled; see [Greeted].
func Connect(t *testing.T, g *node.Node, beams ...*beam.Node) {
	t.Helper()
	for _, b := range beams {
		require.NoError(t, g.Connect(Context(t), b.Name()))
		Greeted(t, g, b)
	}
}

// Greeted waits until b lists g as connected and has sent the messages that an Erlang node sends to every new peer.
// Until then, disconnecting is unreliable: erlang:disconnect_node/1 may return false, or b may reconnect to send the rest.
func Greeted(t *testing.T, g *node.Node, b *beam.Node) {
	t.Helper()
	EvalWithin(t, b, "true", `lists:member('%s', nodes(connected)) andalso net_kernel:node_info('%[1]s', state) =:= {ok, up}
		andalso is_list([sys:get_state(Server, infinity) || Server <- [net_kernel, rex, global_name_server]])`, g.Name())
}

// NodeNames returns the names of g's peers, separated by spaces.
func NodeNames(g *node.Node) string {
	var list []string
	for _, p := range g.Nodes() {
		list = append(list, p.Name)
	}
	return strings.Join(list, " ")
}

// Hidden makes an Erlang node a hidden node.
func Hidden(o *beam.Options) { o.Hidden = true }
