package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

type thumbnail struct {
	ID    int
	Width int
}

// thumbnailService holds the Go node's thumbnails service and an Erlang node that calls it. The service has one worker
// and room for one queued call. IDs 0 to 2 make a call fail, and ID 3 makes it block until it is canceled.
type thumbnailService struct {
	b        *beam.Node
	g        *node.Node
	started  chan any // a call with ID 3 has started
	canceled chan any // the context error of a call with ID 3
	messages chan any // received by OnMessage
}

func (s *thumbnailService) handle(ctx context.Context, job thumbnail) ([]byte, error) {
	switch job.ID {
	case 0:
		return nil, errors.New("no such image")
	case 1:
		return nil, &etf.Error{Reason: gen.Atom("too_large")}
	case 2:
		panic("broken image")
	case 3:
		s.started <- true
		<-ctx.Done()
		s.canceled <- ctx.Err()
	}
	return fmt.Append(nil, job.ID, "x", job.Width), nil
}

// callThumbnails returns an Erlang expression that calls the service. args holds gen_server:call's remaining arguments.
func callThumbnails(args string) string {
	return "gen_server:call({thumbnails, 'go@127.0.0.1'}, " + args + ")"
}

// The subtests share their nodes, because starting an Erlang node is slow.
func TestServiceBehavesLikeGenServer(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		s := &thumbnailService{b: b, g: g, started: make(chan any, 10), canceled: make(chan any, 10), messages: make(chan any, 10)}
		onMessage := node.OnMessage(func(_ context.Context, m any) { s.messages <- m })
		require.NoError(t, node.Serve(g, "thumbnails", s.handle, node.Workers(1), node.Queue(1), onMessage))
		run := func(name string, test func(*testing.T)) {
			harness.Connect(t, g, b) // the previous subtest may have disconnected
			t.Run(name, test)
		}
		run("replies with results and errors", s.testReplies)
		run("panic fails only its own call", s.testPanic)
		run("supports multi_call and sys", s.testOTPFunctions)
		run("passes casts and messages to OnMessage", s.testMessages)
		run("cancels a call whose caller is gone", s.testCancellation)
		run("rejects calls while the queue is full", s.testOverload)
		run("restarts after an exit signal", s.testRestart)
		harness.RequireQuiet(t, b)
	})
}

func (s *thumbnailService) testReplies(t *testing.T) {
	harness.Verify(t, s.b, []harness.Claim{
		{"a result is {ok, Value}", callThumbnails("#{id => 7, width => 200}"), `{ok,<<"7x200">>}`},
		{"an error is {error, Text}", callThumbnails("#{id => 0}"), `{error,<<"no such image">>}`},
		{"an error can have a term", callThumbnails("#{id => 1}"), `{error,too_large}`},
		{"an invalid request is an error", callThumbnails("#{id => x}"), `{error,<<"invalid request: id: :x doesn't fit int">>}`},
	})
}

func (s *thumbnailService) testPanic(t *testing.T) {
	harness.Verify(t, s.b, []harness.Claim{
		{"the caller exits with the reason and the stack, as for a crash",
			"{'EXIT', {{Reason, [_ | _]}, {gen_server, call, _}}} = (catch " + callThumbnails("#{id => 2}") + "), Reason",
			`{panic,<<"broken image">>}`},
		{"later calls succeed", callThumbnails("#{id => 7, width => 1}"), `{ok,<<"7x1">>}`},
	})
}

func (s *thumbnailService) testOTPFunctions(t *testing.T) {
	harness.Verify(t, s.b, harness.AboutGo([]harness.Claim{
		{"multi_call works", "gen_server:multi_call([Go], thumbnails, #{id => 7, width => 2})", `{[{'go@127.0.0.1',{ok,<<"7x2">>}}],[]}`},
		{"sys:get_status shows the service", "{status, Pid, _, _} = sys:get_status({thumbnails, Go}), node(Pid)", "'go@127.0.0.1'"},
	}))
}

func (s *thumbnailService) testMessages(t *testing.T) {
	harness.Eval(t, s.b, "ok", "Service = {thumbnails, 'go@127.0.0.1'}, gen_server:cast(Service, cast), Service ! message, ok")
	require.Equal(t, gen.Atom("cast"), harness.Receive(t, s.messages))
	require.Equal(t, gen.Atom("message"), harness.Receive(t, s.messages))
}

// Callers that time out are covered by TestTimedOutCallsFreeTheirWorkers.
func (s *thumbnailService) testCancellation(t *testing.T) {
	for _, end := range []string{"exit(whereis(caller), kill)", "erlang:disconnect_node('go@127.0.0.1')"} {
		s.b.Eval(t, "register(caller, spawn(fun() -> "+callThumbnails("#{id => 3}, infinity")+" end))")
		harness.Receive(t, s.started)
		harness.Eval(t, s.b, "true", end)
		require.Equal(t, context.Canceled, harness.Receive(t, s.canceled), end)
		harness.EvalWithin(t, s.b, "undefined", "whereis(caller)")
	}
}

// awaitLoad waits until the service has the given numbers of running and queued calls.
func (s *thumbnailService) awaitLoad(t *testing.T, running, queued int) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("the service has %d running and %d queued calls", running, queued), func() bool {
		load := s.g.Stats().Services["thumbnails"]
		return load.Running == running && load.Waiting == queued
	})
}

func (s *thumbnailService) testOverload(t *testing.T) {
	s.awaitLoad(t, 0, 0) // a canceled call keeps its worker until its function has returned
	s.b.Eval(t, "register(slow, spawn(fun() -> [spawn_link(fun() -> "+callThumbnails("#{id => 3}, infinity")+" end) || _ <- [1, 2]], "+
		"timer:sleep(infinity) end))")
	harness.Receive(t, s.started)
	s.awaitLoad(t, 1, 1)
	harness.Eval(t, s.b, "{error,overloaded}", "%s", callThumbnails("#{id => 7}"))
	harness.Eval(t, s.b, "true", "exit(whereis(slow), kill)")
	harness.EvalWithin(t, s.b, `{ok,<<"7x1">>}`, "%s", callThumbnails("#{id => 7, width => 1}"))
}

// testRestart sends the exit signal that a supervisor uses to stop its children.
func (s *thumbnailService) testRestart(t *testing.T) {
	harness.Eval(t, s.b, "shutdown",
		`process_flag(trap_exit, true), Pid = erpc:call('go@127.0.0.1', erlang, whereis, [thumbnails]), link(Pid),
		exit(Pid, shutdown), gonode_test:exited(Pid)`)
	harness.EvalWithin(t, s.b, `{error,<<"no such image">>}`, "catch %s", callThumbnails("#{}"))
}

// Rejecting a request must not affect the connection. The test also checks that chardata is exempt from the nesting limit,
// because Erlang programs often build deeply nested lists.
func TestOversizedAndMisspelledRequestsAreRejected(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		require.NoError(t, node.Serve(g, "text", func(_ context.Context, text string) (int, error) { return len(text), nil }))
		require.NoError(t, node.Serve(g, "data", func(_ context.Context, data []byte) (int, error) { return len(data), nil }))
		require.NoError(t, node.Serve(g, "term", func(_ context.Context, term any) (any, error) { return term, nil }))
		require.NoError(t,
			node.Serve(g, "strict", func(_ context.Context, job thumbnail) (int, error) { return job.Width, nil },
				node.DisallowUnknownFields()))
		harness.Connect(t, g, b)
		const (
			refused = "Refused = fun(To, Request, Why) -> {error, Text} = gen_server:call({To, Go}, Request, infinity), binary:match(Text, Why) =/= nomatch end, "
			nested  = "Nested = fun(Build) -> lists:foldl(fun(_, Inner) -> Build(Inner) end, [], lists:seq(1, 11000)) end, "
			text    = "Nested(fun(Inner) -> [Inner, <<\"x\">>] end)"
		)
		harness.Eval(
			t, b, "true",
			"register(linked, spawn(fun() -> link(erpc:call('go@127.0.0.1', erlang, whereis, [text])), receive stop -> ok end end))",
		)
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"140 MB are too much", refused + `Refused(data, binary:copy(<<"x">>, 140000000), <<"the limit (max_frame) is 134217728">>)`, "true"},
			{"so is a term with 11,000 levels", refused + nested + `Refused(term, Nested(fun(Inner) -> {Inner} end), <<"nested too deeply">>)`, "true"},
			{"but not text, as a string", nested + "gen_server:call({text, Go}, " + text + ")", "{ok,11000}"},
			{"and not as bytes", nested + "gen_server:call({data, Go}, " + text + ")", "{ok,11000}"},
			{"an integer of 65 KiB comes back", "N = 1 bsl (8 * 65 * 1024), {ok, N} =:= gen_server:call({term, Go}, N)", "true"},
			{"a misspelled key can be refused", "gen_server:call({strict, Go}, #{id => 7, widht => 200})",
				`{error,<<"invalid request: unknown key widht: did you mean width?">>}`},
			{"others are accepted", "gen_server:call({strict, Go}, #{id => 7, width => 200})", "{ok,200}"},
			{"all that time, the nodes were connected", "is_pid(whereis(linked))", "true"},
		}))
		harness.RequireQuiet(t, b)
	})
}

func TestTimedOutCallsFreeTheirWorkers(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		require.NoError(t, node.Serve(g, "sleeper", func(ctx context.Context, how gen.Atom) (any, error) {
			if how == "forever" {
				<-ctx.Done()
			}
			return how, nil
		}, node.Workers(4)))
		harness.Connect(t, g, b)
		harness.Eval(t, b, "100", `Call = fun() -> gen_server:call({sleeper, 'go@127.0.0.1'}, forever, 100) end,
			Callers = [spawn_monitor(Call) || _ <- lists:seq(1, 100)], length([{timeout, _} = gonode_test:down(Ref) || {_, Ref} <- Callers])`)
		harness.Eval(t, b, "{ok,briefly}", "gen_server:call({sleeper, 'go@127.0.0.1'}, briefly)")
		harness.RequireQuiet(t, b)
	})
}

// The test includes panics during casts, which are never reported to the sender.
func TestPanicsAreLoggedWithStack(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		var log harness.SyncBuffer
		b, g := c.Beam("b"), c.GoNode("go", func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		fail := func(_ context.Context, how string) (any, error) { panic(how) }
		require.NoError(t, g.Export("go", "fail", fail))
		require.NoError(t, node.Serve(g, "service", fail, node.OnMessage(func(ctx context.Context, how string) { _, _ = fail(ctx, how) })))
		for _, call := range []string{
			`rpc:cast('go@127.0.0.1', go, fail, [<<"rpc:cast">>])`,
			`erpc:cast('go@127.0.0.1', go, fail, [<<"erpc:cast">>])`,
			`catch erpc:call('go@127.0.0.1', go, fail, [<<"erpc:call">>])`,
			`gen_server:cast({service, 'go@127.0.0.1'}, <<"gen_server:cast">>)`,
			`catch gen_server:call({service, 'go@127.0.0.1'}, <<"gen_server:call">>)`,
		} {
			b.Eval(t, call)
			function := regexp.MustCompile(`<<"(.*)">>`).FindStringSubmatch(call)[1]
			logged := regexp.MustCompile("level=ERROR msg=\"panic in .*panic=.*" + function + ".* stack=.*serve_test.go")
			harness.Eventually(t, call+" is in the log", func() bool { return logged.MatchString(log.String()) })
		}
		harness.RequireQuiet(t, b)
	})
}

func TestDrainFinishesRunningCallsAndRejectsNewOnes(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		started, release := make(chan any, 2), make(chan struct{})
		work := func(context.Context, int) (string, error) {
			started <- true
			<-release
			return "done", nil
		}
		require.NoError(t, node.Serve(g, "service", work))
		require.NoError(t, g.Export("go", "work", work))
		harness.Eval(t, b, "true", `register(callers, spawn(fun() ->
			Server = gen_server:send_request({service, 'go@127.0.0.1'}, 1), Function = erpc:send_request('go@127.0.0.1', go, work, [1]),
			Answers = {gen_server:wait_response(Server, 30000), erpc:receive_response(Function)},
			receive From -> From ! {answers, Answers} end end))`)
		harness.Receive(t, started)
		harness.Receive(t, started)
		drained := make(chan error, 1)
		go func() { drained <- g.Drain(harness.Context(t)) }() // returns when the running calls have finished
		harness.Eventually(t, "the node is not ready", func() bool { return g.Ready() != nil })
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"a call fails at once", "{'EXIT', {Reason, _}} = (catch gen_server:call({service, Go}, 1)), Reason", "noproc"},
			{"erpc fails as if the node was gone", "try erpc:call(Go, go, work, [1]) catch error:Reason -> Reason end", "{erpc,noconnection}"},
			{"rpc fails as if the node was gone", "rpc:call(Go, go, work, [1])", "{badrpc,nodedown}"},
			{"multi_call leaves it out", "gen_server:multi_call([Go], service, 1)", "{[],['go@127.0.0.1']}"},
		}))
		close(release)
		require.NoError(t, <-drained)
		harness.Eval(t, b, `{{reply,{ok,<<"done">>}},<<"done">>}`, "callers ! self(), receive {answers, Answers} -> Answers end")
		harness.RequireQuiet(t, b)
	})
}

// 1,000 processes call two nodes, which are restarted in turn. Each call must either be answered, or fail in a way that lets
// the caller try the other node. If a node runs a call and then stops, its reply must arrive, so that the call isn't
// repeated.
//
// One kind of repetition is allowed. If a node restarts at just the wrong moment, gen_server:call monitors the service over
// the old connection but sends the call over the new one. The restarted node runs the call, but the caller sees the old
// connection go down, and retries.
func TestRestartUnderLoadLosesNoCalls(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		var mu sync.Mutex
		runs := make(map[int]*node.Node) // the last node that ran a call
		var lost []int                   // calls that ran again after that node had stopped
		start := func(name string) *node.Node {
			n, err := c.TryGoNode(name, harness.Quietly)
			require.NoError(t, err)
			require.NoError(t, node.Serve(n, "numbers", func(_ context.Context, number int) (int, error) {
				mu.Lock()
				defer mu.Unlock()
				if before := runs[number]; before != nil && before.Ready() != nil {
					lost = append(lost, number)
				}
				runs[number] = n
				return number, nil
			}, node.Queue(2000)))
			return n
		}
		nodes := []*node.Node{start("one"), start("two")}
		harness.Eval(t, b, "true",
			"register(callers, spawn(fun() -> Callers = gonode_callers:start(numbers, ['one@127.0.0.1', 'two@127.0.0.1'], 1000), "+
				"receive {stop, From} -> From ! {calls, gonode_callers:stop(Callers)} end end))")
		running := func() int {
			mu.Lock()
			defer mu.Unlock()
			return len(runs)
		}
		for i := range 10 {
			before := running()
			harness.Eventually(t, "calls go on", func() bool { return running() > before+1000 })
			n := nodes[i%2]
			harness.Shutdown(t, n)
			nodes[i%2] = start([]string{"one", "two"}[i%2])
		}
		answered, err := strconv.Atoi(b.Eval(t, "callers ! {stop, self()}, receive {calls, N} -> N after 60000 -> timeout end"))
		require.NoError(t, err)
		for _, n := range nodes {
			harness.Shutdown(t, n)
		}
		require.Len(t, runs, answered)
		require.Empty(t, lost)
	})
}
