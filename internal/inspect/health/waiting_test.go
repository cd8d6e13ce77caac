package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestCrowds tells outages from healthy processes that also wait in one place.
func TestCrowds(t *testing.T) {
	at := func(stack ...string) Crowd { return Crowd{Mailbox: Mailbox{Stack: stack}, Place: "shop:handle/1"} }
	pool, server := at("gen:do_call/4", "shop:handle/1"), at("prim_inet:recv0/3", "shop:handle/1")
	lock := at("timer:sleep/1", "mnesia_tm:restart/9", "shop:handle/1")
	lock.Library = true
	pool.Calls, server.Peer = []Mailbox{{Name: "pool"}}, "10.0.0.5:443"
	for _, tt := range []struct {
		name      string
		crowd     Crowd
		counts    [3]int64
		left, new int64 // in each sample
		want      string
	}{
		{"callers time out at a pool", pool, [3]int64{40, 41, 40}, 12, 12, Bad},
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
			if c := tt.crowd; count > 0 {
				c.Count, c.Stayed, c.New = count, count-tt.left, tt.new
				samples[i].Crowds = []Crowd{c}
			}
		}
		var got []string
		for _, p := range Find(Cluster{Nodes: []Node{well("a@h", sampled(samples[:]...))}}) {
			got = append(got, p.Level)
			require.Contains(t, p.Text, "processes on a are waiting in shop:handle/1", tt.name)
		}
		require.Equal(t, tt.want, strings.Join(got, " "), tt.name)
	}
}

// TestPileUpLasts keeps reporting a crowd that has stopped growing because its requests time out, until most have left.
func TestPileUpLasts(t *testing.T) {
	n := well("a@h")
	sample := func(count int64) []string {
		c := Crowd{Mailbox: Mailbox{Stack: []string{"ldap:search/2"}}, Place: "shop:login/1", Library: true, Count: count, Stayed: count * 19 / 20}
		n.Samples = append(n.Samples, Sample{Crowds: []Crowd{c}})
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

	n = well("a@h")
	sample(100)
	sample(110)
	require.Len(t, sample(125), 1)
	require.Empty(t, sample(100), "it is back at its usual size")
}

// TestErrorRates reports a steady stream of errors, unless it is usual for the node.
func TestErrorRates(t *testing.T) {
	type phase struct {
		length time.Duration
		count  int64 // in 10 seconds
	}
	for name, tt := range map[string]struct {
		phases []phase
		want   string
	}{
		"none":                     {[]phase{{time.Hour, 0}}, ""},
		"a burst":                  {[]phase{{time.Hour, 0}, {20 * time.Second, 100}}, ""},
		"now and then":             {[]phase{{time.Hour, 0}, {time.Minute, 1}}, ""},
		"a trickle":                {[]phase{{time.Hour, 0}, {time.Minute, 4}}, Warn},
		"an outage":                {[]phase{{time.Hour, 0}, {30 * time.Second, 80}}, Bad},
		"an outage from the start": {[]phase{{time.Minute, 80}}, Bad},
		"a long outage":            {[]phase{{time.Minute, 0}, {24 * time.Hour, 20}}, Bad},
		"it has ended":             {[]phase{{time.Minute, 80}, {10 * time.Second, 0}}, ""},
		"a noisy node":             {[]phase{{time.Hour, 15}}, Warn},
		"it has an outage":         {[]phase{{time.Hour, 15}, {time.Minute, 100}}, Bad},
	} {
		n, at := well("a@h"), now
		for _, p := range tt.phases {
			for end := at.Add(p.length); at.Before(end); at = at.Add(10 * time.Second) {
				examples := []Crash{{Place: "other:f/0"}, {Reason: "Elixir.KeyError", Place: "Elixir.Shop.Web:show/2"}, {Place: "Elixir.Shop.Web:show/2"}}
				n.Errors = append(recent(n.Errors, min(len(n.Errors), 12)), Errors{at, p.count, 10000, examples})
				n.LearnErrorRate()
			}
		}
		var got []string
		for _, p := range Find(Cluster{Nodes: []Node{n}}) {
			got = append(got, p.Level)
			require.Regexp(t, `errors a minute, mostly in Shop.Web:show/2$`, p.Text, name)
		}
		require.Equal(t, tt.want, strings.Join(got, " "), name)
	}
}

// TestErrorPlace names a place only as strongly as the examples support it.
func TestErrorPlace(t *testing.T) {
	for placed, want := range map[int]string{0: "a minute", 1: "a minute", 2: "often in App:start/2", 6: "mostly in App:start/2"} {
		n := well("a@h")
		examples := slices.Repeat([]Crash{{Reason: "timeout"}}, 10)
		for i := range placed {
			examples[9-i] = Crash{Place: "Elixir.App:start/2"}
		}
		for range Confirmations {
			n.Errors = append(n.Errors, Errors{now, 80, 10000, examples})
			n.LearnErrorRate()
		}
		problems := Find(Cluster{Nodes: []Node{n}})
		require.Len(t, problems, 1)
		require.Regexp(t, want+"$", problems[0].Text)
		require.Equal(t, placed < 2, strings.Contains(problems[0].Why, "A typical reason is timeout."))
	}
}

// TestCrowdsFade tolerates a sample without the crowd, and ends the problem after two.
func TestCrowdsFade(t *testing.T) {
	full := Sample{Crowds: []Crowd{{Mailbox: Mailbox{Calls: []Mailbox{{Name: "pool"}}}, Count: 20, Stayed: 10, New: 10}}}
	require.Len(t, verdicts(well("a@h", sampled(full, Sample{}, full, full, Sample{}))), 1)
	require.Empty(t, verdicts(well("a@h", sampled(full, full, full, Sample{}, Sample{}))))
}
