//go:build linux

package run

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/internal/testkit/freeport"
)

// network is a network configuration in which a Mix release must be able to start its Go child process.
type network struct {
	name         string
	node         string // empty for bin/shop eval, which runs without a node name
	distribution string // RELEASE_DISTRIBUTION; "name" by default
	flags        string // erl flags; $PORT is replaced with a free port
	tls          bool
	ipv6         bool
	isolated     bool   // the host is called office, and has only a loopback interface and no DNS
	peer         string // a second release, which the child must reach
	peerFlags    string
	registered   bool   // whether the child registers with epmd; if not, it must not start an epmd
	listen       string // the child's interface; 127.0.0.1 by default
	inCI         bool
}

const (
	withoutEPMD = "-start_epmd false -erl_epmd_port $PORT"
	overIPv6    = "-proto_dist inet6_tcp"
	onInterface = " -kernel inet_dist_use_interface "
)

var networks = []network{
	{name: "a host that doesn't resolve", node: "shop@box17", distribution: "sname", isolated: true, registered: true, inCI: true},
	{name: "its own name doesn't resolve", node: "shop@office", distribution: "sname", isolated: true, registered: true, inCI: true,
		listen: "::"},
	{name: "an address behind NAT", node: "shop@192.0.2.1", isolated: true, registered: true},
	{name: "one interface", node: "shop@127.0.0.1", flags: onInterface + "{127,0,0,2}", registered: true, listen: "127.0.0.2"},

	{name: "eval"},
	{name: "eval with one interface", flags: onInterface + "{127,0,0,2}"},
	{name: "no distribution", node: "shop", distribution: "none", inCI: true},
	{name: "not listening", node: "shop@127.0.0.1", flags: "-dist_listen false -start_epmd false"},

	{name: "no epmd", node: "shop@127.0.0.1", flags: withoutEPMD},
	{name: "no epmd with eval", flags: withoutEPMD},
	{name: "TLS", node: "shop@127.0.0.1", tls: true, registered: true, inCI: true},
	{name: "TLS with eval", tls: true, inCI: true},
	{name: "IPv6", node: "shop@::1", flags: overIPv6, ipv6: true, registered: true, listen: "::1", inCI: true},
	{name: "IPv6 with eval", flags: overIPv6, ipv6: true},
	{name: "no automatic connections", node: "shop@127.0.0.1", flags: "-kernel dist_auto_connect never", registered: true},

	{name: "a peer", node: "shop@127.0.0.1", peer: "peer@127.0.0.1", registered: true},
	{name: "a peer without epmd", node: "shop@127.0.0.1", flags: withoutEPMD + onInterface + "{127,0,0,1}",
		peer: "peer@127.0.0.2", peerFlags: withoutEPMD + onInterface + "{127,0,0,2}"},
	{name: "a peer with TLS", node: "shop@127.0.0.1", tls: true, peer: "peer@127.0.0.1", registered: true},
}

// testNetworks starts the release of examples/mix in each network.
func testNetworks(t *testing.T, e elixir, script string) {
	for _, n := range networks {
		isUnnamed := n.node == "" || n.distribution == "none"
		if !n.inCI && !needs.Asked("all") || isUnnamed && !e.isSupported() {
			continue
		}
		t.Run(n.name, func(t *testing.T) {
			t.Parallel()
			n.test(t, harness.NewCluster(t, e.release), script)
		})
	}
}

func (n network) test(t *testing.T, c *harness.Cluster, script string) {
	if n.ipv6 {
		needs.IPv6(t)
	}
	port, epmdPort := freeport.Get(), c.EPMD.Port
	if !n.registered {
		epmdPort = freeport.Get()
	}
	tls := ""
	if n.tls {
		ca := certtest.New(t)
		cert := ca.Issue("shop.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		options := fmt.Sprintf("{certfile, %q}, {keyfile, %[1]q}, {cacertfile, %q}, {verify, verify_peer}", cert, ca.File)
		optfile := harness.Optfile(ca, options+", {fail_if_no_peer_cert, true}", options)
		tls = " -proto_dist inet_tls -kernel net_setuptime 60 -ssl_dist_optfile " + optfile
	}
	env := func(flags string) []string {
		flags = os.Expand(flags, func(string) string { return fmt.Sprint(port) })
		distribution := cmp.Or(n.distribution, "name")
		return []string{"ERL_FLAGS=" + flags + tls, "RELEASE_DISTRIBUTION=" + distribution, fmt.Sprint("ERL_EPMD_PORT=", epmdPort)}
	}

	code := `{:ok, _} = Application.ensure_all_started(:shop)
		{:ok, 5} = Shop.Stock.with_timeout(60_000, fn -> Shop.Stock.add("tea", 5) end)
		IO.puts("the call has returned")
	`
	if n.peer != "" {
		startRelease(c, script, n.peer, env(n.peerFlags)...).Prints("stock: node up")
		code += fmt.Sprintf("true = Node.connect(:%q)\n", n.peer)
	}
	file := filepath.Join(c.Sockets, "call.exs") // use c.Sockets, because its path has no special characters
	require.NoError(t, os.WriteFile(file, []byte(code), 0o600))

	line, variables := script+" start", env(n.flags)
	if n.node == "" {
		line = fmt.Sprintf(`%s eval 'Code.eval_file(%q); Process.sleep(:infinity)'`, script, file)
	} else {
		require.NoError(t, os.WriteFile(file+".erl", fmt.Appendf(nil, "'Elixir.Code':eval_file(<<%q>>).", file), 0o600))
		variables = append(variables, "ERL_AFLAGS="+lightBEAM+" -run file eval "+file+".erl")
	}
	if n.isolated {
		needs.Hosts(t)
		line = fmt.Sprintf("%s --net --uts --pid --fork --kill-child sh -c '%s link set lo up && %s office && exec %s'",
			find(t, "unshare"), find(t, "ip"), find(t, "hostname"), line)
	}
	release := c.Shell("exec "+line, asRelease(t, n.node, variables...))

	// The Go program logs asynchronously, so its lines may appear before or after the script's output.
	prints := func(pattern string) {
		harness.Eventually(t, "the release has printed "+pattern, func() bool {
			require.False(t, release.Ended(), "the release has exited")
			return regexp.MustCompile(pattern).MatchString(release.Stdout.String())
		})
	}
	prints("the call has returned")
	prints("stock: node started .*address=" + regexp.QuoteMeta(net.JoinHostPort(cmp.Or(n.listen, "127.0.0.1"), "")))
	if n.peer != "" {
		prints("stock: node up peer=" + n.peer)
	}
	switch {
	case n.isolated: // nothing to check, because the test can't reach the isolated host's epmd
	case n.registered:
		client := epmd.Client{Port: epmdPort}
		_, err := client.Lookup(t.Context(), "localhost", "shop_stock")
		require.NoError(t, err)
	default:
		_, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", epmdPort))
		require.Error(t, err, "an epmd is running")
	}
}

func find(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	require.NoError(t, err)
	return path
}
