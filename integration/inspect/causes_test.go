package inspect

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
	"gonode/internal/testkit/certtest"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/node/observe"
)

// requireFinding examines a node until it has a problem whose text contains words, and returns that problem.
func requireFinding(c *harness.Cluster, name, words string) (found health.Problem) {
	c.T.Helper()
	harness.Eventually(c.T, words, func() bool {
		cluster := examine(c, name)
		cluster.Gaps = health.GapsAmong(cluster.Nodes) // like gonode doctor, which can't wait for a gap to last
		for _, found = range health.Find(cluster) {
			if strings.Contains(found.Text, words) {
				return true
			}
		}
		return false
	})
	return found
}

// startElixir starts the node shop@127.0.0.1 with a script.
func startElixir(c *harness.Cluster, script string) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "shop.exs")
	require.NoError(c.T, os.WriteFile(file, []byte(script), 0o600))
	c.Shell("exec elixir --name shop@127.0.0.1 --cookie " + harness.Cookie + " --no-halt " + file)
	c.Gonode("wait shop@127.0.0.1 --timeout 10m").Exits(0)
}

func TestStuckProcessIsTracedToItsCause(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "true", `
			Start = fun(Name, Do) ->
				Pid = spawn(fun() -> receive go -> Do() end end),
				register(Name, Pid),
				Pid
			end,
			Pay = Start(pay, fun() -> timer:sleep(infinity) end),
			Stock = Start(stock, fun() -> gen_server:call(pay, charge, infinity) end),
			Orders = Start(orders, fun() -> monitor(process, whereis(kernel_sup)), gen_server:call(stock, take, infinity) end),
			[Orders ! {order, I} || I <- lists:seq(1, 3)],
			[Pid ! go || Pid <- [Pay, Stock, Orders]],
			gonode_test:wait(fun() -> lists:member({process, Stock}, element(2, process_info(Orders, monitors))) end)`)
		found := requireFinding(c, "shop", "orders on shop has ")
		require.Equal(t, "orders on shop has 3 messages in its mailbox", found.Text)
		require.Equal(t, "orders is waiting for a reply from stock, which is waiting for a reply from pay, which is sleeping instead of "+
			"handling messages.", found.Why)
		require.Contains(t, found.Stack, "timer:sleep/1")
	})
}

// The processes in this test wait for an HTTP server and a TLS server that never respond.
func TestCommonElixirWaitsAreExplained(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		startElixir(c, fmt.Sprintf(`
			{:ok, _} = Application.ensure_all_started([:ssl, :inets])
			start = fn name, work ->
				pid = spawn(fn -> work.(); Process.sleep(:infinity) end)
				Process.register(pid, name)
				for i <- 1..3, do: send(pid, {:order, i})
			end
			{:ok, tls} = :ssl.listen(0, ip: {127, 0, 0, 1}, certfile: ~c%q)
			{:ok, {_, tls_port}} = :ssl.sockname(tls)
			{:ok, web} = :gen_tcp.listen(0, ip: {127, 0, 0, 1})
			{:ok, web_port} = :inet.port(web)
			spawn(fn -> {:ok, s} = :ssl.transport_accept(tls); :ssl.handshake(s); Process.sleep(:infinity) end)

			start.(Shop.Orders, fn -> :ok end)
			start.(Shop.Prices, fn -> :httpc.request(~c"http://127.0.0.1:#{web_port}/") end)
			start.(Shop.Payments, fn ->
				{:ok, socket} = :ssl.connect({127, 0, 0, 1}, tls_port, verify: :verify_none, active: false)
				:ssl.recv(socket, 0)
			end)
			Process.sleep(:infinity)`, certtest.New(t).Issue("shop.pem", []string{"shop"})))
		why := map[string]string{}
		harness.Eventually(t, "all three are stuck", func() bool {
			for _, p := range health.Find(examine(c, "shop")) {
				if name, _, isStuck := strings.Cut(p.Text, " on shop has "); isStuck && p.Kind == health.KindMailbox {
					why[name] = p.Why
				}
			}
			return len(why) == 3
		})
		require.Equal(t, map[string]string{
			"Shop.Orders":   "Shop.Orders is sleeping instead of handling messages.",
			"Shop.Prices":   "Shop.Prices is waiting for data from the network.",
			"Shop.Payments": "Shop.Payments is waiting for data from the network.",
		}, why)
	})
}

// The supervised process crashes as often as Elixir's supervisors allow by default. The test also checks that gonode doesn't
// query a process whose child specification wrongly declares it to be a supervisor.
func TestCrashLoopIsReportedWithoutSecrets(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", `gonode_crashes:run(#{strategy => one_for_all, intensity => 3, period => 5}, [
			#{id => 'Elixir.Shop.Sibling', start => {gonode_crashes, crasher, [infinity, never]}},
			#{id => 'Elixir.Shop.Crasher', start => {gonode_crashes, crasher, [2000, {login, <<"s3cret">>, {error, econnrefused}}]}}])`)
		p := requireFinding(c, "shop", " has restarted ")
		require.Regexp(t, `^Shop.Crasher on shop has restarted 3 times in \d+ s$`, p.Text)
		require.Equal(t, "The last exit reason was {login, _, {error, econnrefused}}.", p.Why)
		require.Regexp(t, "^gonode_crashes:", p.Stack[0])
		require.Equal(t, health.Bad, p.Level)
		harness.Eval(t, shop, "{messages,[]}", "process_info(whereis(impostor), messages)")
		harness.EvalWithin(t, shop, "{monitored_by,[]}", "process_info(whereis(impostor), monitored_by)")
	})
}

func TestRepeatedStartFailureIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("start"), "ok", `gonode_crashes:run(#{intensity => 1000, period => 5},
			[#{id => repo, start => {gonode_crashes, fails_again, [50]}}])`)
		require.Equal(t, "It fails to start, and its supervisor keeps retrying.", requireFinding(c, "start", "repo on start has restarted ").Why)
	})
}

func TestCrashLoopBelowRestartingSupervisorIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("nested"), "ok", `gonode_crashes:run(#{intensity => 0, period => 5},
			[#{id => mailer, start => {gonode_crashes, crasher, [300, timeout]}}])`)
		require.Equal(t, "The last exit reason was timeout.", requireFinding(c, "nested", "mailer on nested has restarted ").Why)
	})
}

// The mailer crashes only after many temporary processes have, so their crashes must not end the count early either.
func TestCrashesOfTemporaryChildrenAreNotRestarts(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", "logger:set_primary_config(level, none), gonode_inspected:run_temporaries()")
		var restarted []string
		for _, p := range health.Find(examine(c, "shop")) {
			if p.Kind == health.KindRestarts {
				restarted = append(restarted, strings.Fields(p.Text)[0])
			}
		}
		require.Equal(t, []string{"mailer"}, restarted)
	})
}

// The supervisor gives up at every second crash, and its successor starts without any restarts.
func TestDynamicChildOfRestartingSupervisorIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `logger:set_primary_config(level, none),
			Job = #{id => job, modules => [job], start => {gonode_crashes, crasher, [300, closed]}},
			gonode_crashes:run(#{intensity => 1000}, [#{id => jobs, type => supervisor, start => {gonode_inspected, pool, [Job, 1]}}])`)
		require.Equal(t, "The last exit reason was closed.", requireFinding(c, "shop", "job on shop has restarted ").Why)
	})
}

// The supervisor gives up at the first crash, so it never has any restarts. It is a dynamic child itself.
func TestDynamicChildOfSupervisorThatGivesUpAtOnceIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `logger:set_primary_config(level, none),
			Pool = fun(Id, Intensity, Child) ->
				#{id => Id, modules => [Id], type => supervisor, start => {gonode_inspected, pool, [Child, 1, Intensity]}}
			end,
			Job = #{id => job, modules => [job], start => {gonode_crashes, crasher, [300, closed]}},
			gonode_crashes:run(#{}, [Pool(tenants, 1000, Pool(jobs, 0, Job))])`)
		require.Equal(t, "The last exit reason was closed.", requireFinding(c, "shop", "job on shop has restarted ").Why)
	})
}

// The process that keeps crashing is a child of Elixir's DynamicSupervisor.
func TestDashboardKeepsCountingRestarts(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		startElixir(c, `
			:logger.set_primary_config(:level, :none)
			defmodule Shop.Crasher do
				use GenServer
				def start_link(_), do: GenServer.start_link(__MODULE__, nil)
				def init(_), do: {:ok, %{password: "s3cret"}, 100}
				def handle_info(:timeout, state), do: {:noreply, Map.fetch!(state, :user)}
			end
			defmodule Shop do
				def start(_, _), do: DynamicSupervisor.start_link(name: Shop.Pool, max_restarts: 1000)
			end
			:ok = :application.load({:application, :shop, mod: {Shop, []}})
			:ok = Application.start(:shop)
			DynamicSupervisor.start_child(Shop.Pool, Shop.Crasher)`)
		requireFinding(c, "shop", "Shop.Crasher on shop has restarted ")

		opened := c.Gonode("open shop@127.0.0.1")
		var p health.Problem
		harness.Eventually(t, "the page counts more restarts than doctor waits for", func() bool {
			var count int
			for _, p = range membersOf(opened).Problems {
				if _, err := fmt.Sscanf(p.Text, "Shop.Crasher on shop has restarted %d times", &count); err == nil {
					break
				}
			}
			return count > 5*health.ManyRestarts
		})
		require.Regexp(t, `^The last exit reason was (KeyError|\{badkey, user)`, p.Why)
		require.NotContains(t, fmt.Sprint(p), "s3cret")
		opened.Stop(syscall.SIGINT)
	})
}

// This test covers growing binaries and heaps. For ETS tables, see TestOpenAndDoctorCommandsReportAllFaults.
func TestMemoryGrowthReportNamesLargestProcess(t *testing.T) {
	needs.Memory(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		const keeps = `register(%s, spawn(fun() ->
			Kept = [begin timer:sleep(100), %s end || _ <- lists:seq(1, 1800)], receive never -> Kept end
		end))`
		shop := c.Beam("shop")
		harness.Eval(t, shop, "true", keeps, "mailer", "binary:part(binary:copy(<<1:8000>>, 2000), 0, 80)")
		require.Regexp(t, `; mailer holds \d+ MB$`, requireFinding(c, "shop", "Binary memory on shop is growing by ").Text)
		shop.Kill()

		jobs := c.Beam("jobs")
		harness.Eval(t, jobs, "true", "register(audit, spawn(timer, sleep, [infinity]))")
		harness.Eval(t, jobs, "true", keeps, "sender", "audit ! lists:seq(1, 125000), ok")
		require.Regexp(t, `; audit holds \d+ MB$`, requireFinding(c, "jobs", "Process memory on jobs is growing by ").Text)
	})
}

// The test simulates a slow disk with a pipe that nobody reads, because slowing down a real disk would hold up the whole
// machine. A process that writes continuously without blocking must not be reported.
func TestBlockedWriteIsReportedAsSlowDisk(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		const writes = `register(%s, spawn(fun() ->
			{ok, File} = file:open(%q, [read, write, raw]),
			(fun Loop() -> ok = file:write(File, <<0:800000>>), Loop() end)()
		end))`
		harness.Eval(t, shop, "true", writes, "busy", os.DevNull)
		for _, p := range health.Find(examine(c, "shop")) {
			require.NotEqual(t, health.KindDisk, p.Kind, p.Text)
		}

		pipe := filepath.Join(t.TempDir(), "disk")
		harness.Eval(t, shop, "true", "exit(whereis(busy), kill)")
		c.Shell("mkfifo " + pipe).Exits(0)
		harness.Eval(t, shop, "true", writes, "journal", pipe)
		require.Equal(t, "The disk on shop is slow: journal is waiting for I/O", requireFinding(c, "shop", "The disk on shop").Text)
	})
}

// The test checks /history, /inside and /metrics, and that a node's metrics disappear when it leaves.
func TestDaemonServesResourceUsageOfMembers(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop, prices := c.Beam("shop"), c.GoNode("prices", harness.Quietly)
		require.NoError(t, observe.Serve(prices, observe.Options{}))
		require.NoError(t, node.ServeMethods(prices, "prices", node.Methods{"current": func() {}}))
		harness.Eval(t, shop, "true", `
			Parent = self(),
			register('Elixir.Shop.Cache', spawn(fun() ->
				ets:insert(ets:new(sessions, []), {1, lists:seq(1, 200000)}),
				Kept = binary:copy(<<1:8000>>, 50000),
				Parent ! filled,
				receive never -> Kept end
			end)),
			register(counter, spawn(fun Loop() -> lists:seq(1, 20000), timer:sleep(5), Loop() end)),
			receive filled -> true end`)
		port := freeport.Get()
		run := c.Gonode(fmt.Sprintf("run --name map@127.0.0.1 --hidden --strategy local-epmd --http %d", port))
		answers := func(path string, result any) bool { return json.Unmarshal([]byte(get(t, port, path)), result) == nil }

		var trends health.Trends
		harness.Eventually(t, "both nodes have a history", func() bool {
			get(t, port, "/members") // poll /members, as an open dashboard does
			return answers("/history", &trends) && trends.Nodes[shop.Name()] != nil && trends.Nodes[prices.Name()] != nil
		})
		require.Greater(t, trends.Nodes[shop.Name()][0].Memory, int64(50e6))
		require.Regexp(t, `gonode_node_memory_part_bytes\{node="shop@127.0.0.1",part="binaries"\} 5\.\d+e\+07`, get(t, port, "/metrics"))

		harness.Eventually(t, "shop has the metrics of its symptoms", func() bool {
			metrics := get(t, port, "/metrics")
			return strings.Contains(metrics, `gonode_node_blocked_processes{node="shop@127.0.0.1"} 0`) &&
				strings.Contains(metrics, `gonode_node_logged_errors_per_second{node="shop@127.0.0.1"} 0`) == (c.Release >= "27")
		})

		var inside, again health.Inside
		harness.Eventually(t, "shop's processes are listed", func() bool { return answers("/inside/shop@127.0.0.1", &inside) })
		require.Len(t, inside.Largest, 10)
		require.Equal(t, "Shop.Cache", inside.Largest[0].Name)
		require.GreaterOrEqual(t, inside.Largest[0].Binaries, int64(50e6))
		require.Equal(t, "counter", inside.Busiest[0].Name)
		require.Equal(t, []string{"sessions", "Elixir.Shop.Cache"}, []string{inside.Tables[0].Name, inside.Tables[0].Owner})

		harness.Eventually(t, "the processes of prices are listed", func() bool { return answers("/inside/prices@127.0.0.1", &again) })
		require.Contains(t, fmt.Sprint(again.Largest), "prices")
		require.Equal(t, "no such node is connected\n", get(t, port, "/inside/other@127.0.0.1"))

		shop.Kill()
		harness.Eventually(t, "shop has no metrics", func() bool {
			return !strings.Contains(get(t, port, "/metrics"), `gonode_node_memory_bytes{node="shop@`)
		})
		run.Stop(syscall.SIGINT)
	})
}

// This test covers the commands suggested for disconnected nodes and stopped applications. Those for RabbitMQ and other
// servers are tested in package compose.
func TestSuggestedCommandsFixProblems(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		tolerant := func(o *beam.Options) { o.Args = []string{"-kernel", "prevent_overlapping_partitions", "false"} }
		web1, web2, web3 := c.Beam("web1", tolerant), c.Beam("web2", tolerant), c.Beam("web3", tolerant)
		for _, n := range []*beam.Node{web1, web2, web3} {
			harness.Eval(t, n, "ok", "pong = net_adm:ping('web1@127.0.0.1'), gonode_crashes:run(#{}, [])")
		}
		harness.EvalWithin(t, web3, "2", "length(nodes())")
		follow := func(words string) {
			commands := requireFinding(c, "web1", words).Run
			c.Shell(commands[len(commands)-1]).Exits(0)
		}
		const runs = "lists:keymember(shop, 1, application:which_applications())"

		harness.Eval(t, web2, "ok", "application:stop(shop)")
		follow("shop isn't running on web2, although it runs on similar nodes")
		harness.Eval(t, web2, "true", runs)

		harness.Eval(t, web3, "true", "{links, [Top]} = process_info(whereis(impostor), links), exit(Top, kill)")
		follow("shop on web3 has stopped after an error")
		harness.Eval(t, web3, "true", runs)

		harness.Eval(t, web2, "true", "global:sync(), erlang:disconnect_node('web3@127.0.0.1')")
		commands := requireFinding(c, "web1", "web2 and web3 aren't connected").Run
		reconnect, isComment := strings.CutPrefix(commands[len(commands)-1], "#")
		require.True(t, isComment, "reconnecting can kill a process, so the user has to choose it")
		c.Shell(reconnect).Exits(0)
		harness.Eval(t, web2, "true", "lists:member('web3@127.0.0.1', nodes())")
	})
}
