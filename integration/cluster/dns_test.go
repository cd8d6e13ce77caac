package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/testkit/dnstest"
)

// dnsHost is an isolated host with its own DNS server and epmd. The names shop.test, web.test and jobs.test resolve to it.
type dnsHost struct {
	*hosts
	cluster *harness.Cluster
	server  *dnstest.Server
	dir     string // contains resolv.conf and inetrc
}

const dnsHostServer = "127.0.0.53"

func newDNSHost(t *testing.T, release string) *dnsHost {
	t.Helper()
	h := &dnsHost{hosts: newHosts(t, 1), dir: t.TempDir()}
	h.cluster = &harness.Cluster{T: t, Release: release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
	h.server = h.serve(dnsHostServer)
	h.write("resolv.conf", "nameserver "+dnsHostServer)
	h.write("inetrc", `{resolv_conf, ""}. {nameserver, {127,0,0,53}}. {lookup, [dns]}.`)
	lab, err := beam.Open()
	require.NoError(t, err)
	e, err := lab.LaunchEPMDIn(t.Context(), release, h.name(1), formEPMD)
	require.NoError(t, err)
	t.Cleanup(e.Kill)
	return h
}

// serve starts a DNS server on a loopback address of the host.
func (h *dnsHost) serve(ip string) (server *dnstest.Server) {
	record := ".test. 0 IN A " + h.address(1)
	require.NoError(h.t, beam.InNamespace(h.name(1), func() error {
		server = dnstest.StartUDP(h.t, ip+":53", "shop"+record, "web"+record, "jobs"+record)
		return nil
	}))
	return server
}

func (h *dnsHost) write(file, text string) {
	require.NoError(h.t, os.WriteFile(filepath.Join(h.dir, file), []byte(text+"\n"), 0o644))
}

// beam starts the Erlang node name@name.test.
func (h *dnsHost) beam(name string, args ...string) *beam.Node {
	return beam.Start(h.t, beam.Options{
		Release: h.cluster.Release, Name: name + "@" + name + ".test", Cookie: harness.Cookie, EPMDPort: formEPMD,
		Namespace: h.name(1), Args: args, Env: []string{"ERL_INETRC=" + filepath.Join(h.dir, "inetrc")},
	})
}

// gonode starts the command with Go's resolver, which the packages use too. Its Stdout includes the standard error. The mount
// is private, because ip netns exec creates a mount namespace.
func (h *dnsHost) gonode(args string) *harness.Program {
	return h.cluster.Shell(fmt.Sprintf(`exec ip netns exec %s sh -ec '
		mount --bind "%s/resolv.conf" /etc/resolv.conf
		exec env GODEBUG=netdns=go gonode %s 2>&1'`, h.name(1), h.dir, args))
}

func ignoreQueries(_, _ *dns.Msg, _ bool) *dns.Msg { return nil }

func ignoreAAAA(query, reply *dns.Msg, _ bool) *dns.Msg {
	if query.Question[0].Qtype == dns.TypeAAAA {
		return nil
	}
	return reply
}

func refuseQueries(query, _ *dns.Msg, _ bool) *dns.Msg {
	return new(dns.Msg).SetRcode(query, dns.RcodeRefused)
}

// The Go subscriber is the one with which the command prints events.
func TestFormsClusterWhileDNSIgnoresAAAA(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		h := newDNSHost(t, c.Release)
		h.server.Handle(ignoreAAAA)
		shop := h.beam("shop", "-pa", c.CompileErlangLibrary("testdata/caller.erl"))
		web, jobs := h.beam("web"), h.beam("jobs")
		harness.Eval(t, shop, "ok", "caller:start(#{basename => go, connected => true})")

		g := h.gonode("run --name go@" + h.address(1) + " --form --strategy epmd --hosts shop@shop.test,web@web.test,jobs@jobs.test")
		h.write("hosts.erlang", "'shop.test'.")
		byHost := h.gonode("discover --timeout 1m --strategy erlang-hosts -O file=" + filepath.Join(h.dir, "hosts.erlang"))
		for _, b := range []*beam.Node{shop, web, jobs} {
			harness.EvalWithin(t, b, "2", "length(nodes())")
			g.Prints(`\bup +\w+@\w+\.test`)
		}
		harness.EvalWithin(t, shop, "{2,[]}", "caller:outcome()")
		byHost.Prints(`shop@shop\.test`)

		jobs.Kill()
		g.Prints(`\bdown +jobs@jobs\.test`)
		harness.EvalWithin(t, shop, "{2,[{nodedown,'jobs@jobs.test'}]}", "caller:outcome()")
	})
}

func TestCommandsAndLogTellDNSFaultsFromFirewall(t *testing.T) {
	const timedOut = `DNS lookup timed out|lookup shop\.test.*i/o timeout`
	faults := map[string]struct {
		inject func(h *dnsHost)
		cause  string // what the log, explain and ping report
		doctor string
		never  string
	}{
		"silent": {
			inject: func(h *dnsHost) { h.server.Handle(ignoreQueries) },
			cause:  timedOut, doctor: timedOut, never: "firewall|was resolved|no address|spelling",
		},
		"refuses": {
			inject: func(h *dnsHost) { h.server.Handle(refuseQueries) },
			cause:  "DNS server works", doctor: "(?s)DNS lookup failed.*/etc/hosts", never: "firewall|no address|timed out",
		},
		"unknown name": {
			inject: func(h *dnsHost) { h.server.Set(h.t) },
			cause:  "add it to DNS", doctor: `shop\.test has no address`, never: "firewall|DNS server|timed out",
		},
		// No node is running, which all but doctor get far enough to find out.
		"ignores AAAA": {
			inject: func(h *dnsHost) { h.server.Handle(ignoreAAAA) },
			cause:  "no node is registered|connection refused", doctor: "AAAA", never: "firewall|no address|spelling",
		},
		"dropped packets": {
			inject: func(h *dnsHost) { // the packets are sent, but no host accepts them
				h.server.Set(h.t, "shop.test. 0 IN A "+h.address(2))
				h.ip("-n", h.name(1), "neigh", "add", h.address(2), "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")
			},
			cause: "firewall", doctor: "firewall", never: "DNS lookup|DNS server|no address",
		},
	}
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		for name, fault := range faults {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				h := newDNSHost(t, c.Release)
				fault.inject(h)
				g := h.gonode("run --name go@127.0.0.1 --log-level debug --strategy epmd --hosts shop@shop.test")
				reports := map[*harness.Program]string{
					h.gonode("ping --timeout 12s shop@shop.test"):             fault.cause,
					h.gonode("ping --timeout 12s --port 9100 shop@shop.test"): fault.cause,
					h.gonode("doctor shop@shop.test"):                         fault.doctor,
					h.gonode("doctor --port 9100 shop@shop.test"):             fault.doctor,
				}
				require.NotRegexp(t, fault.never, g.Prints(fault.cause))
				reports[h.gonode("explain shop@shop.test")] = fault.cause
				for p, want := range reports {
					harness.Eventually(t, "the command has exited", p.Ended)
					require.Regexp(t, want, p.Stdout.String())
					require.NotRegexp(t, fault.never, p.Stdout.String())
				}
			})
		}
	})
}

// Each lookup takes five seconds, and ping needs two.
func TestPingWithDeadFirstDNSServer(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		h := newDNSHost(t, c.Release)
		shop := h.beam("shop")
		h.serve("127.0.0.54").Handle(ignoreQueries)
		h.write("resolv.conf", "nameserver 127.0.0.54\nnameserver "+dnsHostServer)
		patient, hasty := h.gonode("ping --timeout 30s "+shop.Name()), h.gonode("ping "+shop.Name())
		hasty.Prints("DNS lookup timed out|lookup shop.test: i/o timeout")
		hasty.Exits(5)
		patient.Exits(0)
	})
}
