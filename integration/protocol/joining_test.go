package protocol

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

func TestNodesConnectWhicheverSideDials(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		for kind, list := range map[string]string{"default": "hidden", "visible": "visible", "hidden": "hidden"} {
			for _, dialer := range []string{"go", "erlang"} {
				t.Run(kind+", dialed by "+dialer, func(t *testing.T) {
					g := c.GoNode(kind+"_"+dialer, func(cfg *node.Config) { cfg.Visible, cfg.Hidden = kind == "visible", kind == "hidden" })
					if dialer == "go" {
						require.NoError(t, g.Connect(harness.Context(t), b.Name()))
					} else {
						harness.Eval(t, b, "true", "net_kernel:connect_node('%s')", g.Name())
					}
					harness.EvalWithin(t, b, fmt.Sprintf("['%s']", g.Name()), "nodes(%s)", list)
					harness.Eventually(t, "the Go node lists the Erlang node", func() bool { return harness.NodeNames(g) == b.Name() })
					require.Equal(t, dialer == "erlang", g.Nodes()[0].Inbound)

					harness.Eval(t, b, "pong", "net_adm:ping('%s')", g.Name())
					_, err := g.Ping(harness.Context(t), b.Name())
					require.NoError(t, err)

					harness.Greeted(t, g, b)
					harness.Eval(t, b, "true", "erlang:disconnect_node('%s')", g.Name())
					harness.Eventually(t, "the Go node has seen the disconnect", func() bool { return len(g.Nodes()) == 0 })
				})
			}
		}
		harness.RequireQuiet(t, b)
	})
}

func TestSimultaneousDialsLeaveOneConnection(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("m")
		for _, name := range []string{"a", "z"} { // names decide which dial wins, so test one that sorts before m and one after
			g := c.GoNode(name, func(cfg *node.Config) { cfg.MeshInterval = -1 }) // mesh discovery would also dial
			w := harness.WatchEvents(t, g)
			for round := range 10 {
				at := time.Now().Add(20 * time.Millisecond)
				var dialing sync.WaitGroup
				dialing.Go(func() {
					time.Sleep(time.Until(at))
					if err := g.Connect(harness.Context(t), b.Name()); err != nil {
						t.Errorf("round %d: %v", round, err)
					}
				})
				harness.Eval(t, b, "true",
					"timer:sleep(max(0, (%d - erlang:system_time(microsecond)) div 1000)), net_kernel:connect_node('%s')",
					at.UnixMicro(), g.Name())
				dialing.Wait()
				harness.Eval(t, b, "pong", "net_adm:ping('%s')", g.Name())
				harness.Eventually(t, "nodeup was sent", func() bool { return w.Ups(b.Name()) > round })
				require.Equal(t, round+1, w.Ups(b.Name()), "there was one nodeup in each round")
				harness.Greeted(t, g, b)
				require.True(t, g.Disconnect(b.Name()))
				harness.EvalWithin(t, b, "[]", "nodes(connected)")
			}
			harness.Shutdown(t, g)
		}
		harness.RequireQuiet(t, b)
	})
}

func TestConnectsToAllErlangReleasesAtOnce(t *testing.T) {
	releases := needs.Erlang(t)
	t.Parallel()
	c := harness.NewCluster(t, releases[len(releases)-1])
	g := c.GoNode("go")
	for i, release := range releases {
		harness.Connect(t, g, c.Beam("otp"+release, func(o *beam.Options) { o.Release = release }))
		require.Len(t, g.Nodes(), i+1, "a node of OTP %s joined the others", release)
	}
}

// TestMesh shows that a Go node needs to know only one member to find all others, including any that join later.
func TestMesh(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		g := c.GoNode("go", func(cfg *node.Config) { cfg.MeshInterval = 200 * time.Millisecond })
		harness.Connect(t, g, a)
		harness.Eventually(t, "it found b", func() bool { return harness.NodeNames(g) == "a@127.0.0.1 b@127.0.0.1" })
		d := c.Beam("d")
		harness.Eval(t, d, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.Eventually(t, "it found d", func() bool { return harness.NodeNames(g) == "a@127.0.0.1 b@127.0.0.1 d@127.0.0.1" })
		harness.RequireQuiet(t, b)
	})
}

// A node with a different cookie can't join, whichever side dials. The error gives the reason, and no cookie is logged.
func TestWrongCookieIsRejected(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		var log harness.SyncBuffer
		wrong := c.GoNode("wrong", func(cfg *node.Config) {
			cfg.Cookie = "not the one"
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		require.ErrorIs(t, wrong.Connect(harness.Context(t), b.Name()), handshake.ErrCookie)
		harness.Eval(t, b, "false", "net_kernel:connect_node('wrong@127.0.0.1')")
		harness.Eventually(t, "the log names the peer and the cause", func() bool {
			return strings.Contains(log.String(), "peer=b@127.0.0.1") && strings.Contains(log.String(), "cookie")
		})
		require.NotContains(t, log.String(), "not the one")
		require.NotContains(t, log.String(), harness.Cookie)
	})
}

// TestImpostorCannotReplaceConnection shows that a client that knows a member's name but not the cookie can't replace
// that member's connection.
func TestImpostorCannotReplaceConnection(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		w := harness.WatchEvents(t, g)
		harness.Connect(t, g, b)
		require.Error(t, impersonate(t, "go@127.0.0.1", "b@127.0.0.1", b.DistPort(t)))
		require.ErrorIs(t, impersonate(t, "b@127.0.0.1", "go@127.0.0.1", g.Addr().(*net.TCPAddr).Port), handshake.ErrCookie)
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		require.Equal(t, 1, w.Ups(b.Name()), "the connection is the first one")
	})
}

// impersonate attempts a handshake under the name self, with a wrong cookie. It continues even if the peer reports that a
// node with this name is already connected.
func impersonate(t *testing.T, self, peer string, port int) error {
	t.Helper()
	nc, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	require.NoError(t, err)
	defer nc.Close()
	i := handshake.Initiator{
		Self:   dist.Hello{Name: gen.Atom(self), Flags: dist.Visible, Creation: 77},
		Peer:   gen.Atom(peer),
		Cookie: "stolen name, no cookie",
		Alive:  func() bool { return true },
	}
	_, err = i.Handshake(harness.Context(t), nc)
	return err
}

// Clients that connect and send nothing must not lock out other nodes. When more than Config.MaxHandshakes are pending,
// the oldest one is closed.
func TestSilentClientsDoNotBlockHandshakes(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		g := c.GoNode("go", func(cfg *node.Config) { cfg.MaxHandshakes = 20 })
		var oldest net.Conn
		for range 500 {
			nc, err := net.Dial("tcp", g.Addr().String())
			require.NoError(t, err)
			defer nc.Close()
			if oldest == nil {
				oldest = nc
			}
		}
		require.NoError(t, oldest.SetReadDeadline(time.Now().Add(harness.Patience)))
		_, err := oldest.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF, "the oldest is closed")
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
	})
}

// Hidden peers must not count toward MinMembers, regardless of which side dials and whether the Go node itself is hidden.
func TestMinMembersCountsOnlyVisibleNodes(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, hidden := c.Beam("b"), c.Beam("hidden", func(o *beam.Options) { o.Hidden = true })
		for _, kind := range []string{"visible", "hidden"} {
			for _, dialer := range []string{"go", "erlang"} {
				t.Run(kind+", dialed by "+dialer, func(t *testing.T) {
					g := c.GoNode(kind+"_"+dialer, func(cfg *node.Config) {
						cfg.Hidden = kind == "hidden"
						cfg.MinMembers = 1
						cfg.MeshInterval = -1
					})
					join := func(b *beam.Node) {
						if dialer == "go" {
							require.NoError(t, g.Connect(harness.Context(t), b.Name()))
						} else {
							harness.Eval(t, b, "pong", "net_adm:ping('%s')", g.Name())
						}
					}
					join(hidden)
					require.ErrorContains(t, g.Discovery().Ready(), "0 of 1 members")
					join(b)
					harness.Eventually(t, "the Go node is ready", func() bool { return g.Discovery().Ready() == nil })
				})
			}
		}
	})
}

// An Erlang node that is started with erl -sname undefined gets its name from the first node that it connects to.
func TestAssignsDynamicNameToErlangNode(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Name = "go@localhost" })
		b := beam.Start(t, beam.Options{
			Release: c.Release, Cookie: harness.Cookie, EPMDPort: c.EPMD.Port,
			Args: []string{"-sname", "undefined", "-start_epmd", "false"},
		})
		harness.EvalWithin(t, b, "true", "net_kernel:connect_node('go@localhost')")
		harness.Eventually(t, "the Go node lists it", func() bool { return len(g.Nodes()) == 1 })
		peer := g.Nodes()[0]
		require.True(t, peer.Hidden)
		harness.Eval(t, b, "true", "node() =:= '%s'", peer.Name)
		harness.Eval(t, b, "pong", "net_adm:ping('go@localhost')")
	})
}

// Two Go nodes with the same name, as might run on two hosts, must not keep disconnecting each other. The second replaces
// the first, which reconnects only after the second has left. On OTP 23, the first keeps its connection.
func TestNodesWithSameNameDoNotKeepReplacingEachOther(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		elsewhere := func(cfg *node.Config) {
			cfg.EPMD, cfg.Resolve = epmd.None, node.ResolveEPMD(epmd.Client{Port: c.EPMD.Port})
		}
		first, second := c.GoNode("go", elsewhere), c.GoNode("go", elsewhere)
		harness.Connect(t, first, b)
		if c.Release == "23" { // OTP 23 waits for the first node to close its connection, which never happens
			require.Error(t, second.Connect(harness.Context(t), b.Name()), "one of the two gives up after 7 seconds")
			require.Equal(t, b.Name(), harness.NodeNames(first))
			return
		}
		harness.Connect(t, second, b)
		harness.Eventually(t, "the first one is replaced", func() bool { return harness.NodeNames(first) == "" })
		yielding := c.GoNode("go", elsewhere, func(cfg *node.Config) { cfg.Yield = true })
		for _, n := range []*node.Node{first, yielding} {
			harness.Eventually(t, "it leaves the second one alone", func() bool {
				return errors.Is(n.Connect(harness.Context(t), b.Name()), handshake.ErrAlive)
			})
		}
		require.Equal(t, b.Name(), harness.NodeNames(second))

		harness.Shutdown(t, second)
		harness.Eventually(t, "the first one connects again", func() bool { return first.Connect(harness.Context(t), b.Name()) == nil })
	})
}
