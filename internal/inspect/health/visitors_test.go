package health

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestOnlyExpectedNodesAreMissing(t *testing.T) {
	for _, tt := range []struct {
		name  string
		steps string // see replay for the format
		want  string
	}{
		{"a server beside two seeds", "0 : a1@listed a2@listed, 1 : a1@listed a2@listed a3, 2 : a1@listed a2@listed", "a3"},
		{"a listed script", "0 : a1, 1 : a1 a-job@listed, 2 : a1", "a-job@listed"},
		{"a script whose application fails", "0 : a1, 1 b-job!: a1 b-job, 2 : a1", "b-job"},
		{"a long job beside servers", "0 : a1, 1 : a1 a-job, 60 : a1 a-job, 61 : a1", ""},
		{"a job that was there first", "0 : a1 a-job, 1 : a1", ""},
		{"a console beside servers", "0 : a1, 1 : a1 a-iex, 60 : a1 a-iex, 61 : a1", ""},
		{"a job that is named like a server", "0 : a1, 1 : a1 a2@h-job, 9 : a1 a2@h-job, 10 : a1", ""},
		{"a replica that never finishes its start command", "0 : a1, 1 : a1 a2@h-job, 11 : a1 a2@h-job, 12 : a1", "a2@h-job"},

		{"an application in a script, at first", "0 : a1, 1 : a1 b-job, 9 : a1 b-job, 10 : a1", ""},
		{"an application in a script, after ten minutes", "0 : a1, 1 : a1 b-job, 11 : a1 b-job, 12 : a1", "b-job"},
		{"an application in a shell that was there first", "0 : a-iex, 1 : ", "a-iex"},
		{"a new replica of such a shell", "0 : a1@h-iex, 1 : a1@h-iex a2@h-iex, 2 : a1@h-iex", "a2@h-iex"},
		{"its replacement", "0 : a1@h-iex, 1 : , 2 : a2@h-iex", ""},
		{"a job beside such a shell", "0 : a1@h-iex, 1 : a1@h-iex a-job, 2 : a1@h-iex", ""},
		{"such a shell after a job that looks like a server", "0 : a-iex, 1 : a-iex a2, 2 : a2", "a-iex"},
		{"a long job beside a listed shell", "0 : a1@listed-iex, 1 : a1@listed-iex a-job, 60 : a1@listed-iex a-job, 61 : a1@listed-iex", ""},
		{"a console beside a server that is a script", "0 : a1@h-job, 1 : a1@h-job a-iex, 2 : a1@h-job", ""},
		{"that server beside the console", "0 : a1@h-job, 1 : a1@h-job a-iex, 60 : a1@h-job a-iex, 61 : a-iex", "a1@h-job"},

		{"a task beside the server of a listed host", "0 : a1@dns, 1 : a1@dns a-job@dns, 2 : a1@dns", ""},
		{"a task beside a server that is down", "0 a1@dns: a1@dns, 1 : a-job@dns, 2 : , 3 : a1@dns", ""},
		{"a script that has a listed host to itself", "0 : a1@dns, 1 : a1@dns a2@dns2-job, 2 : a1@dns", "a2@dns2-job"},
		{"a server follows it", "0 : a1@dns, 1 : a1@dns b-job@dns2, 2 : a1@dns, 3 : a1@dns a2@dns2", ""},
		{"only a shell follows it", "0 : a1@dns, 1 : a1@dns b-job@dns2, 2 : a1@dns, 3 : a1@dns x1@dns2", "b-job@dns2"},
		{"a shell joins it", "0 : a1@dns, 1 : a1@dns b-job@dns2, 2 : a1@dns b-job@dns2 x1@dns2, 3 : a1@dns x1@dns2", "b-job@dns2"},
	} {
		assert.Equal(t, tt.want, missingAfter(t, strings.Split(tt.steps, ", ")), tt.name)
	}
}

func TestBriefNodeWithoutApplicationIsScript(t *testing.T) {
	for _, tt := range []struct {
		name, application string
		stay              time.Duration
		isMissing         bool
	}{
		{"tool@1", "kernel", 2 * time.Second, false},
		{"shop2@1", "kernel", 2 * time.Second, false},
		{"tool@1", "kernel", 4 * time.Second, true},
		{"shop2@1", "shop", 2 * time.Second, true},
		{"shop2@2", "kernel", 2 * time.Second, true}, // it has its host to itself
	} {
		var r Membership
		shop := nodeOnListedHost("shop1@1", now)
		r.Update(now, []*Node{shop}, nil)
		joined := now.Add(time.Minute)
		n := nodeOnListedHost(tt.name, joined)
		n.Scan.Applications = []Application{{tt.application, "1", true}}
		n.Scan.Style = Server
		listed := map[string]bool{shop.Name: true, n.Name: true}
		r.Update(joined, []*Node{shop, n}, listed)
		left := joined.Add(tt.stay)
		r.Update(left, []*Node{shop}, listed)
		assert.Equal(t, tt.isMissing, r.Gone(left)[0].Overdue, "%+v", tt)
	}
}

func TestBriefScriptsThatFollowEachOtherAreNoCrashLoop(t *testing.T) {
	var r Membership
	shop := nodeOnListedHost("shop@1", now)
	r.Update(now, []*Node{shop}, nil)
	at := now
	for range 2 * ManyRestarts {
		at = at.Add(2 * time.Second)
		tool := nodeOnListedHost("tool@1", at)
		tool.Scan.Style = Server
		r.Update(at, []*Node{shop, tool}, map[string]bool{shop.Name: true, tool.Name: true})
	}
	assert.Empty(t, r.Update(at.Add(time.Second), []*Node{shop}, nil))
	assert.Empty(t, r.Crashes(at))
}

func TestServerThatHasOnlyVisitedIsNotMissing(t *testing.T) {
	for _, tt := range []struct {
		name, application     string
		hasVisited, isMissing bool
	}{
		{"billing@h", "billing", true, false},
		{"billing@h", "billing", false, true},
		{"canary@h", "shop", true, true}, // a replica that has lost its connections
	} {
		var r Membership
		shop, other := new(healthyNode("shop@h", runs("shop", "1"))), new(healthyNode(tt.name, runs(tt.application, "1")))
		other.Scan.Style = Server
		r.Update(now, []*Node{shop}, nil)
		r.Update(now.Add(time.Minute), []*Node{shop, other}, nil)
		other.Dropped, other.Visited = true, tt.hasVisited
		left := now.Add(time.Minute + 5*time.Second)
		r.Update(left, []*Node{shop}, nil)
		assert.Equal(t, tt.isMissing, r.Gone(left)[0].Overdue, "%+v", tt)
	}
}

func TestScriptWithTheNameOfAFormerServerIsNotMissing(t *testing.T) {
	var r Membership
	shop, job, script := new(healthyNode("shop@h", runs("shop", "1"))), new(healthyNode("task@h")), new(healthyNode("task@h"))
	shop.Scan.Style, job.Scan.Style, script.Scan.Style = Server, Server, Script
	job.Ending, job.Pulses, script.Pulses = Stopped, nil, nil
	for i, nodes := range [][]*Node{{shop}, {shop, job}, {shop}, {shop, script}} {
		r.Update(now.Add(time.Duration(i)*time.Minute), nodes, nil)
	}
	assert.Empty(t, r.Update(now.Add(4*time.Minute), []*Node{shop}, nil))
}

func TestScanJustBeforeACrashCounts(t *testing.T) {
	var r Membership
	r.Update(now, nil, nil)
	n := new(healthyNode("shop@h", runs("shop", "1")))
	n.Pulses = nil
	r.Update(now.Add(time.Minute), []*Node{n}, nil)
	n.Scan.Style = Server
	assert.Equal(t, []string{"shop@h"}, r.Update(now.Add(2*time.Minute), nil, nil))
}

func TestScriptBeforeTheRealNodeIsNotMissing(t *testing.T) {
	for _, tt := range []struct {
		name  string
		steps string // the nodes that are present, every 15 seconds; only those called shop run an application
		want  string // for each step, whether a problem is bad
	}{
		{"the real node follows", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1 shop@2, shop@1 shop@2, shop@1 shop@2", "......."},
		{"it starts before the script halts", "shop@1, shop@1 migrate@2, shop@1 migrate@2 shop@2, shop@1 shop@2", "...."},
		{"monitoring begins during the script", "shop@1 migrate@2, shop@1, shop@1 shop@2, shop@1 shop@2, shop@1 shop@2", "....."},
		{"two scripts run first", ", migrate@1, , seed@1, , , shop@1, shop@1, shop@1", "........."},
		{"three hosts run it", ", migrate@1, , migrate@2, shop@1, shop@1 migrate@3, shop@1 shop@2, shop@1 shop@2 shop@3", "........"},
		{"three deployments run it", ", migrate@1, a@1, a@1 migrate@2, a@1 b@2, a@1 b@2 migrate@3, a@1 b@2 c@3", "......."},
		{"the real node crashes later", "shop@1, shop@1 migrate@2, shop@1 shop@2, shop@1", "...!"},
		{"no node follows", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1, shop@1", ".....!"},
		{"it follows too late", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1, shop@1, shop@1, shop@1 shop@2", ".....!!."},
		{"a node comes up on another host", "shop@1, shop@1 migrate@2, shop@1, shop@1 shop@3, shop@1 shop@3, shop@1 shop@3", ".....!"},
		{"the script keeps failing", "shop@1, shop@1 job1@2, shop@1 job2@2, shop@1 job3@2, shop@1 job4@2", "....!"},
		{"it keeps its name", "shop@1, shop@1 job@2, shop@1, shop@1 job@2, shop@1, shop@1 job@2, shop@1", "......!"},
		{"three hosts run it before any starts", ", migrate@1, migrate@2, migrate@3, a@1, a@1 a@2 a@3", "......"},
		{"a node with an application crashes", "shop@1, shop@1 shop@2, shop@1, shop@1 other@2", "..!!"},
		{"a replica crashes in a cluster without applications", "db@1, db@1 db@2, db@1", "..!"},
	} {
		var r Membership
		var running map[string]*Node
		got := ""
		for i, step := range strings.Split(tt.steps, ",") {
			at := now.Add(time.Duration(i) * 15 * time.Second)
			before := running
			running = map[string]*Node{}
			listed := map[string]bool{} // the names in epmd
			for name := range strings.FieldsSeq(step) {
				listed[name] = true
				if running[name] = before[name]; running[name] == nil {
					running[name] = nodeOnListedHost(name, at)
				}
			}
			r.Update(at, slices.Collect(maps.Values(running)), listed)
			found := Find(Cluster{Gone: r.Gone(at), Crashes: r.Crashes(at)})
			if slices.ContainsFunc(found, func(p Problem) bool { return p.Level == Bad }) {
				got += "!"
			} else {
				got += "."
			}
		}
		assert.Equal(t, tt.want, got, tt.name)
	}
}

func nodeOnListedHost(name string, started time.Time) *Node {
	application := "kernel"
	if strings.HasPrefix(name, "shop") {
		application = "shop"
	}
	n := healthyNode(name, runs(application, "1"))
	n.ByHost = true
	if application == "shop" || strings.HasPrefix(name, "db") {
		n.Scan.Style = Server
	}
	n.Pulses = []Pulse{{At: started, Started: started}}
	return &n
}
