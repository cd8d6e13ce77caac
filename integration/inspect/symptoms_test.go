package inspect

import (
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/internal/testkit/certtest"
	"gonode/node"
)

// report returns a line for each problem: its level, kind, text and cause.
func report(problems []health.Problem) (text string) {
	for _, p := range problems {
		text += fmt.Sprintf("%s %s: %s. %s\n", p.Level, p.Kind, p.Text, p.Why)
	}
	return text
}

// outages is Erlang code that starts requests which hang on a pool, a gen_server or a TCP server, and others which crash.
// The TCP server runs on the same node, so the node also has processes that are merely waiting for idle clients.
const outages = `
	Requests = fun(Count, Do) -> [spawn(fun() -> Do(), done end) || _ <- lists:seq(1, Count)] end,
	register(pool, spawn(fun Keep() -> receive _ -> Keep() end end)),
	Requests(80, fun() -> gen_server:call(pool, checkout, infinity) end),
	register(pricing, spawn(fun() -> receive _ -> timer:sleep(infinity) end end)),
	Requests(40, fun() -> gen_server:call(pricing, price, infinity) end),
	Parent = self(),
	spawn(fun() ->
		{ok, Listener} = gen_tcp:listen(0, [{ip, loopback}, {active, false}, {backlog, 200}]),
		Parent ! inet:port(Listener),
		Requests(110, fun() -> {ok, Client} = gen_tcp:accept(Listener), gen_tcp:recv(Client, 0) end),
		timer:sleep(infinity)
	end),
	Port = receive {ok, Number} -> Number end,
	Requests(100, fun() -> {ok, Socket} = gen_tcp:connect({127, 0, 0, 1}, Port, [{active, false}]), gen_tcp:recv(Socket, 0) end),
	logger:remove_handler(default),
	spawn(fun Crash() -> process_flag(trap_exit, true), gonode_crashes:crasher(0, {login, <<"s3cret">>}), receive _ -> timer:sleep(100), Crash() end end),
	ok`

// TestOutagesAreFoundBySymptoms also checks that the node's own tracing is unaffected.
func TestOutagesAreFoundBySymptoms(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop", func(o *beam.Options) { o.Args = []string{"+Mea", "min"} }) // so that erlang:memory/0 fails
		harness.Eval(t, shop, "ok", "%s", outages)
		const traced = "erlang:trace_info(hd([{logger_backend, F, A} || {F = log_allowed, A} <- logger_backend:module_info(exports)]), traced)"
		harness.Eval(t, shop, "1", "code:ensure_loaded(logger_backend), erlang:trace_pattern({logger_backend, log_allowed, '_'}, true, [local])")

		want := []string{
			"processes on shop are waiting in gen:do_call/4 for pool",
			"bad mailbox: ", // the number of callers that follows is an estimate
			" callers are waiting for pricing on shop, which has 39 messages in its mailbox. pricing is sleeping instead of handling messages. ",
			"processes on shop are waiting in prim_inet:recv0/3 for 127.0.0.1:",
			"Not checked: memory growth on shop (the node doesn't count its memory)",
		}
		if c.Release >= "27" {
			want = append(want, "errors a minute, mostly in gonode_crashes:", "A typical reason is {login, _}.")
		} else {
			want = append(want, "logged errors on shop (that needs OTP 27)")
		}
		requireReports(c, "the survey", want, func() string {
			found := examine(c, "shop")
			notChecked := health.ExtentOf(found).NotChecked
			text := report(health.Find(found)) + notChecked
			require.NotContains(t, text, "s3cret")
			require.NotContains(t, text, "bad waiting: ", "a steady group may consist of idle workers")
			require.LessOrEqual(t, strings.Count(text, " waiting: "), 2, "idle clients and acceptors must not be reported: %s", text)
			return text
		})
		harness.Eval(t, shop, "{traced,local}", traced)
		if c.Release >= "27" {
			harness.EvalWithin(t, shop, "[]", "[Session || {gonode, _} = Session <- trace:session_info(all)]")
		}

		if needs.Asked("all") {
			s := survey.New(survey.Config{Node: c.Inspector, Seed: shop.Name(), NoTrace: true})
			s.Examine(t.Context())
			found, _, _ := s.Cluster()
			require.Equal(t, health.Outcome{State: health.Skipped, Reason: "tracing is turned off"}, found.Nodes[0].Outcomes[health.QueryErrors])
		}
	})
}

// The server replies to its oldest caller, and a new caller takes that one's place.
func TestLongQueueIsSeenToMove(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `Call = fun() -> spawn(fun() -> gen_server:call(orders, take, infinity), done end) end,
			register(orders, spawn(fun Serve() -> receive {'$gen_call', From, _} -> timer:sleep(50), Call(), gen_server:reply(From, ok), Serve() end end)),
			[Call() || _ <- lists:seq(1, 10000)], ok`)
		want := []string{"warn mailbox: At least ", " callers are waiting for orders", "the wait is unknown"}
		requireReports(c, "the survey", want, func() string { return report(health.Find(examine(c, "shop"))) })
	})
}

// Both kinds of request stop waiting during the sample. One kind then exits, and the other backs off in another function.
func TestSampleTellsFinishedRequestsFromRetries(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `Database = spawn(fun Ignore() -> receive _ -> Ignore() end end),
			spawn(fun Arrive() ->
				spawn(fun() -> timer:sleep(500), done end),
				spawn(fun() -> catch gen_server:call(Database, connect, 500), receive after 60000 -> retry end end),
				receive after 50 -> Arrive() end
			end), ok`)
		requireReports(c, "the survey", []string{"timer:sleep/1: all exited", "gen:do_call/4: none exited"}, func() (text string) {
			for _, s := range examine(c, "shop").Nodes[0].Samples {
				for _, g := range s.Groups {
					if g.Count >= 5 && g.Stayed == 0 {
						text += g.Stack[0] + map[int64]string{0: ": none exited", g.Count: ": all exited"}[g.Exited] + "\n"
					}
				}
			}
			return text
		})
	})
}

func TestSupervisorReportsAreCountedUpToLimit(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		harness.Eval(t, c.Beam("shop"), "ok", `logger:remove_handler(default),
			spawn(fun() ->
				{ok, Supervisor} = gonode_crashes:supervisor(#{}, []),
				Child = #{restart => temporary, start => {gonode_crashes, crasher, [infinity, never]}},
				(fun Kill() ->
					[exit(element(2, supervisor:start_child(Supervisor, Child#{id => make_ref()})), kill) || _ <- lists:seq(1, 50)],
					timer:sleep(100),
					Kill()
				end)()
			end), ok`)
		harness.Eventually(t, "the limit is reached", func() bool {
			return slices.ContainsFunc(examine(c, "shop").Nodes[0].Errors, func(e health.Errors) bool { return e.Count == health.MaxErrors })
		})
	})
}

// isWatched is an Erlang expression that is true if at least the given number of watchers (watch.erl) monitor
// kernel_safe_sup.
const isWatched = `length([P || P <- element(2, process_info(whereis(kernel_safe_sup), monitored_by)),
	is_pid(P), node(P) =:= node(), proc_lib:translate_initial_call(P) =:= {gonode, query, 0}]) >= %d`

// leaveWatched waits until the given number of watchers monitor the node, and then shuts it down. Up to OTP 27, a node waits
// a second before it closes its connections, which lets the watchers report the shutdown. Later releases don't wait, so
// leaveWatched adds the delay itself to keep the tests reliable on a busy machine.
func leaveWatched(c *harness.Cluster, n *beam.Node, watchers int) {
	c.T.Helper()
	if c.Release > "27" {
		harness.Eval(c.T, n, "ok", `Parent = self(),
			{_, Config, _, _} = lists:keyfind(kernel_config, 1, supervisor:which_children(kernel_sup)),
			spawn(fun() ->
				monitor(process, kernel_safe_sup), erlang:suspend_process(Config), Parent ! holding,
				receive {'DOWN', _, _, _, _} -> timer:sleep(1000) end
			end),
			receive holding -> ok end`)
	}
	harness.EvalWithin(c.T, n, "true", isWatched, watchers)
	require.NoError(c.T, n.Leave(harness.Context(c.T)))
}

// TestOpenCommandDistinguishesShutdownFromCrash also checks that gonode open continues when the node that it connected to
// leaves.
func TestOpenCommandDistinguishesShutdownFromCrash(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		require.NoError(t, harness.BuildCommand())
		tolerant := func(o *beam.Options) { o.Args = []string{"-kernel", "prevent_overlapping_partitions", "false"} }
		web1, web2, web3 := c.Beam("web1", tolerant), c.Beam("web2", tolerant), c.Beam("web3", tolerant)
		for _, n := range []*beam.Node{web1, web2, web3} {
			harness.Eval(t, n, "ok", `pong = net_adm:ping('web1@127.0.0.1'),
				application:load({application, shop, [{mod, {gonode_crashes, [#{id => impostor, start => {gonode_crashes, impostor, []}}]}}]}),
				application:start(shop, permanent)`)
		}
		harness.EvalWithin(t, web3, "2", "length(nodes())")
		opened := c.Gonode("open web1@127.0.0.1")
		shows := func(words string) {
			harness.Eventually(t, words, func() bool {
				m := membersOf(opened)
				return strings.Contains(m.Checked+report(m.Problems), words)
			})
		}
		shows("All 3 nodes are responding")
		leaveWatched(c, web1, 1)
		shows("web1@127.0.0.1 shut down and may be restarting")

		harness.EvalWithin(t, web2, "true", isWatched, 1)
		harness.Eval(t, web2, "ok", "{links, [Top]} = process_info(whereis(impostor), links), timer:kill_after(100, Top), ok")
		shows("bad missing: web2@127.0.0.1 is missing")
		require.NotContains(t, report(membersOf(opened).Problems), "web1@127.0.0.1 is missing")
		opened.Stop(syscall.SIGINT)
	})
}

// congest connects two nodes, stops the receiver, and starts processes that send to it until they are suspended.
func congest(t *testing.T, sender, receiver *beam.Node) {
	t.Helper()
	harness.Eval(t, sender, "pong", "net_adm:ping('%s')", receiver.Name())
	require.NoError(t, receiver.Stop())
	harness.Eval(t, sender, "ok", `Data = binary:copy(<<1>>, 1000000),
		[spawn(fun() -> [{x, '%s'} ! Data || _ <- lists:seq(1, 100)] end) || _ <- lists:seq(1, 8)], ok`, receiver.Name())
}

func TestCongestedConnectionToHiddenNodeIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		hidden := func(o *beam.Options) { o.Hidden = true }
		congest(t, c.Beam("shop"), c.Beam("stuck", hidden))
		requireReports(c, "the survey", []string{"shop can't send to stuck fast enough"}, func() string {
			return report(health.Find(examine(c, "shop")))
		})
	})
}

// The receiver and the network keep up, but the senders fill the connection's buffer faster than its port can empty it.
func TestFloodedConnectionIsReported(t *testing.T) {
	needs.Long(t)
	for kind, startSink := range map[string]func(*harness.Cluster) string{
		"erlang": func(c *harness.Cluster) string { return c.Beam("sink").Name() },
		"go":     func(c *harness.Cluster) string { return c.GoNode("sink", harness.Quietly).Name() },
	} {
		t.Run(kind, func(t *testing.T) {
			harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
				twoSchedulers := func(o *beam.Options) { o.Args = []string{"+S", "2:2"} }
				shop, sink := c.Beam("shop", twoSchedulers), startSink(c)
				harness.Eval(t, shop, "pong", "net_adm:ping('%s')", sink)
				harness.Eval(t, shop, "ok", `Targets = lists:duplicate(1000, {x, '%s'}), Messages = lists:duplicate(1000, <<0:8000>>),
					Flood = fun Flood() -> lists:zipwith(fun erlang:send/2, Targets, Messages), Flood() end,
					[spawn(Flood) || _ <- lists:seq(1, 32)], ok`, sink)
				requireReports(c, "the survey", []string{"shop can't send to sink fast enough"}, func() string {
					return report(health.Find(examine(c, "shop")))
				})
			})
		})
	}
}

// The test covers a congested connection, an expiring certificate and an unreadable certificate.
func TestTLSDistributionProblemsAreReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"), func(c *x509.Certificate) { c.NotAfter = time.Now().Add(73 * time.Hour) })
		options := fmt.Sprintf("{certs_keys, [#{certfile => %q, keyfile => %[1]q}]}, {cacertfile, %q}", cert, ca.File)
		if c.Release < "25" {
			options = fmt.Sprintf("{certfile, %q}, {cacertfile, %q}", cert, ca.File)
		}
		secure := harness.OverTLS(harness.Optfile(ca, options, options+", {verify, verify_none}"))
		shop, stuck := c.Beam("shop", secure), c.Beam("stuck", secure)
		congest(t, shop, stuck)
		c.Inspector = c.GoNode("look", harness.Quietly, harness.WithCert(ca, cert), func(cfg *node.Config) { cfg.Hidden = true })
		requireReports(c, "the survey", []string{"shop can't send to stuck fast enough", "The certificate of shop expires in 3 days"}, func() string {
			return report(health.Find(examine(c, "shop")))
		})

		require.NoError(t, os.Remove(cert))
		requireReports(c, "the survey", []string{"node.pem can't be read"}, func() string {
			return report(health.Find(examine(c, "shop")))
		})
	})
}
