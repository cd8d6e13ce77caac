package protocol

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/node"
)

// The Erlang node and the Go node use the same options file.
func TestTLSConnectsInBothDirections(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		options := func(file string) string { return fmt.Sprintf("{certfile, %q}, {keyfile, %q}", file, file) }
		own := options(ca.Issue("own.pem", []string{"localhost", "127.0.0.1"}, certtest.IP("127.0.0.1")))
		shared := options(ca.Issue("shared.pem", []string{"shop.internal"}))
		verify := fmt.Sprintf(", {cacertfile, %q}, {verify, verify_peer}, {secure_renegotiate, true}", ca.File)
		for _, row := range []struct{ certificates, host, server, client string }{
			{"for both sides", "127.0.0.1", own + verify + ", {fail_if_no_peer_cert, true}", own + verify},
			{"for both sides", "localhost", own + verify + ", {fail_if_no_peer_cert, true}", own + verify},
			{"for servers", "127.0.0.1", own, strings.TrimPrefix(verify, ", ")},
			{"for servers", "localhost", own, strings.TrimPrefix(verify, ", ")},
			{"one for all nodes", "127.0.0.1", shared + verify, shared + verify + `, {server_name_indication, disable}`},
		} {
			if row.certificates == "one for all nodes" && (c.Release == "24" || c.Release == "25") {
				continue // OTP 24.3 and 25 ignore server_name_indication
			}
			t.Run(row.certificates+" "+row.host, func(t *testing.T) {
				t.Parallel()
				c, file := harness.NewCluster(t, c.Release), harness.Optfile(ca, row.server, row.client)
				b := c.Beam("a", harness.OverTLS(file), func(o *beam.Options) { o.Name = "a@" + row.host })
				g := c.GoNode("go", func(cfg *node.Config) {
					cfg.Name = "go@" + row.host
					cfg.TLS.OptFile = file
					cfg.SetupTime = harness.PatientSetup
				})
				harness.Connect(t, g, b)
				harness.Eval(t, b, "true", "erlang:disconnect_node('%s')", g.Name())
				harness.EvalWithin(t, b, "pong", "net_adm:ping('%s')", g.Name())
				harness.RequireQuiet(t, b)
			})
		}
	})
}

// When a TLS connection fails, the error must give the reason, and the Erlang nodes must keep working.
func TestTLSFailuresAreExplained(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca, other := certtest.New(t), certtest.New(t)
		names, ip := []string{"127.0.0.1"}, certtest.IP("127.0.0.1")
		good, wrong := ca.Issue("good.pem", names, ip), ca.Issue("wrong.pem", []string{"db1", "db2"})
		beams := map[string]*beam.Node{}
		for name, change := range map[string]func(*beam.Options){
			"good":       harness.MutualTLS(ca, good),
			"plain":      func(*beam.Options) {},
			"stranger":   harness.MutualTLS(ca, other.Issue("stranger.pem", names, ip)),
			"expired":    harness.MutualTLS(ca, ca.Issue("expired.pem", names, ip, certtest.Expired)),
			"serveronly": harness.MutualTLS(ca, ca.Issue("serveronly.pem", names, ip, certtest.ServerOnly)),
			"sloppy": harness.OverTLS(harness.Optfile(ca, fmt.Sprintf("{certfile, %q}, {keyfile, %q}", wrong, wrong),
				fmt.Sprintf("{cacertfile, %q}, {verify, verify_peer}", ca.File))),
		} {
			beams[name] = c.Beam(name, change)
		}

		failures := []failure{
			{"the Erlang node doesn't use TLS", "plain", good, "probably doesn't use TLS", "this node uses TLS, but the peer doesn't"},
			{"the Go node doesn't use TLS", "good", "plain", "uses TLS", "the peer uses TLS, but this node doesn't"},
			{"the Erlang node has another authority", "stranger", good, "add that CA", "add that CA"},
			{"the Go node has another authority", "good", other.Issue("go.pem", names, ip), "may not trust this node's CA", "may not trust this node's CA"},
			{"the certificate of the Erlang node has expired", "expired", good, "has expired", "has expired"},
			{"the certificate of the Go node has expired", "good", ca.Issue("old.pem", names, ip, certtest.Expired), "of this node expired", "of this node expired"},
			{"the Erlang node has other names and no client certificate", "sloppy", good, "valid for db1, db2, not for 127.0.0.1", "none was sent"},
			{"the Go node has other names", "good", wrong, connects, "valid for db1, db2, not for 127.0.0.1"},
			{"the Go node has no certificate", "good", "", "this node has no certificate", "this node has no certificate"},
			{"the Erlang node can't be a client", "serveronly", good, connects, "serverAuth and clientAuth"},
			{"the Go node can't be a client", "good", ca.Issue("server.pem", names, ip, certtest.ServerOnly), "serverAuth and clientAuth", connects},
		}
		t.Run("failures", func(t *testing.T) {
			for i, f := range failures {
				t.Run(f.problem, func(t *testing.T) {
					t.Parallel()
					var log harness.SyncBuffer
					g := c.GoNode(fmt.Sprintf("go%d", i), func(cfg *node.Config) {
						cfg.Hidden = true // so that the Erlang nodes don't learn about each other through this node
						cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
						if f.cert != "plain" {
							harness.WithCert(ca, f.cert)(cfg)
						}
						if f.peer == "plain" { // the peer mistakes the TLS header for the length of a long packet, and hangs
							cfg.SetupTime = 3 * time.Second
						}
					})
					f.verify(t, g, beams[f.peer], &log)
				})
			}
		})
		harness.Connect(t, c.GoNode("go", harness.WithCert(ca, good)), beams["good"])
		for _, b := range beams {
			harness.RequireQuiet(t, b)
		}
	})
}

// connects is used in place of an expected error message if the connection should succeed.
const connects = ""

// failure is a reason why an Erlang node and a Go node can't connect.
type failure struct {
	problem string
	peer    string // the Erlang node
	cert    string // the certificate of the Go node, if any, or "plain" if it doesn't use TLS
	out, in string // expected error text when the Go node dials, and when the Erlang node dials
}

func (f failure) verify(t *testing.T, g *node.Node, b *beam.Node, log *harness.SyncBuffer) {
	t.Helper()
	if err := g.Connect(harness.Context(t), b.Name()); f.out == connects {
		require.NoError(t, err)
		// Wait before disconnecting, because Erlang logs an error if a connection closes before it is up.
		harness.EvalWithin(t, b, "{ok,up}", "net_kernel:node_info('%s', state)", g.Name())
		require.True(t, g.Disconnect(b.Name()))
	} else {
		require.ErrorContains(t, err, f.out)
	}
	if f.in == connects {
		harness.EvalWithin(t, b, "pong", "net_adm:ping('%s')", g.Name())
		return
	}
	harness.Eval(t, b, "pang", "net_adm:ping('%s')", g.Name())
	harness.Eventually(t, "the Go node logs: "+f.in, func() bool { return strings.Contains(log.String(), f.in) })
}

// A busy connection must survive when the Erlang node renews its keys, which it normally does after 2^28 packets with TLS
// 1.2. Go supports TLS 1.2 renegotiation only as a client, so the test uses TLS 1.3 when the Erlang node dials.
func TestTLSConnectionSurvivesRekeying(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		options := fmt.Sprintf("{certfile, %q}, {keyfile, %q}, {cacertfile, %q}, {verify, verify_peer}, {renegotiate_at, 100}", cert, cert, ca.File)
		b := c.Beam("a", harness.OverTLS(harness.Optfile(ca, options+", {versions, ['tlsv1.2']}", options+", {versions, ['tlsv1.3']}")))
		g := c.GoNode("go", harness.WithCert(ca, cert))
		const flood = `
			Refs = [begin R = make_ref(), {net_kernel, 'go@127.0.0.1'} ! {'$gen_call', {self(), R}, {is_auth, node()}}, R end || _ <- lists:seq(1, 2000)],
			[receive {R, yes} -> ok end || R <- Refs], ok`
		harness.Connect(t, g, b)
		harness.Eval(t, b, "ok", flood)
		require.EqualValues(t, 1, g.Past(b.Name()).Connects)
		harness.Eval(t, b, "true", "erlang:disconnect_node('go@127.0.0.1')")
		harness.EvalWithin(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		harness.Eval(t, b, "ok", flood)
		require.EqualValues(t, 2, g.Past(b.Name()).Connects)
	})
}

// TestTLSOverIPv6 shows that Go nodes connect to Erlang nodes started with -proto_dist inet6_tls.
func TestTLSOverIPv6(t *testing.T) {
	needs.IPv6(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"::1"}, certtest.IP("::1"))
		b := c.Beam("a", harness.MutualTLS(ca, cert), func(o *beam.Options) {
			o.Name = "a@::1"
			o.Args[slices.Index(o.Args, "inet_tls")] = "inet6_tls"
			o.Args = append(o.Args, "-kernel", "inet_dist_use_interface", "{0,0,0,0,0,0,0,1}")
		})
		g := c.GoNode("go", harness.WithCert(ca, cert), func(cfg *node.Config) { cfg.Name = "go@::1" })
		harness.Connect(t, g, b)
		harness.Eval(t, b, "true", "erlang:disconnect_node('go@::1')")
		harness.EvalWithin(t, b, "pong", "net_adm:ping('go@::1')")
	})
}

// A Go node that uses TLS also connects to nodes without TLS, if they are listed in PlainNodes.
func TestTLSNodeAcceptsListedPlaintextNodes(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		secure := c.Beam("secure", harness.MutualTLS(ca, cert))
		old := c.Beam("old")
		stranger := c.Beam("stranger")
		var log harness.SyncBuffer
		g := c.GoNode("go", harness.WithCert(ca, cert), func(cfg *node.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			cfg.Hidden = true // so that mesh discovery doesn't find the stranger through the old node
			cfg.TLS.PlainNodes = []string{"old@*"}
		})
		for _, b := range []*beam.Node{secure, old} {
			harness.Connect(t, g, b)
			harness.Eval(t, b, "true", "erlang:disconnect_node('%s')", g.Name())
			harness.EvalWithin(t, b, "pong", "net_adm:ping('%s')", g.Name())
		}
		harness.Eval(t, stranger, "pang", "net_adm:ping('%s')", g.Name())
		harness.Eventually(t, "the Go node logs why", func() bool {
			return strings.Contains(log.String(), `peer=stranger@127.0.0.1 error="only one node uses TLS`)
		})
	})
}

func TestSilentClientsDoNotDelayTLSHandshakes(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		b := c.Beam("a", harness.MutualTLS(ca, cert))
		g := c.GoNode("go", harness.WithCert(ca, cert), func(cfg *node.Config) { cfg.SetupTime = time.Hour })
		for range 500 {
			silent, err := net.Dial("tcp", g.Addr().String())
			require.NoError(t, err)
			defer silent.Close()
		}
		harness.Eventually(t, "all clients are being served", func() bool { return g.Stats().Handshaking == 500 })
		harness.Eval(t, b, "pong", "net_adm:ping('%s')", g.Name())
		require.Equal(t, 500, g.Stats().Handshaking)
	})
}

func TestCommandsUseAndDiagnoseTLS(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca, other := certtest.New(t), certtest.New(t)
		names, ip := []string{"127.0.0.1"}, certtest.IP("127.0.0.1")
		cert := ca.Issue("node.pem", names, ip)
		secure := harness.MutualTLS(ca, cert)
		var o beam.Options
		secure(&o)
		file := o.Args[len(o.Args)-1]
		a := c.Beam("a", secure)
		c.Beam("plain")
		expired := c.Beam("expired", harness.MutualTLS(ca, ca.Issue("expired.pem", names, ip, certtest.Expired)))
		wrong := c.Beam("wrong", harness.MutualTLS(ca, ca.Issue("wrong.pem", []string{"db1"})))
		// An Erlang node's first TLS handshake may take longer than the commands below would wait, so get it out of the way
		// here. See harness.PatientSetup.
		patient := c.GoNode("patient", harness.WithCert(ca, cert))
		for _, b := range []*beam.Node{expired, wrong} {
			require.ErrorIs(t, patient.Connect(harness.Context(t), b.Name()), handshake.ErrCertificate)
		}

		run := c.Gonode(fmt.Sprintf("run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1 --tls-cert %s --tls-ca %s", cert, ca.File))
		run.Prints("up +a@127.0.0.1")
		harness.EvalWithin(t, a, "['go@127.0.0.1']", "nodes(connected)")
		// With this file, an Erlang node accepts nobody, but still connects to other nodes.
		outgoing := filepath.Join(t.TempDir(), "outgoing.conf")
		options := fmt.Sprintf("[{server, [{fail_if_no_peer_cert, true}]}, {client, [{certfile, %q}, {cacertfile, %q}]}].", cert, ca.File)
		require.NoError(t, os.WriteFile(outgoing, []byte(options), 0o600))
		c.VerifyUsages([]harness.Usage{
			{"the file of the Erlang nodes is enough", "ping a@127.0.0.1 --tls-optfile " + file, 0, "pong"},
			{"a Go node answers as well", "ping go@127.0.0.1 --tls-optfile " + file, 0, "pong"},
			{"a command needs no working server", "ping a@127.0.0.1 --tls-optfile " + outgoing, 0, "pong"},
			{"a node needs a working server", "config check --tls-optfile " + outgoing, 1, "needs verify_peer"},
			{"without certificate the node refuses", "ping a@127.0.0.1 --tls-ca " + ca.File, 4, "this node has no certificate"},
			{"a certificate needs its own key", "config check --tls-cert " + cert + " --tls-key " + ca.File + " --tls-ca " + ca.File, 1, "private key does not match"},
		})
		run.Stop(syscall.SIGTERM)

		with := func(ca *certtest.Authority, cert string) string {
			return fmt.Sprintf(" --tls-cert %s --tls-ca %s", cert, ca.File)
		}
		c.VerifyDiagnoses(
			harness.Diagnosis{"all is well", "a@127.0.0.1" + with(ca, cert), 0, "", "the cookie is correct"},
			harness.Diagnosis{"the server accepts nobody", "a@127.0.0.1 --tls-optfile " + outgoing, 0, "", "the cookie is correct"},
			harness.Diagnosis{"only the other node uses TLS", "a@127.0.0.1", 4, "tls", "--tls-optfile"},
			harness.Diagnosis{"only this side uses TLS", "plain@127.0.0.1" + with(ca, cert), 5, "tls", "this command uses TLS"},
			harness.Diagnosis{
				"the authority is unknown here", "a@127.0.0.1" + with(other, cert), 4, "certificate", "add that CA",
			},
			harness.Diagnosis{
				"the authority is unknown there", "a@127.0.0.1" + with(ca, other.Issue("node.pem", names)), 4, "certificate",
				"may not trust this node's CA",
			},
			harness.Diagnosis{
				"the certificate is for another host", "wrong@127.0.0.1" + with(ca, cert), 4, "certificate",
				"valid for db1, not for 127.0.0.1",
			},
			harness.Diagnosis{"the certificate has expired", "expired@127.0.0.1" + with(ca, cert), 4, "certificate", "renew"},
			harness.Diagnosis{"there is no client certificate", "a@127.0.0.1 --tls-ca " + ca.File, 4, "certificate", "no certificate"},
			harness.Diagnosis{
				"the certificate is only for servers",
				"a@127.0.0.1" + with(ca, ca.Issue("server.pem", names, certtest.ServerOnly)), 4, "certificate", "clientAuth",
			},
		)
	})
}
