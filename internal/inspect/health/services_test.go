package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/format/contract"
)

func TestStuckAndSlowServicesAreReported(t *testing.T) {
	for _, tt := range []struct {
		name     string
		waiting  int64
		finished int64 // per second
		canceled int64 // the part of finished whose callers have given up
		want     string
	}{
		{name: "it hangs", waiting: 499, finished: 0, canceled: 0,
			want: "The service is stuck: 1 call is running, and none has finished recently. Its slowest function is sum, for which callers wait 2s on average."},
		{name: "too slow", waiting: 499, finished: 50, canceled: 0,
			want: "Calls arrive faster than the service can handle them, so callers may time out while they wait. Its slowest function is sum, for which callers wait 2s on average."},
		{name: "busy", waiting: 499, finished: 500, canceled: 0, want: ""},
		{name: "it hangs, and callers retry", waiting: 499, finished: 500, canceled: 500,
			want: "The service is stuck: 1 call is running, and none has finished recently. Its slowest function is sum, for which callers wait 2s on average."},
		{name: "a few wait", waiting: 9, finished: 0, canceled: 0, want: ""},
	} {
		n := healthyNode("prices@h", eachPulse(func(i int, p *Pulse) {
			p.Services = []contract.Calls{{
				Name: "prices", Running: 1, Waiting: tt.waiting - int64(2-i)*pileUp, Finished: int64(i) * tt.finished, Canceled: int64(i) * tt.canceled,
				Slowest: "sum", Mean: 2000,
			}}
		}))
		n.Foreign = true
		found := Find(Cluster{Nodes: []Node{n}})
		if tt.want == "" {
			require.Empty(t, found, tt.name)
			continue
		}
		require.Len(t, found, 1, tt.name)
		require.Equal(t, "Service prices on prices has 499 calls waiting", found[0].Text, tt.name)
		require.Equal(t, tt.want, found[0].Why)
		n.Pulses = append(n.Pulses, Pulse{At: now, Silent: true})
		require.Equal(t, found, Find(Cluster{Nodes: []Node{n}}), "a missed pulse doesn't solve the problem")
	}
	once := healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Services = []contract.Calls{{Name: "x", Waiting: 99}} }))
	once.Pulses = once.Pulses[:1]
	require.Empty(t, Find(Cluster{Nodes: []Node{once}}), "it may be finishing them")
}

func TestServiceProblemsAreMergedOnlyAcrossNodes(t *testing.T) {
	stuck := func(name string) Node {
		return healthyNode(name, eachPulse(func(i int, p *Pulse) {
			for _, service := range []string{"orders", "prices", "stock"} {
				p.Services = append(p.Services, contract.Calls{Name: service, Waiting: 99 + int64(i)})
			}
		}))
	}
	var services []string
	for _, p := range Find(Cluster{Nodes: []Node{stuck("a@h")}}) {
		services = append(services, p.Service)
	}
	require.Equal(t, []string{"orders", "prices", "stock"}, services)

	c := Cluster{Nodes: []Node{stuck("a@h"), stuck("b@h"), stuck("c@h")}}
	found := Merge(c, Find(c))
	require.Len(t, found, 1)
	require.Equal(t, "a, b and c have services that are stuck", found[0].Text)
	require.Equal(t, []string{"a@h", "b@h", "c@h"}, found[0].Nodes)
	require.Len(t, found[0].Each, 9)
}

// periods returns count periods, in each of which callers gave up on canceled of the finished calls.
func periods(count int, finished, canceled int64) []contract.Period {
	return slices.Repeat([]contract.Period{{Finished: finished, Canceled: canceled}}, count)
}

// goService returns a Go node whose service has the given periods, newest first, and whose callers run on the node caller.
func goService(name, caller string, history ...[]contract.Period) Node {
	n := healthyNode(name, eachPulse(func(_ int, p *Pulse) {
		p.Recent = []contract.RecentCalls{{Name: "prices", Periods: slices.Concat(history...), Callers: []string{caller}}}
	}))
	n.Foreign = true
	return n
}

func TestServiceWhoseCallersGiveUp(t *testing.T) {
	idle := func(count int) []contract.Period { return periods(count, 0, 0) }
	for name, tt := range map[string]struct {
		history [][]contract.Period
		isBad   bool
	}{
		"all time out":                    {[][]contract.Period{periods(5, 20, 20)}, true},
		"after a busy time":               {[][]contract.Period{periods(5, 20, 20), periods(30, 1e6, 0)}, true},
		"a few come from a cache":         {[][]contract.Period{periods(5, 20, 19)}, true},
		"one caller tries again":          {[][]contract.Period{periods(21, 1, 1)}, true},
		"batches with pauses":             {[][]contract.Period{slices.Repeat(append(idle(5), periods(1, 9, 9)...), 4)}, true},
		"one reply in the current period": {[][]contract.Period{periods(1, 1, 0), periods(4, 20, 20)}, true},
		"it got worse":                    {[][]contract.Period{periods(5, 20, 20), periods(30, 20, 11)}, true},
		"a client cancels some":           {[][]contract.Period{periods(36, 20, 14)}, false},
		"a handful":                       {[][]contract.Period{periods(12, 1, 1)}, false},
		"a caller's node went down":       {[][]contract.Period{idle(3), periods(1, 5000, 5000), periods(9, 1, 0)}, false},
		"a hiccup":                        {[][]contract.Period{periods(3, 900, 900), periods(9, 900, 0)}, false},
		"it has recovered":                {[][]contract.Period{periods(2, 3, 0), periods(30, 900, 900)}, false},
	} {
		var want []string
		if tt.isBad {
			want = []string{"bad service: Callers give up waiting for service prices on go"}
		}
		require.Equal(t, want, verdicts(goService("go@h", "shop@h", tt.history...)), name)
	}
}

func TestStuckServiceOpensOneIncident(t *testing.T) {
	failing := func(name string) Node {
		return healthyNode(name, func(n *Node) { n.Errors = []Errors{{Count: 80, Milliseconds: 10000}} })
	}
	waitingFor := func(callee Mailbox) Node {
		return healthyNode("shop@h", sampled(callersOf(callee, 78, 0), callersOf(callee, 79, 0), callersOf(callee, 80, 0)))
	}
	restarting := func(reason string) Node {
		return healthyNode("shop@h", func(n *Node) {
			n.AddRestarts([]Restarts{{Name: "cart", Count: 4, Crash: Crash{Reason: reason}}}, now, now)
		})
	}
	outage := periods(5, 20, 20)
	stuck := goService("go@h", "shop@h", outage)
	queued := goService("go@h", "shop@h", outage)
	eachPulse(func(_ int, p *Pulse) { p.Services = []contract.Calls{{Name: "prices", Waiting: 99}} })(&queued)
	recovered := goService("go@h", "shop@h", outage)
	recovered.Pulses[2].Recent = nil
	longAgo := goService("go@h", "shop@h", outage)
	longAgo.Pulses[2].Recent = nil
	longAgo.Pulses[2].At = now.Add(2 * aftermath)
	busy := func(services ...string) Node {
		return healthyNode("go@h", eachPulse(func(_ int, p *Pulse) {
			p.Unfinished = map[string]int64{}
			for _, name := range services {
				p.Unfinished[name] = 80
			}
		}))
	}
	shell := waitingFor(remotePrices)
	shell.Temporary = true

	for name, tt := range map[string]struct {
		nodes []Node
		want  []string // the Bad problems
	}{
		"callers log errors":          {[]Node{stuck, failing("shop@h")}, []string{"service go@h"}},
		"callers wait":                {[]Node{stuck, waitingFor(remotePrices)}, []string{"service go@h"}},
		"callers wait for a pid":      {[]Node{stuck, waitingFor(remotePID)}, []string{"service go@h"}},
		"a caller crashes":            {[]Node{stuck, restarting("{timeout,{gen_server,call,_}}")}, []string{"service go@h"}},
		"its queue is long too":       {[]Node{queued, failing("shop@h")}, []string{"service go@h"}},
		"another service calls it":    {[]Node{goService("api@h", "shop@h", outage), goService("go@h", "api@h", outage), failing("shop@h")}, []string{"service go@h"}},
		"it has just begun":           {[]Node{goService("go@h", "shop@h", periods(2, 20, 20)), failing("shop@h")}, nil},
		"it has just ended":           {[]Node{recovered, failing("shop@h")}, nil},
		"it ended long ago":           {[]Node{longAgo, failing("shop@h")}, []string{"errors shop@h"}},
		"it never became an outage":   {[]Node{goService("go@h", "shop@h", periods(12, 1, 1)), failing("shop@h")}, []string{"errors shop@h"}},
		"errors of another node":      {[]Node{stuck, failing("mail@h")}, []string{"errors mail@h", "service go@h"}},
		"callers haven't given up":    {[]Node{busy("prices"), waitingFor(remotePrices)}, []string{"service go@h"}},
		"they wait for its pid":       {[]Node{busy("prices"), waitingFor(remotePID)}, []string{"service go@h"}},
		"the pid is ambiguous":        {[]Node{busy("prices", "stock"), waitingFor(remotePID)}, []string{"waiting shop@h"}},
		"their calls don't arrive":    {[]Node{busy("stock"), waitingFor(remotePrices)}, []string{"waiting shop@h"}},
		"a shell waits":               {[]Node{busy("prices"), shell}, nil},
		"waiting for something else":  {[]Node{stuck, waitingFor(Mailbox{Name: "repo"})}, []string{"waiting shop@h", "service go@h"}},
		"a crash with another reason": {[]Node{stuck, restarting("badarg")}, []string{"restarts shop@h", "service go@h"}},
		"services call each other":    {[]Node{goService("api@h", "go@h", outage), goService("go@h", "api@h", outage)}, []string{"service api@h", "service go@h"}},
	} {
		var got []string
		for _, p := range Find(Cluster{Nodes: tt.nodes}) {
			if p.Level == Bad {
				got = append(got, p.Kind+" "+p.Nodes[0])
			}
		}
		require.Equal(t, tt.want, got, name)
	}
}

// TestPatientCallersCauseOneIncident follows an outage of a service whose callers wait for a long time before they give up.
func TestPatientCallersCauseOneIncident(t *testing.T) {
	cluster := func(waiting, growth, left int64, history ...[]contract.Period) Cluster {
		service := goService("go@h", "shop@h", history...)
		for i := range service.Pulses {
			service.Pulses[i].Unfinished = map[string]int64{"prices": waiting}
			if history == nil {
				service.Pulses[i].Recent = nil
			}
		}
		shop := healthyNode("shop@h", sampled(
			callersOf(remotePrices, waiting-2*growth, left), callersOf(remotePrices, waiting-growth, left), callersOf(remotePrices, waiting, left),
		))
		return Cluster{Nodes: []Node{service, shop}}
	}
	recovered := cluster(80, 5, 0)
	recovered.Nodes[0].Pulses[2].Unfinished = nil

	var journal Journal
	var events []string
	for _, step := range []struct {
		name    string
		cluster Cluster
	}{
		{"a few wait", cluster(20, 5, 0)},
		{"many wait", cluster(80, 5, 0)},
		{"the first give up", cluster(80, 0, 4, periods(1, 4, 4))},
		{"all give up", cluster(80, 0, 4, periods(5, 20, 20))},
		{"the samples are older than the recovery", recovered},
		{"nobody waits", cluster(0, 0, 0)},
	} {
		begun, ended := journal.Track(now, Find(step.cluster))
		for _, incident := range begun {
			events = append(events, step.name+": "+incident.Level+" "+incident.Kind)
		}
		for _, incident := range ended {
			events = append(events, step.name+": solved "+incident.Kind)
		}
	}
	require.ElementsMatch(t, []string{
		"a few wait: warn waiting", "many wait: bad service", "nobody waits: solved service", "nobody waits: solved waiting",
	}, events)
}

func TestLongPollsAreBadOnlyWithEvidenceOfHarm(t *testing.T) {
	served := periods(9, 5, 0)
	for _, tt := range []struct {
		name     string
		queued   [3]int64 // the calls that wait for one of the 100 workers
		finished int64    // per pulse
		rejected [3]int64 // in all
		history  []contract.Period
		isBad    bool
	}{
		{name: "all polls are running"},
		{name: "the polls outnumber the workers", queued: [3]int64{50, 50, 50}},
		{name: "a few get a job", queued: [3]int64{48, 49, 50}, finished: 1},
		{name: "a node with pollers has gone down", queued: [3]int64{50, 50, 50}, history: slices.Concat(periods(2, 30, 30), served)},
		{name: "polls timed out long ago", queued: [3]int64{50, 50, 50}, history: slices.Concat(served, periods(9, 5, 2))},
		{name: "the queue overflowed long ago", queued: [3]int64{50, 50, 50}, rejected: [3]int64{7, 7, 7}},
		{name: "the queue is full", queued: [3]int64{1000, 1000, 1000}, finished: 10, rejected: [3]int64{0, 10, 20}, isBad: true},
		{name: "calls arrive, and none finishes", queued: [3]int64{48, 49, 50}, isBad: true},
		{name: "the queue grows although some finish", queued: [3]int64{30, 40, 50}, finished: 1, isBad: true},
		{name: "callers keep timing out", queued: [3]int64{50, 50, 50}, finished: 1, history: periods(3, 5, 2), isBad: true},
	} {
		service := goService("go@h", "shop@h", tt.history)
		eachPulse(func(i int, p *Pulse) {
			p.Services = []contract.Calls{{Name: "prices", Running: 100, Waiting: tt.queued[i], Finished: int64(i) * tt.finished, Rejected: tt.rejected[i]}}
			p.Unfinished = map[string]int64{"prices": 100 + tt.queued[i]}
		})(&service)
		s := callersOf(remotePrices, 100+tt.queued[2], 0)
		found := Find(Cluster{Nodes: []Node{service, healthyNode("shop@h", sampled(s, s, s))}})
		require.NotEmpty(t, found, tt.name)
		require.Equal(t, tt.isBad, slices.ContainsFunc(found, func(p Problem) bool { return p.Level == Bad }), tt.name)
	}
}

// callersOf returns a sample in which count processes are calling callee, and left of them stop waiting.
func callersOf(callee Mailbox, count, left int64) Sample {
	return Sample{Groups: []WaitingGroup{{Mailbox: Mailbox{Calls: []Mailbox{callee}}, Place: "shop:buy/1", Count: count, Stayed: count - left}}}
}

// Processes on a Go node, as a sample of their callers describes them.
var (
	remotePrices = Mailbox{Name: "prices on go@h", Node: "go@h", Registered: "prices"}
	remotePID    = Mailbox{Name: "a process on go@h", Node: "go@h"}
)
