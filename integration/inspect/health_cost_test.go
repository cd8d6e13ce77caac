package inspect

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

var (
	openNodes     = flag.Int("open-nodes", 3, "the number of Erlang nodes in TestDashboardCost")
	openProcesses = flag.Int("open-processes", 1000, "how many more processes each of them has")
	openTime      = flag.Duration("open-time", 3*time.Second, "how long gonode open shows them")
	checkLimits   = flag.Bool("limits", false, "fail if gonode open costs a node more than a tenth of a CPU; needs an idle machine")
)

// TestDashboardCost measures how much CPU time and memory the monitored nodes spend on queries from gonode open.
func TestDashboardCost(t *testing.T) {
	needs.Cost(t)
	harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
		require.NoError(t, harness.BuildCommand())
		nodes := startMesh(c, *openNodes)
		for _, n := range nodes {
			n.Eval(t, fmt.Sprintf("[spawn(timer, sleep, [infinity]) || _ <- lists:seq(1, %d)], ok", *openProcesses))
		}
		idle := cpuTimes(t, nodes, func() { time.Sleep(*openTime / 3) })

		growth := watchPeakMemory(t, nodes[0])
		var first time.Duration
		var opened *harness.Program
		busy := cpuTimes(t, nodes, func() {
			begin := time.Now()
			opened = c.Gonode("open " + nodes[0].Name())
			for ; time.Since(begin) < *openTime || first == 0; time.Sleep(100 * time.Millisecond) { // polls, as an open dashboard does
				found := membersOf(opened)
				if first == 0 && len(found.Members) == len(nodes) && strings.Contains(found.Checked, "Checked: ") {
					first = time.Since(begin)
				}
				require.True(t, first != 0 || time.Since(begin) < harness.Patience, "the page is never complete")
			}
		})
		cost := make([]time.Duration, len(nodes))
		for i := range nodes {
			cost[i] = busy[i] - 3*idle[i]
			if *checkLimits {
				require.Less(t, cost[i], *openTime/10, "it mustn't slow down %s", nodes[i].Name())
			}
		}
		t.Logf("%d nodes: the page was complete after %v", len(nodes), first.Round(10*time.Millisecond))
		t.Logf("CPU time in %v: %v on the named node, and %v on another one", *openTime, cost[0], slices.Sorted(slices.Values(cost))[len(cost)/2])
		t.Logf("the peak memory of the named node was %d MiB above its memory before", growth()>>20)
		t.Logf("gonode used %d MiB of memory", harness.PeakMemory(t, opened)>>20)
		opened.Stop(syscall.SIGINT)
	})
}

// watchPeakMemory returns a function that reports by how many bytes a node's resident memory has since exceeded its current size.
func watchPeakMemory(t *testing.T, n *beam.Node) (growth func() int) {
	t.Helper()
	peak := func() int {
		kilobytes, err := strconv.Atoi(n.Eval(t, "gonode_shared:peak()"))
		require.NoError(t, err)
		return kilobytes << 10
	}
	harness.Eval(t, n, "ok", `file:write_file("/proc/self/clear_refs", "5")`) // resets the peak
	before := peak()
	return func() int { return peak() - before }
}

// startMesh starts nodes that are all connected to each other.
func startMesh(c *harness.Cluster, size int) []*beam.Node {
	c.T.Helper()
	options := make([]beam.Options, size)
	for i := range options {
		options[i] = beam.Options{
			Release:  c.Release,
			Name:     fmt.Sprintf("web%d@127.0.0.1", i+1),
			Cookie:   harness.Cookie,
			EPMDPort: c.EPMD.Port,
		}
	}
	nodes := beam.StartAll(c.T, options...)
	for _, n := range nodes[1:] {
		harness.Eval(c.T, nodes[0], "pong", "net_adm:ping('%s')", n.Name())
	}
	for _, n := range nodes {
		harness.EvalWithin(c.T, n, strconv.Itoa(size-1), "length(nodes())")
	}
	return nodes
}

// cpuTimes returns the CPU time that each node uses while do runs.
func cpuTimes(t *testing.T, nodes []*beam.Node, do func()) []time.Duration {
	t.Helper()
	used := make([]time.Duration, len(nodes))
	add := func(sign time.Duration) {
		for i, n := range nodes {
			milliseconds, err := strconv.Atoi(n.Eval(t, "element(1, erlang:statistics(runtime))"))
			require.NoError(t, err)
			used[i] += sign * time.Duration(milliseconds) * time.Millisecond
		}
	}
	add(-1)
	do()
	add(1)
	return used
}
