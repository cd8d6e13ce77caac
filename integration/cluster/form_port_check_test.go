package cluster

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/cluster/ask"
	"gonode/internal/cluster/form"
	"gonode/internal/testkit/certtest"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/strategy"
)

// These tests are about the pairs for which a port check could stand in for half a handshake, and would miss a fault.

// twoAuthorities is a cluster that is moving from one certificate authority to another.
type twoAuthorities struct {
	oldCert, newCert string
	old, both        *certtest.Authority // only their files of trusted certificates differ
	asker            ask.Asker
}

func newTwoAuthorities(t *testing.T, c *harness.Cluster) twoAuthorities {
	old, next := certtest.New(t), certtest.New(t)
	issue := func(ca *certtest.Authority) string {
		return ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
	}
	var trusted []byte
	for _, ca := range []*certtest.Authority{old, next} {
		text, err := os.ReadFile(ca.File)
		require.NoError(t, err)
		trusted = append(trusted, text...)
	}
	a := twoAuthorities{oldCert: issue(old), newCert: issue(next), old: old, both: next}
	a.both.File = next.Write("both.pem", string(trusted))
	g := c.GoNode("go", harness.WithCert(a.both, a.oldCert), func(cfg *node.Config) { cfg.Hidden = true })
	a.asker = ask.Asker{RPC: g.RPC, Self: g.Name()}
	return a
}

// mutualTLSByFlags is like harness.MutualTLS, without a file of options.
func mutualTLSByFlags(ca *certtest.Authority, cert string) func(*beam.Options) {
	return func(o *beam.Options) {
		o.Args = append(o.Args, "-proto_dist", "inet_tls", "-ssl_dist_opt", "server_fail_if_no_peer_cert", "true")
		for _, side := range []string{"server_", "client_"} {
			o.Args = append(o.Args, "-ssl_dist_opt", side+"certfile", cert, side+"cacertfile", ca.File, side+"verify", "verify_peer")
		}
	}
}

// An allow list admits the alias of a node that shows a certificate, so such nodes make half a handshake.
func TestProbeRevealsRefusedCertificateDespiteAllowList(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := newTwoAuthorities(t, c)
		a := c.Beam("a", harness.MutualTLS(ca.both, ca.newCert))
		updated := c.Beam("updated", mutualTLSByFlags(ca.both, ca.oldCert))
		outdated := c.Beam("outdated", harness.MutualTLS(ca.old, ca.oldCert))
		for _, n := range []*beam.Node{a, updated, outdated} {
			n.Eval(t, "net_kernel:allow(['go@127.0.0.1', 'a@127.0.0.1', 'updated@127.0.0.1', 'outdated@127.0.0.1'])")
		}

		require.Equal(t, named("updated"), probe(t, ca.asker, a, true, "updated").Reached)
		harness.Eval(t, updated, "true", aliasesSeen)
		require.Equal(t, named("outdated"), probe(t, ca.asker, a, true, "outdated").Failed)
		for _, n := range []*beam.Node{a, updated, outdated} {
			require.NotContains(t, n.Log(), "disallowed")
		}
	})
}

func TestProbeBeginsNoHandshakeWithNodeWhoseListLacksIt(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := newTwoAuthorities(t, c)
		a, b := c.Beam("a", harness.MutualTLS(ca.old, ca.oldCert)), c.Beam("b", harness.MutualTLS(ca.old, ca.oldCert))
		b.Eval(t, "net_kernel:allow(['go@127.0.0.1'])")
		a.Eval(t, "net_kernel:allow(['go@127.0.0.1', 'b@127.0.0.1'])")

		require.Equal(t, named("b"), probe(t, ca.asker, a, true, "b").Failed)
		harness.Eval(t, b, "false", aliasesSeen)
	})
}

// A node that can't make half a handshake with itself may be at fault, rather than its release.
func TestProbeFailsIfNodeRefusesItsOwnCertificateToo(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := newTwoAuthorities(t, c)
		a := c.Beam("a", harness.MutualTLS(ca.old, ca.newCert))
		c.Beam("b", harness.MutualTLS(ca.old, ca.oldCert))
		require.Equal(t, named("b"), probe(t, ca.asker, a, true, "b").Failed)
	})
}

func TestProbeFailsForHostNameOfWrongKind(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		for _, name := range []string{"a", "b"} {
			c.Beam(name, func(o *beam.Options) {
				o.Name = ""
				o.Args = []string{"-name", name + "@localhost", "-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}"}
			})
		}
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Name, cfg.Hidden = "go@localhost", true })
		requireFailure := func() {
			request := &form.Probe{From: "a@localhost", To: []string{"b@localhost"}, Patient: true}
			answer, err := ask.Asker{RPC: g.RPC, Self: g.Name()}.Ask(harness.Context(t), request)
			require.NoError(t, err)
			require.Empty(t, answer.Reached)
			require.Contains(t, answer.Reason, "a@localhost uses long names")
		}
		requireFailure()

		allow := etf.List{gen.Atom("a@localhost"), gen.Atom("go@localhost")}
		require.NoError(t, g.RPC(harness.Context(t), "b@localhost", "net_kernel", "allow", nil, allow))
		requireFailure()
	})
}

func TestProbeFindsIPv6NodesWhateverTheirModuleIsCalled(t *testing.T) {
	needs.IPv6(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Name, cfg.Hidden = "go@::1", true })
		repeated := "-proto_dist inet6_tcp"
		if c.Release >= "27" { // OTP 25 ignores a flag that is given twice, and so can't listen on this address
			repeated += " " + repeated
		}
		for name, flags := range map[string]string{"repeated": repeated, "wrapper": "-proto_dist gonode_wrapper"} {
			c.Beam(name, func(o *beam.Options) {
				o.Name = name + "@::1"
				o.Args = strings.Fields(flags + " -kernel inet_dist_use_interface {0,0,0,0,0,0,0,1}")
			})
		}
		for _, request := range []form.Request{
			&form.PortCheck{From: "repeated@::1", To: "wrapper@::1"},
			&form.Probe{From: "repeated@::1", To: []string{"wrapper@::1"}, Patient: true},
			&form.Probe{From: "wrapper@::1", To: []string{"repeated@::1"}, Patient: true},
		} {
			answer, err := ask.Asker{RPC: g.RPC, Self: g.Name()}.Ask(harness.Context(t), request)
			require.NoError(t, err)
			require.Len(t, answer.Reached, 1, "%+v: %s", request, answer.Reason)
		}
	})
}

// Two nodes with allow lists reach each other only through a broken proxy. One that stays silent passes the port check, but
// once their join has failed, they have to open a hidden connection, and so the pair is reported instead of joined again.
func TestFormReportsPairBehindBrokenProxy(t *testing.T) {
	t.Parallel()
	const silent = "its port answers"
	for reason, serve := range map[string]func(net.Conn){
		"closes connections at once": func(net.Conn) {},
		silent:                       func(conn net.Conn) { io.Copy(io.Discard, conn) },
	} {
		t.Run(reason, func(t *testing.T) {
			harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
				proxy := startProxy(t, serve)
				var listed []strategy.Node
				for name, peer := range map[string]string{"a": "b", "b": "a"} {
					port := freeport.Get()
					n := c.Beam(name, func(o *beam.Options) {
						o.Args = []string{"-epmd_module", "gonode_address", "-kernel", "net_setuptime", "2"}
						o.Env = []string{fmt.Sprintf("GONODE_PORTS=%s=%d %s=%d", name, port, peer, proxy)}
					})
					n.Eval(t, "net_kernel:allow(['a@127.0.0.1', 'b@127.0.0.1', 'g@127.0.0.1'])")
					listed = append(listed, strategy.Node{Name: n.Name(), Address: fmt.Sprint("127.0.0.1:", port)})
				}
				g := c.GoNode("g", formingAt(listed), harness.Quietly)
				// Before OTP 25, a failed join disconnects nobody, so the Go node opens no hidden connection, and only delays the next one.
				onlyDelays := c.Release < "25" && reason == silent
				harness.Eventually(t, "the Go node reports the pair", func() bool {
					status := g.Discovery().Sources()[0].Form
					switch {
					case status == nil:
						return false
					case onlyDelays:
						return status.Clusters == 2 && len(status.Skipped) == 1 && strings.Contains(status.Skipped[0].Reason, "is delayed")
					}
					return len(status.Apart) == 1 && strings.Contains(status.Apart[0].Reason, reason)
				})
			})
		})
	}
}

// startProxy returns a port that accepts connections, and closes each one when serve returns.
func startProxy(t *testing.T, serve func(net.Conn)) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() { // exits when the listener is closed
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() { // exits when the node closes the connection
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}
