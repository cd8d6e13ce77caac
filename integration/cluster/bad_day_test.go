//go:build unix

package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
)

// TestBadDayLogsOneWarningPerCause is the counterpart of TestNormalOperationLogsNoWarning. The scripts in
// strategy/engine/testdata check the same rules in simulated time.
func TestBadDayLogsOneWarningPerCause(t *testing.T) {
	needs.Minutes(t)
	t.Parallel()
	for name, setUp := range map[string]func(*badDay){
		"gossip": (*badDay).useGossip, "dns": (*badDay).useDNS, "postgres": (*badDay).usePostgres,
	} {
		t.Run(name, func(t *testing.T) {
			harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
				d := &badDay{t: t, cluster: c, hosts: newHosts(t, 3), list: func(...int) {}}
				setUp(d)
				d.run()
			})
		})
	}
}

// badDay watches the log of the node on host 1, while faults affect it and the members on hosts 2 and 3.
type badDay struct {
	t       *testing.T
	cluster *harness.Cluster
	hosts   *hosts

	flags, memberFlags        string
	list                      func(hosts ...int) // tells the source which members are running
	breakSource, repairSource func()
	sourceError               string // a pattern for the error of the broken source

	node   *harness.Program
	warned int // the number of warnings that have been checked
}

func (d *badDay) useGossip() {
	// The node chooses its interface by a second address. Without that address, gossip fails but connections still work.
	address := func(verb string) { d.hosts.ip("-n", d.hosts.name(1), "addr", verb, "10.77.0.101/24", "dev", "eth0") }
	address("add")
	d.flags, d.memberFlags = "--strategy gossip -O interfaces=10.77.0.101", "--strategy gossip"
	d.breakSource, d.repairSource = func() { address("del") }, func() { address("add") }
	d.sourceError = "no interface can be used"
}

func (d *badDay) useDNS() {
	var server *dnstest.Server
	require.NoError(d.t, beam.InNamespace(d.hosts.name(1), func() error { server = dnstest.Start(d.t); return nil }))
	d.flags = "--strategy dns -O query=shop.test. -O server=" + server.Addr()
	d.memberFlags = "--strategy epmd --hosts " + d.name(1)
	d.list = func(hosts ...int) {
		var records []string
		for _, i := range hosts {
			records = append(records, "shop.test. 0 IN A "+d.hosts.address(i))
		}
		server.Set(d.t, records...)
	}
	d.breakSource = func() {
		server.Handle(func(question, reply *dns.Msg, _ bool) *dns.Msg { return reply.SetRcode(question, dns.RcodeRefused) })
	}
	d.repairSource = func() { server.Handle(nil) }
	d.sourceError = `shop\.test`
}

func (d *badDay) usePostgres() {
	needs.Postgres(d.t)
	db := newDatabase(d.t)
	d.flags = fmt.Sprintf("--strategy postgres -O channel_name=shop -O 'url=%s?socket_dir=%s'", db.url(), db.dir)
	d.memberFlags = d.flags
	d.breakSource, d.repairSource = db.stop, db.start
	d.sourceError = "PGSQL"
}

func (d *badDay) run() {
	signal := func(p *harness.Program, s syscall.Signal) { require.NoError(d.t, p.Cmd.Process.Signal(s)) }
	up := func(i int) string { return `msg="node up" peer=` + d.name(i) }
	timeout := func(i int) string {
		return `"node stopped responding" .*peer=` + d.name(i) + " reason=net_tick_timeout"
	}
	const tooFew, enough = `"cluster has too few members" members=0 min_members=1`, "cluster has enough members again"

	d.list(2, 3)
	a, b := d.start(2, d.memberFlags), d.start(3, d.memberFlags)
	d.node = d.start(1, d.flags+" --min-members 1")
	defer d.t.Log(&d.node.Stderr)
	harness.Eventually(d.t, "both members are up", func() bool { return strings.Count(d.node.Stderr.String(), "node up") >= 2 })

	d.t.Log("a member hangs")
	signal(a, syscall.SIGSTOP)
	d.expect(timeout(2))
	d.repair(func() { signal(a, syscall.SIGCONT) }, up(2))

	d.t.Log("the node is cut off")
	d.hosts.unplug(1)
	d.expect(timeout(2), timeout(3), tooFew)
	d.repair(func() { d.hosts.plug(1) }, up(2), up(3), enough)

	d.t.Log("a member has the wrong cookie")
	a.Stop(syscall.SIGTERM)
	a = d.start(2, d.memberFlags+" --cookie wrong")
	d.expect("peer=" + d.name(2) + " .*cookie")
	a.Stop(syscall.SIGTERM)
	d.repair(func() { a = d.start(2, d.memberFlags) }, up(2))

	d.t.Log("too few members")
	a.Stop(syscall.SIGTERM)
	b.Stop(syscall.SIGTERM)
	d.list()
	d.expect(tooFew)
	d.repair(func() { d.start(2, d.memberFlags); d.list(2) }, up(2), enough)

	d.t.Log("the source restarts, and then stays down")
	d.breakSource()
	time.Sleep(8 * time.Second)
	d.repairSource()
	d.expect()
	d.breakSource()
	d.expect(`"discovery failed.*` + d.sourceError)
	d.repair(d.repairSource, "discovery recovered")

	d.t.Log("everything has recovered")
	d.expect()
	d.node.Stop(syscall.SIGTERM)
	require.Empty(d.t, warnings(d.node)[d.warned:])
}

func (d *badDay) name(host int) string { return "shop@" + d.hosts.address(host) }

func (d *badDay) start(host int, flags string) *harness.Program {
	return d.cluster.Shell(fmt.Sprintf("exec ip netns exec %s gonode run --name %s --epmd embedded --tick-time 12s %s",
		d.hosts.name(host), d.name(host), flags))
}

// expect checks that the new warnings are one for each pattern. It waits longer than any warning is delayed.
func (d *badDay) expect(patterns ...string) {
	d.t.Helper()
	time.Sleep(75 * time.Second)
	harness.Eventually(d.t, "the node has warned", func() bool { return len(warnings(d.node)) >= d.warned+len(patterns) })
	got := warnings(d.node)[d.warned:]
	require.Len(d.t, got, len(patterns))
	for _, pattern := range patterns {
		require.True(d.t, slices.ContainsFunc(got, regexp.MustCompile(pattern).MatchString), "%s is not in %q", pattern, got)
	}
	d.warned += len(got)
}

// repair calls f, and waits until the node has logged the given texts.
func (d *badDay) repair(f func(), texts ...string) {
	d.t.Helper()
	before := len(d.node.Stderr.String())
	f()
	for _, text := range texts {
		harness.Eventually(d.t, "the node logs "+text, func() bool { return strings.Contains(d.node.Stderr.String()[before:], text) })
	}
}
