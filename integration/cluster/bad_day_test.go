//go:build unix

package cluster

import (
	"context"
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
	"gonode/internal/format/eventjson"
	"gonode/internal/testkit/dnstest"
	"gonode/node"
)

// TestBadDayReportsEachCauseOnce is the counterpart of TestNormalDayReportsNothing. It checks the log, the problem events
// and the alerts of Prometheus. Each outage has a cluster of its own, so that they can all wait at the same time. The scripts
// in internal/cluster/engine/testdata check the rules for the log in simulated time.
func TestBadDayReportsEachCauseOnce(t *testing.T) {
	needs.Minutes(t)
	needs.Erlang(t) // not parallel, because its 27 clusters need the whole machine
	prom := startPrometheus(t, "10s")
	tests := map[string]func(*testing.T){
		"callers time out": func(t *testing.T) {
			harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) { callersTimeOut(t, c, prom) })
		},
	}
	for name, outage := range map[string]func(*shop){
		"release can't boot":        (*shop).releaseCannotBoot,
		"Go program can't boot":     (*shop).goProgramCannotBoot,
		"kill after a scale-up":     (*shop).killAfterScaleUp,
		"rollback":                  (*shop).rollback,
		"replacement lacks library": (*shop).replacementLacksLibrary,
		"lasting gap":               (*shop).lastingGap,
		"callers give up":           (*shop).callersGiveUp,
		"patient callers":           (*shop).patientCallers,
	} {
		tests[name] = func(t *testing.T) {
			harness.OneReleaseAlone(t, func(_ *testing.T, c *harness.Cluster) { outage(newShop(c, prom)) })
		}
	}
	for source, setUp := range map[string]func(*badDay){
		"gossip": (*badDay).useGossip, "dns": (*badDay).useDNS, "postgres": (*badDay).usePostgres,
	} {
		for name, outage := range map[string]func(*badDay){
			"member hangs": (*badDay).memberHangs, "cut off": (*badDay).cutOff, "wrong cookie": (*badDay).wrongCookie,
			"too few members": (*badDay).tooFewMembers, "source restarts": (*badDay).sourceRestarts, "source fails": (*badDay).sourceFails,
		} {
			tests[source+" "+name] = func(t *testing.T) {
				harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
					d := &badDay{t: t, cluster: c, hosts: newHosts(t, 3), prom: prom, pager: newPager(t), list: func(...int) {}}
					setUp(d)
					d.run(outage)
				})
			}
		}
	}
	sideBySide(t, tests)
	prom.checkDashboard(t)
}

// callersTimeOut blocks a service while Erlang processes keep calling it.
func callersTimeOut(t *testing.T, c *harness.Cluster, prom *prometheus) {
	stock, shop := scrapedNode(c, prom, "stock"), c.Beam("shop")
	repaired, repair := context.WithCancel(t.Context())
	defer repair()
	require.NoError(t, node.Serve(stock, "stock", func(context.Context, int) (int, error) {
		<-repaired.Done()
		return 0, nil
	}, node.Workers(1)))
	harness.Connect(t, stock, shop)
	pager := newPager(t)
	c.Gonode("run --name pager@127.0.0.1 --strategy local-epmd --http unix:" + httpSocket(c, "pager") + pager.flag())
	prom.scrape(c, "pager")

	harness.Eval(t, shop, "20", `length([spawn(fun Call() -> catch gen_server:call({stock, 'stock@127.0.0.1'}, 1), timer:sleep(250), Call() end)
		|| _ <- lists:seq(1, 20), timer:sleep(250) =:= ok])`)
	const alert = "GonodeServiceProblem: Callers give up waiting for service stock on stock@127.0.0.1"
	prom.fires(t, alert)
	repair()
	prom.clears(t, alert)
	pager.check(t, "service stock@127.0.0.1", "waiting shop@127.0.0.1") // the callers' node has a problem of its own
}

// badDay watches the log and the events of the node on host 1, while a fault affects it or the members on hosts 2 and 3.
// Prometheus scrapes all three.
type badDay struct {
	t       *testing.T
	cluster *harness.Cluster
	hosts   *hosts
	prom    *prometheus
	pager   pager

	flags, memberFlags        string
	list                      func(hosts ...int) // tells the source which members are running
	breakSource, repairSource func()
	sourceError               string // a pattern for the error of the broken source

	nodes            map[int]*harness.Program // by host
	warned           int                      // the number of warnings that have been checked
	problems, alerts []string                 // what the outage must cause; see pages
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

func (d *badDay) run(outage func(*badDay)) {
	d.nodes = map[int]*harness.Program{}
	d.list(2, 3)
	d.start(2, d.memberFlags)
	d.start(3, d.memberFlags)
	d.start(1, d.flags+" --min-members 1"+d.pager.flag())
	d.prom.sees(d.t, fmt.Sprintf("count(gonode_node_memory_bytes{cluster=%q}) == 6", d.t.Name())) // each has queried the others

	outage(d)

	d.expect()
	d.prom.clears(d.t, d.alerts...)
	d.stop(1)
	require.Empty(d.t, warnings(d.nodes[1])[d.warned:])
	d.pager.check(d.t, d.problems...)
}

const tooFew, enough = `"cluster has too few members" members=0 min_members=1`, "cluster has enough members again"

func (d *badDay) memberHangs() {
	require.NoError(d.t, d.nodes[2].Cmd.Process.Signal(syscall.SIGSTOP))
	d.expect(d.timeout(2))
	d.pages([]string{"missing " + d.name(2)}, d.missing(2))
	d.repair(func() { require.NoError(d.t, d.nodes[2].Cmd.Process.Signal(syscall.SIGCONT)) }, d.up(2))
}

func (d *badDay) cutOff() {
	d.hosts.unplug(1)
	d.expect(d.timeout(2), d.timeout(3), tooFew)
	d.pages([]string{"missing " + d.name(2), "missing " + d.name(3), "min_members"}, d.missing(1))
	d.repair(func() { d.hosts.plug(1) }, d.up(2), d.up(3), enough)
}

func (d *badDay) wrongCookie() {
	d.stop(2)
	d.start(2, d.memberFlags+" --cookie wrong")
	d.expect("peer=" + d.name(2) + " .*cookie")
	d.pages([]string{"missing " + d.name(2)}, d.missing(2), "GonodeWrongCookie:")
	d.stop(2)
	d.repair(func() { d.start(2, d.memberFlags) }, d.up(2))
}

func (d *badDay) tooFewMembers() {
	d.stop(2)
	d.stop(3)
	d.list()
	d.expect(tooFew)
	d.pages([]string{"min_members"}, "GonodeNotReady: Not ready: host1")
	d.repair(func() { d.start(2, d.memberFlags); d.list(2) }, d.up(2), enough)
}

// sourceRestarts is too short to be reported.
func (d *badDay) sourceRestarts() {
	d.breakSource()
	time.Sleep(8 * time.Second)
	d.repairSource()
}

func (d *badDay) sourceFails() {
	d.breakSource()
	d.expect(`"discovery failed.*` + d.sourceError)
	d.pages([]string{"discovery"}, "GonodeDiscoveryFails:")
	d.repair(d.repairSource, "discovery recovered")
}

func (d *badDay) name(host int) string { return "shop@" + d.hosts.address(host) }

func (d *badDay) up(host int) string { return `msg="node up" peer=` + d.name(host) }

func (d *badDay) timeout(host int) string {
	return `"node stopped responding" .*peer=` + d.name(host) + " reason=net_tick_timeout"
}

func (d *badDay) missing(host int) string {
	return "GonodeNodeProblem: " + d.name(host) + " has a problem: missing"
}

func (d *badDay) start(host int, flags string) {
	instance := fmt.Sprint("host", host)
	d.nodes[host] = d.cluster.Shell(fmt.Sprintf("exec ip netns exec %s gonode run --name %s --epmd embedded --tick-time 12s --http unix:%s %s",
		d.hosts.name(host), d.name(host), httpSocket(d.cluster, instance), flags))
	d.prom.scrape(d.cluster, instance)
	// The order matters, because the health checks take a node that starts after them for part of a deployment.
	harness.Eventually(d.t, instance+" has started", func() bool { return strings.Contains(d.nodes[host].Stderr.String(), "node started") })
}

func (d *badDay) stop(host int) {
	d.nodes[host].Stop(syscall.SIGTERM)
	d.prom.forget(d.cluster, fmt.Sprint("host", host))
}

// pages waits for problem events and alerts. At the end, run checks that there were no others, and that all have ended.
func (d *badDay) pages(problems []string, alerts ...string) {
	d.t.Helper()
	d.problems, d.alerts = problems, alerts
	harness.Eventually(d.t, "the hook has received the problems", func() bool { return len(d.pager.events(d.t, eventjson.Problem)) >= len(problems) })
	d.prom.fires(d.t, alerts...)
}

// expect checks that the new warnings are one for each pattern. It waits longer than any warning is delayed.
func (d *badDay) expect(patterns ...string) {
	d.t.Helper()
	time.Sleep(75 * time.Second)
	harness.Eventually(d.t, "the node has warned", func() bool { return len(warnings(d.nodes[1])) >= d.warned+len(patterns) })
	got := warnings(d.nodes[1])[d.warned:]
	require.Len(d.t, got, len(patterns))
	for _, pattern := range patterns {
		require.True(d.t, slices.ContainsFunc(got, regexp.MustCompile(pattern).MatchString), "%s is not in %q", pattern, got)
	}
	d.warned += len(got)
}

// repair calls f, and waits until the node has logged the given texts.
func (d *badDay) repair(f func(), texts ...string) {
	d.t.Helper()
	before := len(d.nodes[1].Stderr.String())
	f()
	for _, text := range texts {
		harness.Eventually(d.t, "the node logs "+text, func() bool { return strings.Contains(d.nodes[1].Stderr.String()[before:], text) })
	}
}
