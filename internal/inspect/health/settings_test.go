package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func withSettings(change func(*Settings)) func(*Node) {
	return func(n *Node) { change(&n.Scan.Settings) }
}

func isStopped(names ...string) func(*Node) { return func(n *Node) { n.Scan.Stopped = names } }

func isYoung(n *Node) {
	for i := range n.Pulses {
		n.Pulses[i].Started = now.Add(-20 * time.Second)
	}
}

func TestStoppedApplicationsAreReported(t *testing.T) {
	requireProblems(t, []clusterCase{
		{"one of three was stopped", []Node{
			healthyNode("web1@h", runs("shop", "1"), runs("ecto", "1")), healthyNode("web2@h", isStopped("ecto", "shop")),
			healthyNode("web3@h", runs("shop", "1"), runs("ecto", "1")),
		}, []string{"bad: Application shop isn't running on web2, although it runs on similar nodes"}},
		{"it has just started", []Node{healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", isStopped("shop"), isYoung)},
			[]string{"warn: Application shop isn't running on web2, although it runs on similar nodes"}},
		{"RabbitMQ and its plugins", []Node{
			healthyNode("rabbit@a", runs("rabbitmq_mqtt", "4"), runs("rabbit", "4")), healthyNode("rabbit@b", isStopped("rabbit", "rabbitmq_mqtt")),
		}, []string{"bad: Application rabbit isn't running on b, although it runs on similar nodes"}},
		{"only a few run it", []Node{healthyNode("web1@h", runs("cron", "1")), healthyNode("web2@h", isStopped("cron")), healthyNode("web3@h", isStopped("cron"))}, nil},
		{"it has another role", []Node{healthyNode("web1@h", runs("shop", "1")), healthyNode("jobs1@h", isStopped("shop"))}, nil},
		{"it isn't installed", []Node{healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h")}, nil},
		{"it starts", []Node{healthyNode("web1@h", runs("shop", "1")), healthyNode("web2@h", isStopped("ecto"), isYoung, func(n *Node) {
			n.Scan.Starting = []string{"shop"}
		})}, nil},
		{"it takes long to start", []Node{healthyNode("web1@h", func(n *Node) { n.Scan.Starting = []string{"rabbit"} })},
			[]string{"bad: web1 is still starting rabbit"}},
		{"maintenance", []Node{healthyNode("rabbit@a", func(n *Node) { n.Scan.Drained = true })},
			[]string{"warn: RabbitMQ on rabbit is in maintenance mode"}},
	})
}

func TestDifferentSettingsAreReported(t *testing.T) {
	strict := withSettings(func(s *Settings) { s.Strict = true })
	ticks := func(n int64) func(*Node) { return withSettings(func(s *Settings) { s.TickTime = n }) }
	requireProblems(t, []clusterCase{
		{"the same settings", []Node{healthyNode("a@h", strict, ticks(60)), healthyNode("b@h", strict, ticks(60)), {Name: "c@h"}}, nil},
		{"different tick times", []Node{healthyNode("a@h", ticks(60)), healthyNode("b@h", ticks(30)), healthyNode("c@h", ticks(60))},
			[]string{"bad: net_ticktime differs: 30s on b, 60s on a and c"}},
		{"different handling of partitions", []Node{healthyNode("a@h", strict), healthyNode("b@h"), healthyNode("c@h")},
			[]string{"warn: prevent_overlapping_partitions is on for a and off for b and c"}},
	})
}

func TestErlangTimeSkewIsReported(t *testing.T) {
	requireProblems(t, []clusterCase{
		{"a suspended machine", []Node{healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Own = -3 * time.Minute }))},
			[]string{"warn: Erlang system time on a is 3 minutes behind the OS clock"}},
		{"a clock that was set a little", []Node{healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Own = 3 * time.Second }))}, nil},
	})
}

func TestRenamedDatabaseNodeIsReported(t *testing.T) {
	requireProblems(t, []clusterCase{
		{"a new name", []Node{healthyNode("a@h", shares("a@h", "a@h b@h")), healthyNode("c@h", shares("", "a@h b@h"))},
			[]string{"bad: c has the data of b@h, but can't use it"}},
	})
}

type clusterCase struct {
	name  string
	nodes []Node
	want  []string // the level and text of each problem
}

func requireProblems(t *testing.T, cases []clusterCase) {
	t.Helper()
	for _, tt := range cases {
		var got []string
		for _, p := range Find(Cluster{Nodes: tt.nodes}) {
			got = append(got, p.Level+": "+p.Text)
			require.NotEmpty(t, p.Why+p.Fix+p.Note, p.Text)
		}
		require.Equal(t, tt.want, got, tt.name)
	}
}

func TestSummaryClaimsOnlyWhatWasChecked(t *testing.T) {
	require.Equal(t, "No node has responded yet.", checked(Cluster{}))
	young := Cluster{Nodes: []Node{healthyNode("a@h", isYoung), healthyNode("b@h", isYoung)}}
	for i := range young.Nodes {
		young.Nodes[i].Pulses[2].Started = now
	}
	require.Regexp(t, "^Both nodes are responding. Checked: ", checked(young), "they may still connect")
	c := Cluster{Nodes: []Node{healthyNode("a@h", shares("a@h", "a@h")), {Name: "b@h", Hidden: true}}, Gone: []Gone{{Node: "c@h", Ending: Stopped}}}
	require.Regexp(t, "^The node is responding. .* Mnesia, .* 1 hidden node wasn't checked. c@h shut down and ", checked(c))
}
