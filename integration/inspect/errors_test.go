package inspect

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/node"
)

// The test runs every query against a node that holds a term which would take 40 MB if it were copied. The term appears in
// process states, child specifications, exit reasons, dictionaries, labels, messages, tables, alarms and log events.
func TestQueriesDoNotCopyLargeTerms(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "gonode_shared:run()")
		peak := func() int {
			kilobytes, err := strconv.Atoi(shop.Eval(t, "gonode_shared:peak()"))
			require.NoError(t, err)
			return kilobytes
		}
		before := peak()
		inspector := c.GoNode("look", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		s := survey.New(survey.Config{Node: inspector, Seed: shop.Name()})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { s.Run(ctx) }) // ends with ctx
		defer running.Wait()
		defer stop()
		problems := func() string {
			time.Sleep(100 * time.Millisecond)
			s.Watched()
			found, _, _ := s.Cluster()
			return report(health.Find(found))
		}

		want := []string{"mailer on shop has restarted", "The last exit reason was {bug, _}.", "hoarder on shop has 3 messages", "the alarm full"}
		if c.Release >= "27" {
			want = append(want, "errors a minute")
		}
		requireReports(c, "the survey", want, problems)
		harness.Eval(t, shop, "ok", "gonode_shared:crash_application()")
		requireReports(c, "the survey", []string{"fragile on shop has stopped after an error"}, problems)

		var inside health.Inside
		harness.Eventually(t, "the tables are listed", func() bool {
			inside, _ = s.Inside(ctx, shop.Name()) // may time out on a busy machine
			return inside.Tables != nil
		})
		require.Equal(t, "hoard", inside.Tables[0].Name)
		type process struct{ Name, Initial string }
		var top struct{ Busiest []process }
		require.NoError(t, survey.Sample{Order: "messages", Lines: 200}.Take(ctx, s.Caller(shop.Name(), harness.Patience), &top))
		require.True(t, slices.ContainsFunc(top.Busiest, func(p process) bool { return p.Name == "hoarder" }))
		require.Contains(t, top.Busiest, process{"", "gonode_shared:hoard/1"})
		stop()

		t.Logf("the peak memory has grown by %d kB", peak()-before)
		require.Less(t, peak()-before, 10000)
		harness.EvalWithin(t, shop, "[]", "{status, _, _, [_, _, _, Debug, _]} = sys:get_status(mailers), Debug")
	})
}

// The test checks that errors dropped by a primary or handler filter aren't counted, and that an error which reaches two
// handlers is counted once.
func TestOnlyLoggedErrorsAreCounted(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", `logger:remove_handler(default),
			Drop = fun(Domain) -> {fun logger_filters:domain/2, {stop, equal, [Domain]}} end,
			logger:add_primary_filter(noise, Drop(primary)),
			[ok = logger:add_handler(Id, logger_std_h, #{config => #{type => {file, "/dev/null"}}, filters => [{noise, Drop(handler)}]}) || Id <- [a, b]],
			gonode_crashes:when_traced({logger_std_h, log, 2}, fun() ->
				[logger:error("failed", #{domain => [Domain]}) || Domain <- [primary, handler, logged], _ <- lists:seq(1, 7)]
			end)`)
		require.Equal(t, int64(7), countErrors(c, 7).Count)
	})
}

// Elixir's Logger translates some crash reports and drops others. The test covers both kinds.
func TestElixirCrashesAreCountedOnce(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		startElixir(c, `
			defmodule Shop do
				def fail(map), do: {:ok, map.user}
				def await_trace(traced) do
					unless traced == (:trace.session_info({:logger_std_h, :log, 2}) != []), do: (Process.sleep(10); await_trace(traced))
				end
			end
			fail = fn -> Shop.fail(%{password: "s3cret"}) end
			for _ <- 1..1000 do
				Shop.await_trace(false)
				Shop.await_trace(true)
				{:ok, agent} = Agent.start(fn -> nil end)
				Agent.cast(agent, fn _ -> fail.() end)
				Task.start(fail)
				:proc_lib.spawn(fail)
				spawn(fail)
			end`)
		counted := countErrors(c, 4)
		require.Equal(t, int64(4), counted.Count)
		for _, crash := range counted.Examples {
			require.Equal(t, "Elixir.Shop:fail/1", crash.Place)
			require.Regexp(t, `^(Elixir.KeyError \(user\)|\{badkey, user, _\})$`, crash.Reason)
		}
	})
}

// Elixir doesn't log supervisor reports, so a killed child is only a problem if it keeps being restarted. The kills begin
// after the first scan, so a later scan has to find them although the log is empty.
func TestKilledElixirProcessesAreRestartsButNotErrors(t *testing.T) {
	needs.Long(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		startElixir(c, `
			defmodule Shop do
				def start(_, _) do
					cart = %{id: :cart, start: {Agent, :start_link, [fn -> nil end, [name: :cart]]}}
					Supervisor.start_link([cart, {Task.Supervisor, name: :tasks}], strategy: :one_for_one, max_restarts: 1000)
				end
			end
			:ok = :application.load({:application, :shop, mod: {Shop, []}})
			:ok = :application.start(:shop)
			for _ <- Stream.interval(50) do
				Task.shutdown(Task.Supervisor.async_nolink(:tasks, Process, :sleep, [:infinity]), :brutal_kill)
				if cart = :persistent_term.get(:kill, false) && Process.whereis(:cart), do: Process.exit(cart, :kill)
			end`)
		inspector := c.GoNode("look", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		s := survey.New(survey.Config{Node: inspector, Seed: "shop@127.0.0.1"})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { s.Run(ctx) }) // ends with ctx
		defer running.Wait()
		defer stop()
		harness.Eventually(t, "the node is scanned", func() bool {
			found, _, _ := s.Cluster()
			return len(found.Nodes) > 0 && found.Nodes[0].Scan != nil
		})
		c.Gonode("eval shop@127.0.0.1 'persistent_term:put(kill, true)'").Exits(0)
		requireReports(c, "the survey", []string{"restarts: cart on shop has restarted", "The last exit reason was killed."}, func() string {
			time.Sleep(100 * time.Millisecond)
			found, _, _ := s.Cluster()
			require.False(t, found.Nodes[0].LogsErrors())
			return report(health.Find(found))
		})
	})
}

// The test logs a burst of errors that a short measurement would miss.
func TestDoctorCountsBurstsOfErrors(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		harness.Eval(t, c.Beam("shop"), "ok", `logger:remove_handler(default),
			gonode_crashes:when_traced({logger_backend, call_handlers, 3}, fun() ->
				timer:sleep(3000),
				[proc_lib:spawn(erlang, error, [queue_timeout]) || _ <- lists:seq(1, 100)]
			end)`)
		doctor := c.Shell("unset GONODE_ERROR_PERIOD; exec gonode doctor shop@127.0.0.1")
		doctor.Exits(1)
		require.Contains(t, doctor.Stdout.String(), "A typical reason is queue_timeout.")
	})
}

// countErrors examines the node shop until it reports at least the given number of errors. It retries because, on a busy
// machine, the errors may be logged after the counting period has ended.
func countErrors(c *harness.Cluster, least int64) (counted health.Errors) {
	c.T.Helper()
	harness.Eventually(c.T, "the errors are counted", func() bool {
		for _, counted = range examine(c, "shop").Nodes[0].Errors {
			if counted.Count >= least {
				return true
			}
		}
		return false
	})
	return counted
}
