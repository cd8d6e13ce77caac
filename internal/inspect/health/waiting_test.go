package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOutagesAreDistinguishedFromHealthyWaiting(t *testing.T) {
	at := func(stack ...string) WaitingGroup {
		return WaitingGroup{Mailbox: Mailbox{Stack: stack}, Place: "shop:handle/1"}
	}
	pool, server := at("gen:do_call/4", "shop:handle/1"), at("prim_inet:recv0/3", "shop:handle/1")
	lock := at("timer:sleep/1", "mnesia_tm:restart/9", "shop:handle/1")
	lock.Library = true
	pool.Calls, server.Peer = []Mailbox{{Name: "pool"}}, "10.0.0.5:443"
	for _, tt := range []struct {
		name      string
		group     WaitingGroup
		counts    [3]int64
		left, new int64 // per sample: how many processes leave the group, and how many newly spawned ones join it
		want      string
	}{
		{"a throttled batch", pool, [3]int64{16, 16, 16}, 6, 6, Warn},
		{"long polls", pool, [3]int64{20, 21, 22}, 1, 1, Warn},
		{"many long polls", pool, [3]int64{400, 405, 398}, 20, 20, Warn},
		{"a queue grows although some are served", pool, [3]int64{20, 40, 60}, 6, 12, Bad},
		{"callers arrive, and none is served", pool, [3]int64{5, 7, 9}, 0, 1, Bad},
		{"many hang at a pool", pool, [3]int64{200, 200, 200}, 0, 0, Bad},
		{"a few hang at a pool, or are idle workers", pool, [3]int64{12, 12, 12}, 0, 0, Warn},
		{"a few idle workers", pool, [3]int64{8, 8, 8}, 1, 0, ""},
		{"a batch shares a pool", pool, [3]int64{100, 100, 100}, 95, 95, ""},
		{"a moment of trouble", pool, [3]int64{0, 200, 200}, 0, 12, ""},
		{"an upstream takes 30 seconds", server, [3]int64{240, 240, 240}, 12, 12, Bad},
		{"an upstream has begun to hang", server, [3]int64{5, 20, 35}, 0, 2, Bad},
		{"jobs take 5 seconds each", server, [3]int64{60, 60, 60}, 18, 18, ""},
		{"requests pile up in a library", at("httpc:handle_answer/3", "shop:handle/1"), [3]int64{20, 100, 180}, 0, 12, Bad},
		{"a server accepts no connections", at("prim_inet:connect0/4", "shop:handle/1"), [3]int64{20, 100, 180}, 0, 12, Bad},
		{"requests retry a lock", lock, [3]int64{100, 180, 260}, 100, 12, Bad},
		{"a lock is contended", lock, [3]int64{100, 110, 100}, 100, 12, ""},
		{"long jobs", at("timer:sleep/1", "shop:handle/1"), [3]int64{100, 100, 100}, 0, 0, ""},
		{"idle clients", at("prim_inet:recv0/3", "shop:handle/1"), [3]int64{900, 900, 900}, 0, 0, ""},
		{"clients connect", at("prim_inet:recv0/3", "shop:handle/1"), [3]int64{100, 200, 300}, 0, 15, Warn},
		{"subscribers connect", at("shop:handle/1", "plug:call/2"), [3]int64{100, 200, 300}, 0, 15, Warn},
	} {
		var samples [3]Sample
		for i, count := range tt.counts {
			if c := tt.group; count > 0 {
				c.Count, c.Stayed, c.New = count, count-tt.left, tt.new
				samples[i].Groups = []WaitingGroup{c}
			}
		}
		var got []string
		for _, p := range Find(Cluster{Nodes: []Node{healthyNode("a@h", sampled(samples[:]...))}}) {
			got = append(got, p.Level)
			require.Contains(t, p.Text, "processes on a are waiting in shop:handle/1", tt.name)
		}
		require.Equal(t, tt.want, strings.Join(got, " "), tt.name)
	}
}

// A group of waiting processes may stop growing only because their requests time out, so it must be reported until it
// shrinks.
func TestPileUpIsReportedUntilItShrinks(t *testing.T) {
	n := healthyNode("a@h")
	sample := func(count int64) []string {
		c := WaitingGroup{Mailbox: Mailbox{Stack: []string{"ldap:search/2"}}, Place: "shop:login/1", Library: true, Count: count, Stayed: count * 19 / 20}
		n.Samples = append(n.Samples, Sample{Groups: []WaitingGroup{c}})
		n.RememberPileUps()
		return verdicts(n)
	}
	require.Empty(t, sample(40))
	require.Empty(t, sample(120))
	require.Len(t, sample(200), 1)
	for range 100 {
		require.Len(t, sample(240), 1)
	}
	require.Empty(t, sample(40))
	require.Empty(t, sample(40), "jobs that always take long")

	n = healthyNode("a@h")
	sample(100)
	sample(110)
	require.Len(t, sample(125), 1)
	require.Empty(t, sample(100), "it is back at its usual size")
}

func TestQueuesAndErrorsAreJudgedSeparately(t *testing.T) {
	for _, callers := range []int64{20, 400} {
		s := Sample{Groups: []WaitingGroup{{Mailbox: Mailbox{Calls: []Mailbox{{Name: "pool"}}}, Count: callers, Stayed: callers - 6, New: 6}}}
		for errors, want := range map[int64]string{10: "^warn waiting: .*\nwarn errors: ", 80: "^bad errors: .*\nwarn waiting: "} {
			n := healthyNode("a@h", sampled(s, s, s))
			n.Errors = []Errors{{Count: errors, Milliseconds: 10000}}
			require.Regexp(t, want, strings.Join(verdicts(n), "\n"))
		}
	}
}

func TestCappedSampleClaimsOnlyWhatWasMeasured(t *testing.T) {
	for _, tt := range []struct {
		name    string
		callers [3]int64
		left    int64 // the sampled callers that leave during each sample
		want    string
	}{
		{"a steady queue", [3]int64{5000, 5020, 5040}, 10, Warn},
		{"a growing queue", [3]int64{1500, 1600, 1700}, 10, Bad},
		{"no caller leaves", [3]int64{1500, 1500, 1500}, 0, Bad},
	} {
		for _, kind := range []string{KindWaiting, KindMailbox} {
			var samples [3]Sample
			for i, callers := range tt.callers {
				server := []Mailbox{{Name: "orders", Messages: callers, Reductions: int64(i) * 5000}}
				samples[i].Groups = []WaitingGroup{
					{Mailbox: Mailbox{Calls: server}, Count: MaxSampled, Stayed: MaxSampled - tt.left, Unseen: callers - MaxSampled},
				}
				if kind == KindMailbox {
					samples[i].Mailboxes = server
				}
			}
			found := Find(Cluster{Nodes: []Node{healthyNode("a@h", sampled(samples[:]...))}})
			require.Len(t, found, 1, tt.name)
			require.Equal(t, tt.want+" "+kind, found[0].Level+" "+found[0].Kind, tt.name)
			require.Regexp(t, "^At least 1,000 ", found[0].Text)
			require.NotRegexp(t, "progress|wait is about", found[0].Why)
		}
	}
}

func TestBlockageEndsAfterTwoSamplesWithoutIt(t *testing.T) {
	full := Sample{Groups: []WaitingGroup{{Mailbox: Mailbox{Calls: []Mailbox{{Name: "pool"}}}, Count: 20, Stayed: 10, New: 10}}}
	require.Len(t, verdicts(healthyNode("a@h", sampled(full, Sample{}, full, full, Sample{}))), 1)
	require.Empty(t, verdicts(healthyNode("a@h", sampled(full, full, full, Sample{}, Sample{}))))
}
