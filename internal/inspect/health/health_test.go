package health

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// recorded loads query results that were captured from real nodes. To update the files, run the tests in integration/inspect
// with the -record flag.
func recorded(t *testing.T, file string) Cluster {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var c Cluster
	require.NoError(t, json.Unmarshal(text, &c))
	return c
}

func texts(problems []Problem) []string {
	list := []string{}
	for _, p := range problems {
		list = append(list, p.Text)
	}
	return list
}

// shown returns the problems as the dashboard shows them.
func shown(c Cluster) []string { return texts(Merge(c, Find(c))) }

// verdicts returns the level, the kind and the text of each problem of a node.
func verdicts(n Node) (all []string) {
	for _, p := range Find(Cluster{Nodes: []Node{n}}) {
		all = append(all, p.Level+" "+p.Kind+": "+p.Text)
	}
	return all
}

func checked(c Cluster) string {
	text := ExtentOf(c).Checked
	return text
}

// sampled returns an option that adds samples to a node, 10 seconds apart.
func sampled(samples ...Sample) func(*Node) {
	return func(n *Node) {
		for i, s := range samples {
			s.At = now.Add(time.Duration(i) * 10 * time.Second)
			n.Samples = append(n.Samples, s)
		}
	}
}

func TestFindsAllProblemsInRecordedUnhealthyCluster(t *testing.T) {
	c := recorded(t, "testdata/sick.json")
	for _, n := range c.Nodes { // versions may differ while the nodes are new
		for i := range n.Pulses {
			n.Pulses[i].Started = n.Pulses[i].Started.Add(-deployTime)
		}
	}
	found := Find(c)
	require.Equal(t, []string{
		"stuck1 is connected, but doesn't answer",
		"db3@127.0.0.1 is missing",
		"full1 is using 27,894 of its 30,000 atoms",
		"full1 is using 906 of its 1,024 processes",
		"full1 is using 859 of its 1,024 ports",
		"Mnesia is split: db1 and db2 have separate copies of the data",
		"RabbitMQ on web1 is blocking all publishers: it is low on memory",
		"Application shop on web1 has stopped after an error",
		"Shop.Orders on web1 has 20,000 messages in its mailbox",
		"db1 can't send to stuck1 fast enough: 9 processes are blocked",
		"busy1 and full1 aren't connected",
		"ETS memory on web1 is growing by 29 MB a second; the largest table is sessions, owned by Shop.Sessions",
		"The disk at /data on db1 is almost full",
		"The host of db2 is low on memory",
		"busy1 is overloaded: 9 processes are waiting for 1 scheduler",
		"db1 runs mail 1.1.0, but db2 runs 1.2.0",
	}, texts(found))
	for _, p := range found {
		require.NotEmpty(t, p.Why, p.Text)
		require.NotEmpty(t, p.Fix, p.Text)
		require.NotEmpty(t, p.Note, p.Text)
	}
}

func TestRulesReportOnlyDeclaredKinds(t *testing.T) {
	v := newView(recorded(t, "testdata/sick.json"))
	for _, r := range rules() {
		for _, p := range r.find(v) {
			require.Contains(t, r.kinds, p.Kind)
		}
	}
}

func TestRecordedHealthyNodesHaveNoProblems(t *testing.T) {
	files, err := filepath.Glob("testdata/healthy-*.json")
	require.NoError(t, err)
	for _, file := range files {
		c := recorded(t, file)
		require.Empty(t, texts(Find(c)), file)
		require.Regexp(t, "^(All|Both|The node is responding)", checked(c), file)
	}
}

func TestSummaryClaimsFullMeshOnlyIfAllNodesAreConnected(t *testing.T) {
	apart := Cluster{Nodes: []Node{healthyNode("a@h"), healthyNode("b@h")}}
	apart.Gaps = GapsAmong(apart.Nodes)
	require.Regexp(t, "^Both nodes are responding. Checked: limits, ", checked(apart))

	together := Cluster{Nodes: []Node{
		healthyNode("a@h", func(n *Node) { n.Sees = []string{"b@h"} }),
		healthyNode("b@h", func(n *Node) { n.Sees = []string{"a@h"} }),
	}}
	together.Gaps = GapsAmong(together.Nodes)
	require.Regexp(t, "^Both nodes are responding and connected to each other. Checked: limits, ", checked(together))
}

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// healthyNode creates a node on which all queries have succeeded, and then applies the given changes to it.
func healthyNode(name string, change ...func(*Node)) Node {
	n := Node{Name: name, Scan: &Scan{Release: "27", Free: 8e9}}
	n.Record(Outcome{}, append(ScanQueries(), QueryPulse, QueryMemory, QueryProcesses, QueryErrors)...)
	for i := range 3 {
		n.Pulses = append(n.Pulses, Pulse{
			At:         now.Add(time.Duration(i) * time.Second),
			Started:    now.Add(-time.Hour),
			Atoms:      Usage{20000, 1 << 20},
			Processes:  Usage{100, 1 << 18},
			Ports:      Usage{10, 1 << 16},
			Schedulers: 2,
			Tables:     1e6,
		})
	}
	for _, f := range change {
		f(&n)
	}
	return n
}

// eachPulse returns an option that applies f to every pulse of a node.
func eachPulse(f func(i int, p *Pulse)) func(*Node) {
	return func(n *Node) {
		for i := range n.Pulses {
			f(i, &n.Pulses[i])
		}
	}
}

func runs(application, version string) func(*Node) {
	return func(n *Node) {
		n.Scan.Applications = append(n.Scan.Applications, Application{application, version, true})
	}
}

func shares(running, known string) func(*Node) {
	return func(n *Node) {
		n.Scan.Database = &Database{Running: strings.Fields(running), Known: strings.Fields(known)}
	}
}

func TestRulesReportExpectedProblems(t *testing.T) {
	for _, tt := range []struct {
		name  string
		nodes []Node
		want  []string
	}{
		{"healthy nodes", []Node{healthyNode("a@h"), healthyNode("b@h")}, nil},
		{"a node that hasn't responded yet", []Node{{Name: "a@h"}}, nil},
		{"one missed pulse", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Silent = i == 2 }))}, nil},
		{"two missed pulses", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Silent = i > 0 }))},
			[]string{"a is connected, but doesn't answer"}},
		{"two refused pulses", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Silent, p.AtLimit = i > 0, i > 0 }))},
			[]string{"a can't start any more processes"}},
		{"many nodes have the same problem", []Node{
			healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Silent = true })), healthyNode("b@h", eachPulse(func(i int, p *Pulse) { p.Silent = true })),
			healthyNode("c@h", eachPulse(func(i int, p *Pulse) { p.Silent = true })),
		}, []string{"a, b and c are connected, but don't answer"}},
		{"at the limit", []Node{healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Atoms = Usage{80, 100} }))}, nil},
		{"over the limit", []Node{healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Atoms = Usage{81, 100} }))},
			[]string{"a is using 81 of its 100 atoms"}},
		{"a container is full", []Node{healthyNode("a@h", func(n *Node) { n.Scan.Container = Usage{950e6, 1e9} })},
			[]string{"a is using 950 MB of its container's 1.0 GB memory limit"}},
		{"busy for a moment", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Waiting = int64(i * 9) }))}, nil},
		{"busy all the time", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Waiting = int64(4 + i) }))},
			[]string{"a is overloaded: 4 processes are waiting for 2 schedulers"}},
		{"tables that were filled once", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Tables = int64(min(i, 1)) * 1e9 }))}, nil},
		{"tables that grow slowly", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Tables = int64(i) * 2e6 }))}, nil},
		{"tables that grow fast", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Tables = int64(i) * 20e6 }))},
			[]string{"ETS memory on a is growing by 20 MB a second"}},
		{"binaries that have grown for a moment", []Node{healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Binaries = int64(i) * 20e6 }))}, nil},
		{"two clocks", []Node{healthyNode("a@h"), healthyNode("b@h", eachPulse(func(_ int, p *Pulse) { p.Clock = 7 * time.Second }))},
			[]string{"The clocks of a and b differ by 7 s"}},
		{"three clocks", []Node{healthyNode("a@h"), healthyNode("b@h", eachPulse(func(_ int, p *Pulse) { p.Clock = -7 * time.Second })), healthyNode("c@h")},
			[]string{"The clock of b is 7 s behind"}},
		{"our own clock is wrong", []Node{
			healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Clock = time.Hour })), healthyNode("b@h", eachPulse(func(_ int, p *Pulse) { p.Clock = time.Hour })),
		}, nil},
		{"a deployment", []Node{
			healthyNode("web1@h", runs("shop", "1"), runs("ecto", "3")), healthyNode("web2@h", runs("shop", "2"), runs("ecto", "4")),
			healthyNode("web3@h", runs("shop", "2"), runs("ecto", "4")), healthyNode("jobs1@h", runs("shop", "3")),
		}, []string{"web1 runs shop 1, but 2 other nodes run 2"}},
		{"an upgrade of Erlang", []Node{healthyNode("web1@h"), healthyNode("web2@h", func(n *Node) { n.Scan.Release = "28" })},
			[]string{"web1 runs Erlang/OTP 27, but web2 runs 28"}},
		{"a database", []Node{healthyNode("a@h", shares("a@h b@h", "a@h b@h")), healthyNode("b@h", shares("b@h a@h", "a@h b@h"))}, nil},
		{"two databases", []Node{healthyNode("a@h", shares("a@h", "a@h")), healthyNode("b@h", shares("b@h", "b@h"))}, nil},
		{"a split database", []Node{
			healthyNode("a@h", shares("a@h b@h", "a@h b@h c@h"), runs("rabbit", "4")), healthyNode("b@h", shares("b@h a@h", "a@h b@h c@h")),
			healthyNode("c@h", shares("c@h", "a@h b@h c@h"), runs("rabbit", "4")),
		}, []string{"RabbitMQ is split: c and the 2 other nodes have separate copies of the data"}},
		{"a database lacks a node", []Node{healthyNode("a@h", shares("a@h", "a@h b@far"))}, []string{"b@far is missing"}},
		{"a node isn't connected", []Node{{Name: "a@far", Missing: "connection refused"}}, []string{"a@far is missing"}},
		{"a mailbox", []Node{healthyNode("a@h", sampled(Sample{Mailboxes: []Mailbox{{Messages: 10000, Name: "x"}, {Messages: 9999}}}))},
			[]string{"x on a has 10,000 messages in its mailbox"}},
	} {
		want := tt.want
		if want == nil {
			want = []string{}
		}
		require.Equal(t, want, shown(Cluster{Nodes: tt.nodes}), tt.name)
	}
}

func TestDisconnectionMessageListsSmallerSideFirst(t *testing.T) {
	c := Cluster{Nodes: []Node{healthyNode("a@h"), healthyNode("b@h"), healthyNode("c@h"), healthyNode("d@h")}}
	for want, gap := range map[string]Gap{
		"a and b aren't connected":            {[]string{"a@h"}, []string{"b@h"}},
		"a isn't connected to b, c and d":     {[]string{"b@h", "c@h", "d@h"}, []string{"a@h"}},
		"a and b aren't connected to c and d": {[]string{"a@h", "b@h"}, []string{"c@h", "d@h"}},
	} {
		c.Gaps = []Gap{gap}
		require.Equal(t, []string{want}, texts(Find(c)))
	}
}

func TestOverloadReportExplainsWhyCPUTimeIsShort(t *testing.T) {
	for _, tt := range []struct {
		used time.Duration // CPU time per second
		cpus float64
		want string
	}{
		{1900 * time.Millisecond, 0, "It has more work than its CPUs can handle"},
		{1900 * time.Millisecond, 4, "It has more work than its CPUs can handle"},
		{480 * time.Millisecond, 0.5, "Its container is limited to 0.5 CPUs"},
		{400 * time.Millisecond, 0, "It gets only 20% of the CPU time"},
	} {
		node := healthyNode("a@h", eachPulse(func(i int, p *Pulse) {
			p.Waiting = 100
			p.CPU = time.Hour + time.Duration(i)*tt.used
		}), func(n *Node) { n.Scan.CPUs = tt.cpus })
		require.Contains(t, Find(Cluster{Nodes: []Node{node}})[0].Why, tt.want)
	}
}

func TestOverloadReportMentionsBusyDirtySchedulers(t *testing.T) {
	node := healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Waiting, p.DirtyTasks, p.CPU = 20, 22, time.Hour }))
	require.Contains(t, Find(Cluster{Nodes: []Node{node}})[0].Why, "waiting for a dirty CPU scheduler")
}

func TestCommandsWithUnsafeNamesAreOmitted(t *testing.T) {
	busy := func(i int, p *Pulse) { p.Waiting = 100 }
	require.Equal(t, []string{"gonode top a@h"}, Find(Cluster{Nodes: []Node{healthyNode("a@h", eachPulse(busy))}})[0].Run)
	require.Empty(t, Find(Cluster{Nodes: []Node{healthyNode("$(x)@h", eachPulse(busy))}})[0].Run)

	stopped := func(name string) []string {
		node := healthyNode("a@h", func(n *Node) { n.Scan.Applications = []Application{{Name: name}} })
		return Find(Cluster{Nodes: []Node{node}})[0].Run
	}
	require.Equal(t, []string{`gonode call a@h application start "['shop']"`}, stopped("shop"))
	require.Empty(t, stopped("shop'"))
}

func TestNodeNamesAreShortenedButStayUnique(t *testing.T) {
	for _, tt := range []struct{ full, short string }{
		{"web1@10.0.0.1 web2@10.0.0.2", "web1 web2"},
		{"shop@10.0.0.1 shop@10.0.0.2", "10.0.0.1 10.0.0.2"},
		{"rabbit@r-0.r.prod.svc rabbit@r-1.r.prod.svc", "r-0 r-1"},
		{"shop@a.eu shop@a.us", "a.eu a.us"},
		{"a@h1 b@h1 a@h2", "a@h1 b a@h2"},
		{"a@::1", "a"},
	} {
		full := strings.Fields(tt.full)
		short := Names(full)
		for i, want := range strings.Fields(tt.short) {
			require.Equal(t, want, short[full[i]])
		}
	}
}

func TestRoleRemovesInstanceSuffixes(t *testing.T) {
	for name, want := range map[string]string{"web12@h": "web", "rabbit@r-0": "rabbit", "eu-web-3@h": "eu-web", "7@h": "7",
		"shop-7d9f8b6c5d-4xk2p@10.0.0.1": "shop", "shop-01HQ3Z8VJ5N7K2M4P6R8T0W1X3@fdaa::2": "shop", "shop-148e21ea7d46e8@h": "shop",
		"shop-3f2a9c1@h": "shop", "shop-deadbeef@h": "shop-deadbeef", "shop-https@h": "shop-https"} {
		require.Equal(t, want, Role(name))
	}
}

func TestNumbersHaveThousandsSeparators(t *testing.T) {
	require.Equal(t, "0 999 1,000 27,512 1,234,567 -1,000",
		strings.Join([]string{count(0), count(999), count(1000), count(27512), count(1234567), count(-1000)}, " "))
}

func TestLongListsAreAbbreviated(t *testing.T) {
	require.Equal(t, "a, b, c and d", list([]string{"a", "b", "c", "d"}))
	require.Equal(t, "a, b and 3 others", list([]string{"a", "b", "c", "d", "e"}))
}

func TestMergeCombinesProblemsOfManyNodes(t *testing.T) {
	var c Cluster
	for i := range 1000 {
		c.Nodes = append(c.Nodes, healthyNode(fmt.Sprintf("web%d@10.0.%d.%d", i, i/250, i%250), eachPulse(func(_ int, p *Pulse) {
			p.Atoms = Usage{99, 100}
			p.Waiting = 100
		})))
	}
	require.Equal(t, []string{
		"web0, web1 and 998 others are running out of atoms", "web0, web1 and 998 others are overloaded",
	}, shown(c))
	require.Len(t, Find(c), 2000, "only the dashboard merges them")
}

// TestNamesOfProblemKindsDoNotChange lists the problem kinds that users' alerts and hooks may depend on.
func TestNamesOfProblemKindsDoNotChange(t *testing.T) {
	require.ElementsMatch(t, strings.Fields(`split stranger separate majority masters silent alarm report missing memory atoms processes
		ports files stopped mailbox queue service link gap overload tables versions clock net_ticktime
		prevent_overlapping_partitions certificate discovery no_strategy disk growth restarts waiting errors crashes unchecked
		min_members global`), Kinds())
}

func TestUsageRisingTowardLimitIsReported(t *testing.T) {
	atoms := func(used, perSecond int64) Node {
		return healthyNode("a@h", eachPulse(func(i int, p *Pulse) { p.Atoms = Usage{used + int64(i-2)*perSecond, 1000000} }))
	}
	require.Equal(t, []string{"bad atoms: a is using 610,000 of its 1,000,000 atoms"}, verdicts(atoms(610000, 8000)))
	require.Equal(t, []string{"warn atoms: a is using 610,000 of its 1,000,000 atoms"}, verdicts(atoms(610000, 500)))
	require.Empty(t, verdicts(atoms(610000, 0)))
	require.Empty(t, verdicts(atoms(30000, 8000)), "it is loading its modules")
}

func TestLargestConsumerIsNamedWhenUsageNearsLimit(t *testing.T) {
	leaks := healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Processes, p.Ports = Usage{6500, 8000}, Usage{1800, 2048} }))
	require.True(t, leaks.RunsOut())
	leaks.Inside = &Inside{CommonPlace: Tally{"Elixir.Shop.Mail:await/1", 6400}, PortOwner: Tally{"Elixir.Shop.Feed", 1700}}
	found := Find(Cluster{Nodes: []Node{leaks}})
	require.Contains(t, found[0].Why, "6,400 of the processes are in Shop.Mail:await/1.")
	require.Contains(t, found[1].Why, "Shop.Feed owns 1,700 ports.")
}

func TestIncompleteQueriesAreNotListedAsChecked(t *testing.T) {
	with := func(o Outcome, q Query) Cluster {
		return Cluster{Nodes: []Node{healthyNode("a@h"), healthyNode("b@h", func(n *Node) { n.Record(o, q) })}}
	}
	for _, r := range rules() {
		for _, q := range r.needs {
			c := with(Outcome{Failed, "it timed out"}, q)
			if !r.covers(&c.Nodes[1]) {
				continue
			}
			extent := ExtentOf(c)
			yes, no := extent.Checked, extent.NotChecked
			require.NotRegexp(t, "Checked:.* "+r.area+"(,| and|\\.)", yes)
			require.Contains(t, no, r.area+" on b (it timed out)")
			require.Equal(t, KindUnchecked, Find(c)[0].Kind)
		}
	}

	old := with(Outcome{Skipped, "that needs OTP 27"}, QueryErrors)
	no := ExtentOf(old).NotChecked
	require.Equal(t, "Not checked: logged errors on b (that needs OTP 27).", no)
	require.Empty(t, Find(old), "a skipped query is not a problem")

	delete(old.Nodes[1].Outcomes, QueryProcesses)
	require.NotContains(t, checked(old), "Checked:")
}

func TestControlCharactersAreEscaped(t *testing.T) {
	n := healthyNode("a@h", func(n *Node) {
		n.Scan.Reports = []Report{{From: "EMQX", Name: "größe\r", About: "\x1b[31mfailed\nok\u202e"}}
	})
	p := Find(Cluster{Nodes: []Node{n}})[0]
	require.Equal(t, `EMQX on a has raised the alarm größe\r`, p.Text)
	require.Equal(t, `Description: \x1b[31mfailed\nok\u202e`, p.Why)
}

func TestSourceNameUsesElixirSyntax(t *testing.T) {
	require.Equal(t, "Shop.Orders.init/1 lists:seq/2", SourceName("'Elixir.Shop.Orders':init/1")+" "+SourceName("lists:seq/2"))
}

// BenchmarkFind uses clusters in which each node has its own database. The time should grow linearly with the node count.
func BenchmarkFind(b *testing.B) {
	for _, size := range []int{300, 3000} {
		var c Cluster
		for i := range size {
			name := fmt.Sprintf("web%d@h", i)
			c.Nodes = append(c.Nodes, healthyNode(name, runs("shop", "1"), runs("ecto", "3"), shares(name, name)))
		}
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for b.Loop() {
				Merge(c, Find(c))
			}
		})
	}
}

// failingCluster returns Erlang nodes that all log errors, and as many Go nodes.
func failingCluster(size int) (c Cluster) {
	for i := range size {
		erlang := healthyNode(fmt.Sprintf("web%d@h", i), func(n *Node) { n.Errors = []Errors{{Count: 80, Milliseconds: 10000}} })
		c.Nodes = append(c.Nodes, erlang, healthyNode(fmt.Sprintf("api%d@h", i), func(n *Node) { n.Foreign = true }))
	}
	return c
}

// BenchmarkFindWithErrors looks for the cause of each node's errors. The time should grow linearly with the node count.
func BenchmarkFindWithErrors(b *testing.B) {
	for _, size := range []int{40, 400} {
		c := failingCluster(size)
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Find(c)
			}
		})
	}
}

func TestAllocationsGrowLinearlyWhenAllNodesLogErrors(t *testing.T) {
	allocations := func(size int) float64 {
		c := failingCluster(size)
		return testing.AllocsPerRun(1, func() { Find(c) })
	}
	require.Less(t, allocations(200), 15*allocations(20))
}

// aged returns an option that sets the uptime of a node.
func aged(d time.Duration) func(*Node) {
	return eachPulse(func(_ int, p *Pulse) { p.Started = now.Add(-d) })
}

func scannedAgo(d time.Duration) func(*Node) { return func(n *Node) { n.Scan.At = now.Add(-d) } }

func TestDeploymentsAreNotProblems(t *testing.T) {
	loaded := func(n *Node) { n.Scan.Stopped = []string{"shop"} }
	sees := func(n *Node) { n.Sees = []string{"b@h", "c@h"} }
	const all = "a@h b@h c@h"
	for name, c := range map[string]struct {
		Cluster
		want string // the kinds of the problems
	}{
		"a rolling update": {Cluster{Nodes: []Node{
			healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", runs("shop", "2"), aged(9*time.Minute)),
		}}, ""},
		"an update that has stopped halfway": {Cluster{Nodes: []Node{
			healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", runs("shop", "2"), aged(10*time.Minute)),
			healthyNode("web3@h", runs("shop", "2"), aged(time.Second)),
		}}, "versions"},
		"a scan while a node boots": {Cluster{Nodes: []Node{
			healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", loaded, aged(15*time.Second), scannedAgo(10*time.Second)),
		}}, ""},
		"a scan after it should have booted": {Cluster{Nodes: []Node{
			healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", loaded, aged(15*time.Second), scannedAgo(0)),
		}}, "stopped"},
		"a scan of Mnesia while another node was down": {Cluster{Nodes: []Node{
			healthyNode("a@h", shares("a@h", "a@h b@h"), scannedAgo(time.Minute)),
			healthyNode("b@h", shares("b@h", "a@h b@h"), aged(time.Second), scannedAgo(0)),
		}}, ""},
		"a scan of Mnesia after that node is back": {Cluster{Nodes: []Node{
			healthyNode("a@h", shares("a@h", "a@h b@h"), scannedAgo(0)),
			healthyNode("b@h", shares("b@h", "a@h b@h"), aged(time.Second), scannedAgo(0)),
		}}, "split"},
		"we have only reached one member so far": {Cluster{Nodes: []Node{healthyNode("a@h", runs("rabbit", "4"), shares(all, all), sees)}}, ""},
		"that member doesn't see the others":     {Cluster{Nodes: []Node{healthyNode("a@h", runs("rabbit", "4"), shares(all, all))}}, "missing missing majority"},
		"a node can't connect to one that stops": {Cluster{
			Nodes: []Node{healthyNode("a@h"), healthyNode("b@h", func(n *Node) { n.Ending = Stopped })}, Apart: []Pair{{Node: "a@h", Peer: "b@h"}},
		}, ""},
	} {
		var kinds []string
		for _, p := range Find(c.Cluster) {
			kinds = append(kinds, p.Kind)
		}
		require.Equal(t, c.want, strings.Join(kinds, " "), name)
	}
}
