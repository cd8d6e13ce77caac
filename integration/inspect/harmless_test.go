package inspect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
)

func TestQueriesStayWithinMemoryBudget(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "gonode_inspected:fill()")
		growth := watchPeakMemory(t, shop)

		s := survey.New(survey.Config{Node: c.GoNode("inspector", harness.Quietly), Seed: shop.Name(), NoTrace: true})
		s.Examine(t.Context())
		found, _, _ := s.Cluster()
		notChecked := health.ExtentOf(found).NotChecked
		require.NotContains(t, notChecked, "memory")

		var inside health.Inside
		harness.Eventually(t, "the processes are listed", func() bool {
			inside, _ = s.Inside(t.Context(), shop.Name()) // may time out on a busy machine
			return !inside.At.IsZero()
		})
		require.Equal(t, "buffer", inside.Largest[0].Name)
		require.InEpsilon(t, 50e6, inside.Largest[0].Binaries, 0.1)
		require.Greater(t, inside.CommonPlace.Count, int64(49000))
		t.Logf("the peak memory has grown by %d MiB", growth()>>20)
		require.Less(t, growth(), 35<<20)
	})
}

func TestQueryThatExceedsMemoryBudgetIsStopped(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", "gonode_rabbit:load_greedy_check(), gonode_rabbit:start()")
		notChecked := health.ExtentOf(examine(c, "shop")).NotChecked
		require.Contains(t, notChecked, "the query needs too much of the node's memory")
	})
}

func TestBinaryWithManyReferencesIsCountedOnce(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		for name, args := range map[string][]string{"shop": nil, "uncounted": {"+Mea", "min"}} {
			shop := c.Beam(name, func(o *beam.Options) { o.Args = args })
			harness.Eval(t, shop, "ok", `Text = binary:copy(<<0>>, 100000), Copies = lists:duplicate(50000, Text), Test = self(),
			register(index, spawn(fun() -> garbage_collect(), Test ! ready, timer:sleep(infinity), Copies end)),
			receive ready -> ok end`)
			s := survey.New(survey.Config{Node: c.GoNode("inspector_"+name, harness.Quietly), Seed: shop.Name(), NoTrace: true})
			s.Examine(t.Context())
			inside, err := s.Inside(t.Context(), shop.Name())
			require.NoError(t, err)
			require.Equal(t, "index", inside.Largest[0].Name)
			require.Less(t, inside.Largest[0].Binaries, int64(100e6))
		}
	})
}

// With +Mea min, erlang:memory/1 is not supported.
func TestBinariesOfLargeProcessAreCountedWithoutMemoryStatistics(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop", func(o *beam.Options) { o.Args = []string{"+Mea", "min"} })
		harness.Eval(t, shop, "ok", `Data = {binary:copy(<<0>>, 20000000), lists:seq(1, 1500000)}, Test = self(),
			register(index, spawn(fun() -> garbage_collect(), Test ! ready, timer:sleep(infinity), Data end)),
			receive ready -> ok end`)
		s := survey.New(survey.Config{Node: c.GoNode("inspector", harness.Quietly), Seed: shop.Name(), NoTrace: true})
		s.Examine(t.Context())
		inside, err := s.Inside(t.Context(), shop.Name())
		require.NoError(t, err)
		require.Equal(t, "index", inside.Largest[0].Name)
		require.GreaterOrEqual(t, inside.Largest[0].Binaries, int64(20e6))
	})
}

// Any message would restart the server's timeout.
func TestServerInPlaceOfSupervisorGetsNoMessage(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "gonode_inspected:run({gonode_inspected, server, [sweeper]})")
		harness.Eval(t, shop, "1", `Tracer = spawn(timer, sleep, [infinity]), register(tracer, Tracer),
			erlang:trace(whereis(sweeper), true, ['receive', {tracer, Tracer}])`)
		notChecked := health.ExtentOf(examine(c, "shop")).NotChecked
		require.NotContains(t, notChecked, "restarts")
		harness.Eval(t, shop, "{message_queue_len,0}", "process_info(whereis(tracer), message_queue_len)")
	})
}

// Before OTP 26.2, a supervisor is recognized by its backtrace, which has several lines for each frame of the stack.
func TestDeepStackInPlaceOfSupervisorIsNotPrinted(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "gonode_inspected:run({gonode_inspected, recursive, []})")
		growth := watchPeakMemory(t, shop)
		examine(c, "shop")
		require.Less(t, growth(), 35<<20)
	})
}

func TestRestartsBelowHibernatingSupervisorAreCounted(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", `logger:set_primary_config(level, none),
			Repo = #{id => repo, start => {gonode_crashes, crasher, [100, closed]}},
			Workers = #{id => workers, type => supervisor, start => {gonode_crashes, supervisor, [#{intensity => 1000}, [Repo]]}},
			Arguments = [{local, top}, supervisor, {{local, top}, gonode_crashes, {#{}, [Workers]}}, [{hibernate_after, 0}]],
			gonode_inspected:run({gen_server, start_link, Arguments})`)
		requireFinding(c, "shop", "repo on shop has restarted ")
	})
}

// A query could start a garbage collection in the supervisor, which would copy its heap.
func TestSupervisorWithLargeHeapIsUnchecked(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `Start = {gonode_crashes, crasher, [infinity, lists:seq(1, 200000)]},
			gonode_crashes:run(#{}, [#{id => index, start => Start}])`)
		notChecked := health.ExtentOf(examine(c, "shop")).NotChecked
		require.Contains(t, notChecked, "is too large to query")
	})
}

func TestSupervisorThatIsSlowOnceIsUncheckedButNoProblem(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", `logger:set_primary_config(level, none),
			gonode_crashes:run(#{}, [#{id => repo, start => {gonode_inspected, blocks_on_restart, []}}])`)
		harness.EvalWithin(t, shop, "true", "is_pid(whereis(starting))")
		found := examine(c, "shop")
		notChecked := health.ExtentOf(found).NotChecked
		require.Regexp(t, `restarts on shop \(the supervisor .* is busy\)`, notChecked)
		require.Empty(t, report(health.Find(found)))
	})
}

// The supervisor can't reply to the scan, but its stack shows the restart. The restart ends when the supervisor's
// mailbox has lastMessage messages.
func TestFailuresAfterLongRestartAreCounted(t *testing.T) {
	needs.Long(t)
	for name, test := range map[string]struct {
		send        string // fills the supervisor's mailbox
		lastMessage int
	}{
		"empty mailbox": {"ok", 2}, // the scan and the counter each send a query
		"few messages":  {"[workers ! N || N <- lists:seq(1, 4)]", 5},
		"many messages": {"[workers ! N || N <- lists:seq(1, 10)], erlang:send_after(2000, workers, last)", 11},
	} {
		t.Run(name, func(t *testing.T) {
			harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
				shop := c.Beam("shop")
				harness.Eval(t, shop, "ok", `logger:set_primary_config(level, none),
					gonode_crashes:run(#{intensity => 1000, period => 600},
						[#{id => repo, start => {gonode_inspected, blocks_once, [%d]}}])`, test.lastMessage)
				harness.EvalWithin(t, shop, "true", "is_pid(whereis(workers))")
				shop.Eval(t, test.send)
				require.Contains(t, report(health.Find(examine(c, "shop"))), "repo on shop has restarted ")
			})
		})
	}
}

func TestQueriesDoNotPileUpInBusySupervisor(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "logger:set_primary_config(level, none), gonode_inspected:run_pool()")
		examine(c, "shop")
		harness.EvalWithin(t, shop, "true", "is_pid(whereis(starting))")
		harness.Eval(t, shop, "true", "element(2, process_info(whereis(workers), message_queue_len)) < 10")
	})
}

// Each attempt takes longer than a scan waits for a supervisor.
func TestSlowStartFailuresAreCounted(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `gonode_crashes:run(#{intensity => 1000, period => 5},
			[#{id => repo, start => {gonode_crashes, fails_again, [2200]}}])`)
		requireFinding(c, "shop", "repo on shop has restarted ")
	})
}

// The pool's supervisor exits while the exits of its workers are still being counted.
func TestPoolThatCrashesTogetherIsCounted(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `logger:set_primary_config(level, none),
			gonode_crashes:run(#{intensity => 20, period => 10},
				[#{id => N, start => {gonode_inspected, sibling, []}} || N <- lists:seq(1, 30)])`)
		require.Equal(t, "The last exit reason was closed.", requireFinding(c, "shop", "gonode_inspected on shop has restarted ").Why)
	})
}

func TestRestartsOfTooManyChildrenAreUnchecked(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `logger:set_primary_config(level, none),
			gonode_crashes:run(#{intensity => 1000, period => 5}, [#{id => 0, start => {gonode_inspected, sibling, []}} |
				[#{id => N, start => {gonode_crashes, crasher, [infinity, never]}} || N <- lists:seq(1, 100)]])`)
		harness.Eventually(t, "restarts aren't checked", func() bool {
			notChecked := health.ExtentOf(examine(c, "shop")).NotChecked
			return strings.Contains(notChecked, "has too many children")
		})
	})
}
