package inspect

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
)

// registerLocally is an Erlang fun that gives a name to a process on this node only, as if global had failed to tell the others.
const registerLocally = `fun(Name, Pid) -> yes = gen_server:call(global_name_server, {register, Name, Pid, fun global:random_exit_name/3}) end`

// startSingleton registers a name that has a secret in it.
func startSingleton(t *testing.T, n *beam.Node) {
	t.Helper()
	harness.Eval(t, n, "yes", `(%s)({billing, <<"s3cret">>}, spawn(timer, sleep, [infinity]))`, registerLocally)
}

// connect connects two nodes, and waits until global has merged their names.
func connect(t *testing.T, a, b *beam.Node) {
	t.Helper()
	harness.Eval(t, a, "ok", "pong = net_adm:ping('%s'), global:sync()", b.Name())
	harness.Eval(t, b, "ok", "global:sync()")
}

// startTwoSingletons connects two nodes that each run the singleton. A stale lock on b keeps global from merging their names.
func startTwoSingletons(c *harness.Cluster) (a, b *beam.Node) {
	a, b = c.Beam("a"), c.Beam("b")
	startSingleton(c.T, a)
	startSingleton(c.T, b)
	b.Eval(c.T, "spawn(fun() -> global:set_lock({global, self()}, [node()]), timer:sleep(infinity) end)")
	harness.EvalWithin(c.T, b, "true", "ets:member(global_locks, global)")
	harness.Eval(c.T, a, "pong", "net_adm:ping('b@127.0.0.1')")
	return a, b
}

func globalProblems(c health.Cluster) []health.Problem {
	return slices.DeleteFunc(health.Find(c), func(p health.Problem) bool { return p.Kind != health.KindGlobal })
}

func TestTwoSingletonsAreReportedAndRepaired(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := startTwoSingletons(c)
		p := requireFinding(c, "a", "The global name {billing, _} belongs to 2 processes, on a and b")
		require.Equal(t, health.Warn, p.Level)
		require.NotContains(t, fmt.Sprint(p), "s3cret")

		paste(c, p.Run)
		harness.Eval(t, a, "['b@127.0.0.1']", "nodes()")
		paste(c, stepsOf(t, p, "# To restart it:"))
		<-b.Done() // a test node exits instead of restarting
		b = c.Beam("b")
		connect(t, b, a)
		harness.Eval(t, b, "'a@127.0.0.1'", `node(global:whereis_name({billing, <<"s3cret">>}))`)
	})
}

func TestTwoSingletonsPage(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		startTwoSingletons(c)
		begin := time.Now()
		pages := pagesFile(c)
		c.Gonode("run --name pager@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1 --hook 'problem=cat >> " + pages + "'")
		var page struct{ Problem, Level, Remedy string }
		harness.Eventually(t, "the hook runs", func() bool {
			text, _ := os.ReadFile(pages)
			require.NotContains(t, string(text), "s3cret")
			for line := range strings.Lines(string(text)) {
				if json.Unmarshal([]byte(line), &page) == nil && page.Problem == health.KindGlobal {
					return true
				}
			}
			return false
		})
		require.Greater(t, time.Since(begin), health.DifferenceTime)
		require.Equal(t, health.Bad, page.Level)
		require.Contains(t, page.Remedy, "\n#   gonode call b@127.0.0.1 init restart")
	})
}

func TestNodesThatDoNotShareGlobalNamesAreNotCompared(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		inGroup := func(o *beam.Options) {
			o.Args = append(o.Args, "-kernel", "global_groups", "[{own, ['grouped@127.0.0.1']}]")
		}
		a, b := c.Beam("a"), c.Beam("b")
		startSingleton(t, a)
		connect(t, a, b)
		for _, n := range []*beam.Node{c.Beam("hidden", harness.Hidden), c.Beam("alone", withoutMesh), c.Beam("grouped", inGroup)} {
			startSingleton(t, n)
			harness.Eval(t, n, "pong", "net_adm:ping('a@127.0.0.1')")
		}
		harness.Connect(t, c.GoNode("go", harness.Quietly), a, b)

		found := examine(c, "a")
		require.Empty(t, globalProblems(found))
		require.Contains(t, health.ExtentOf(found).Areas, "global names")
	})
}

// churn keeps replacing the processes of 20 names on a node. It tells no other node, so each name is in conflict all the time.
const churn = `Register = %s, spawn(fun Loop() ->
	[Register({worker, I}, spawn(timer, sleep, [300])) || I <- lists:seq(1, 20)], timer:sleep(200), Loop() end), ok`

func TestNamesThatChangeQuicklyAreQuietAndHideNothing(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		connect(t, a, b)
		harness.Eval(t, a, "ok", churn, registerLocally)
		harness.Eval(t, b, "ok", churn, registerLocally)
		require.Empty(t, globalProblems(examine(c, "a")))

		startSingleton(t, a)
		requireFinding(c, "a", "b lacks the global name {billing, _} of a process on a")
	})
}

func TestSlowGlobalIsOnlyReportedForRunningProcess(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		startSingleton(t, a)
		connect(t, a, b)
		harness.Eval(t, b, "ok", "sys:suspend(global_name_server)")
		harness.Eval(t, a, "true", `exit(global:whereis_name({billing, <<"s3cret">>}), kill)`)
		harness.EvalWithin(t, a, "[]", "global:registered_names()")
		require.Empty(t, globalProblems(examine(c, "a")))

		startSingleton(t, a)
		p := requireFinding(c, "a", "b lacks the global name {billing, _}")
		require.Contains(t, p.Why, "global_name_server on b is slow or stuck")
	})
}

// All hashes differ, which is the most expensive case.
func TestOneDuplicateAmongManyNamesIsFoundWithinMemoryBudget(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		connect(t, a, b)
		startSingleton(t, a)
		startSingleton(t, b)
		harness.Eval(t, a, "ok", `
			Add = fun(I) -> ets:insert(global_names, setelement(1, hd(ets:lookup(global_names, {billing, <<"s3cret">>})), {user, I})) end,
			sys:replace_state(global_name_server, fun(State) -> lists:foreach(Add, lists:seq(1, 100000)), State end, infinity), ok`)
		growth := watchPeakMemory(t, a)
		used := cpuTimes(t, []*beam.Node{a}, func() {
			requireFinding(c, "a", "The global name {billing, _} belongs to 2 processes, on a and b")
		})
		t.Logf("the examination took %v of CPU time, and %d MiB", used[0], growth()>>20)
		require.Less(t, growth(), 35<<20)
	})
}
