package inspect

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

func TestDoctorFindsNoProblemsInConnectedCluster(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		harness.Connect(t, c.GoNode("go"), a, b)
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		c.VerifyUsages([]harness.Usage{
			{"all nodes are connected", "doctor a@127.0.0.1 b@127.0.0.1 go@127.0.0.1", 0, "all 3 visible nodes are connected to each other"},
			{"without a node it looks at this host", "doctor -o wide", 0, "epmd"},
		})
	})
}

func TestCommandsStartFromGoNode(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.Connect(t, c.GoNode("go"), a, b)
		harness.Connect(t, c.GoNode("former", func(cfg *node.Config) { cfg.Hidden = true }), a, b)
		const doctor = "doctor --error-period 1s --step-timeout 5s "
		c.VerifyUsages([]harness.Usage{
			{"doctor checks its peers", doctor + "go@127.0.0.1", 0, "Both nodes are responding"},
			{"members queries its peers", "members go@127.0.0.1 -o json", 0, `"otp_release"`},
			{"members lists the peers of a hidden node", "members former@127.0.0.1", 0, "b@127.0.0.1"},
			{"watch follows the peers of a hidden node", "watch former@127.0.0.1 --until 'up b@127.0.0.1' --for 1m", 0, "b@127.0.0.1"},
		})

		require.NoError(t, b.Stop())
		defer b.Cont()
		members := c.Gonode("members a@127.0.0.1")
		frozen := c.Gonode("doctor --error-period 1s --timeout 1m go@127.0.0.1")
		members.Exits(0)
		require.Contains(t, members.Stderr.String(), "b@127.0.0.1 couldn't be queried: no response")
		frozen.Exits(1)
		require.Contains(t, frozen.Stdout.String(), "b is connected, but doesn't answer")
		require.Contains(t, frozen.Stdout.String(), "MTU")
		require.NotRegexp(t, `ok +(mesh|health)`, frozen.Stdout.String())
	})
}

// The command can't connect to picky, so a has to relay the queries.
func TestDoctorReachesPeerOfGoNodeThroughAnotherPeer(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, picky := c.Beam("a"), c.Beam("picky")
		harness.Eval(t, picky, "ok", "net_kernel:allow(['a@127.0.0.1', 'former@127.0.0.1'])")
		harness.Eval(t, a, "pong", "net_adm:ping('picky@127.0.0.1')")
		harness.Connect(t, c.GoNode("former", func(cfg *node.Config) { cfg.Hidden = true }), a, picky)
		c.VerifyUsages([]harness.Usage{
			{"both are checked", "doctor --error-period 1s --step-timeout 5s former@127.0.0.1", 0, "Both nodes are responding"},
		})
		watch := c.Gonode("watch former@127.0.0.1")
		harness.Eventually(t, "watch names the peer that refuses it", func() bool {
			return strings.Contains(watch.Stderr.String(), "can't watch picky@127.0.0.1, a peer of former@127.0.0.1: ")
		})
		watch.Stop(syscall.SIGINT)
	})
}

func TestDoctorShowsProgressOnTerminal(t *testing.T) {
	needs.Script(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		c.Beam("a")
		// Run the command under script(1), which gives it a terminal.
		doctor := c.Shell("TERM=xterm script -qefc 'exec gonode doctor --step-timeout 1m --timeout 10m --error-period 2s a@127.0.0.1' /dev/null")
		doctor.Exits(0)
		require.Regexp(t, `(\rchecking the health of the nodes: \d+ s)+\r\x1b\[K(?s:.*) ping a@`, doctor.Stdout.String(),
			"the seconds are counted on one line, which is erased before the findings")
	})
}

func TestDoctorExplainsUnreachableNodes(t *testing.T) {
	needs.Loopbacks(t)
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		register := func(name string, port int) {
			r, err := epmd.Register(harness.Context(t), epmd.Node{Name: name, Port: uint16(port)}, epmd.RegisterOptions{Port: c.EPMD.Port})
			require.NoError(t, err)
			t.Cleanup(func() { r.Close() })
		}
		closed := freeport.Get()
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer silent.Close()
		blocked := harness.BlockedPort(t)
		register("old", a.DistPort(t))
		register("closed", closed)
		register("blocked", blocked)
		register("silent", silent.Addr().(*net.TCPAddr).Port)
		register("fake", c.EPMD.Port)

		picky := c.Beam("picky")
		harness.Eval(t, picky, "ok", "net_kernel:allow(['friend@127.0.0.1'])")
		c.Beam("tls", func(o *beam.Options) {
			o.Args = []string{"-proto_dist", "inet_tls", "-ssl_dist_opt", "server_certfile", certificate(t)}
		})
		c.GoNode("short", func(cfg *node.Config) { cfg.Name = "short@localhost" })
		c.GoNode("poor", func(cfg *node.Config) { cfg.Flags = dist.Visible &^ (dist.FlagMandatory25Digest | dist.FlagUTF8Atoms) })
		harness.Connect(t, c.GoNode("twin", func(cfg *node.Config) { cfg.Visible = true }), a)

		c.VerifyDiagnoses([]harness.Diagnosis{
			{"a long name can't reach a short one", "--name me@127.0.0.1 a@localhost", 2, "name_form", ""},
			{"the node has a short name", "short@127.0.0.1", 4, "name_form", "short@localhost"},
			{"epmd gives the port of another node", "old@127.0.0.1", 4, "wrong_name", "a@127.0.0.1"},
			{"the host has no address", "a@host..invalid", 3, "dns", ""},
			{"no epmd runs", fmt.Sprintf("--epmd-port %d a@127.0.0.1", closed), 3, "no_epmd", ""},
			{"epmd listens on another address", "--name me@127.0.0.1 a@127.0.0.3", 3, "epmd_loopback", "127.0.0.3"},
			{"systemd may have chosen that address", "--name me@127.0.0.1 a@127.0.0.3", 3, "epmd_loopback", "ListenStream in epmd.socket"},
			{"a firewall blocks epmd", fmt.Sprintf("--epmd-port %d a@127.0.0.1", blocked), 5, "epmd_filtered", ""},
			{"the name is misspelt", "ab@127.0.0.1", 3, "not_registered", "did you mean a@127.0.0.1?"},
			{"nothing listens on the node's port", "closed@127.0.0.1", 3, "port_closed", ""},
			{"a firewall blocks the node's port", "blocked@127.0.0.1", 5, "port_filtered", ""},
			{"the node does not answer", "silent@127.0.0.1", 5, "node_hangs", ""},
			{"no Erlang node listens there", "fake@127.0.0.1", 4, "not_erlang", ""},
			{"the cookie is wrong", "--cookie wrong a@127.0.0.1", 4, "cookie", ""},
			{"the node does not allow this one", "picky@127.0.0.1", 4, "not_allowed", "net_kernel:allow/1"},
			{"the node lacks features", "poor@127.0.0.1", 4, "flags", "missing 0x"},
			{"the name is in use", "--name twin@127.0.0.1 a@127.0.0.1", 4, "name_in_use", ""},
			{"the node speaks TLS", "tls@127.0.0.1", 4, "tls", ""},
		}...)
		c.VerifyUsages([]harness.Usage{{"the node allows its friend", "doctor --name friend@127.0.0.1 picky@127.0.0.1", 0, ""}})
		harness.Eval(t, a, "['twin@127.0.0.1']", "nodes()")
	})
}

func TestDoctorExplainsClusterMisconfiguration(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		c.Beam("loner", func(o *beam.Options) { o.Args = []string{"-connect_all", "false"} })
		c.Beam("h", harness.Hidden)
		harness.Eval(t, a, "pong", "net_adm:ping('h@127.0.0.1')")
		// These all query a, so they take turns. On a busy machine, a can't answer three doctors within their timeout.
		for _, row := range []harness.Diagnosis{
			{"the nodes were never connected", "a@127.0.0.1 b@127.0.0.1", 1, "mesh_hole", "a@127.0.0.1 b@127.0.0.1"},
			{"a node does not connect by itself", "a@127.0.0.1 loner@127.0.0.1", 0, "connect_all", "a@127.0.0.1 loner@127.0.0.1"},
			{"a node is hidden", "a@127.0.0.1", 0, "hidden", "h@127.0.0.1"},
		} {
			c.VerifyDiagnoses(row)
		}

		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.Eval(t, a, "ok", "application:set_env(kernel, prevent_overlapping_partitions, true)")
		harness.Eval(t, b, "ok", "application:set_env(kernel, prevent_overlapping_partitions, false)")
		c.VerifyDiagnoses(
			harness.Diagnosis{
				"the nodes handle partitions differently", "a@127.0.0.1", 0, "prevent_overlapping_partitions",
				"off for b",
			},
		)

		harness.Eval(t, b, "change_initiated", "net_kernel:set_net_ticktime(30, 0)")
		harness.EvalWithin(t, b, "30", "net_kernel:get_net_ticktime()")
		c.VerifyDiagnoses(harness.Diagnosis{"the tick times differ", "a@127.0.0.1", 1, "net_ticktime", "30s on b"})
		harness.Eval(t, b, "change_initiated", "net_kernel:set_net_ticktime(60, 0)")
		harness.EvalWithin(t, b, "60", "net_kernel:get_net_ticktime()")

		harness.Eval(t, b, "true", "erlang:set_cookie(node(), other)")
		c.VerifyDiagnoses(harness.Diagnosis{"the cookies differ", "a@127.0.0.1 b@127.0.0.1", 4, "cookie", "b@127.0.0.1"})
	})
}

func TestDoctorExplainsLongNameWithoutDot(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		start := func(flag, name string) *beam.Node {
			return c.Beam(name, func(o *beam.Options) {
				o.Name = ""
				o.Args = []string{flag, name + "@localhost", "-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}"}
			})
		}
		shop := start("-name", "shop")
		start("-name", "web")
		start("-sname", "a")
		start("-sname", "b")
		harness.Eval(t, shop, "false", "net_kernel:connect_node(web@localhost)")
		c.VerifyDiagnoses(
			harness.Diagnosis{"two nodes", "--no-trace shop@localhost web@localhost", 1, "name_form", "a host without a dot"},
			harness.Diagnosis{"one node", "--no-trace shop@localhost", 0, "name_form", "a host without a dot"},
			harness.Diagnosis{"short names need no dot", "--no-trace a@localhost b@localhost", 1, "mesh_hole", ""},
		)
	})
}

// The test uses the oldest and the newest release, because OTP 26 and later refuse connections from OTP 23.
func TestDoctorDetectsIncompatibleReleases(t *testing.T) {
	needs.Long(t)
	releases := needs.Erlang(t)
	oldest, err := strconv.Atoi(releases[0])
	require.NoError(t, err)
	newest, err := strconv.Atoi(releases[len(releases)-1])
	require.NoError(t, err)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a", func(o *beam.Options) { o.Release = releases[0] })
		c.Beam("b")
		if oldest < 24 && newest >= 26 {
			harness.Eval(t, a, "pang", "net_adm:ping('b@127.0.0.1')")
			c.VerifyDiagnoses(harness.Diagnosis{"the releases refuse each other", "a@127.0.0.1 b@127.0.0.1", 1, "flags", "upgrade a@127.0.0.1"})
		} else {
			harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
			c.VerifyUsages(
				[]harness.Usage{
					{"the releases are compatible", "doctor a@127.0.0.1 b@127.0.0.1", 0, "all 2 visible nodes are connected to each other"},
				},
			)
		}
	})
}

// certificate returns the path of a PEM file with a certificate and its key.
func certificate(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	pair := server.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	require.NoError(t, err)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	path := filepath.Join(t.TempDir(), "node.pem")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}
