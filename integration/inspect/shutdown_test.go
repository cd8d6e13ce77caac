package inspect

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/node"
)

// The node starts its distribution at run time, as RabbitMQ does, so its connections close before kernel_safe_sup exits.
// Each step waits for the watcher's helper, which can miss the exit of an application that it is just joining.
func TestShutdownIsCleanAfterApplicationsHaveStopped(t *testing.T) {
	needs.Long(t)
	for name, apps := range map[string][2]string{"in order": {"plugin", "broker"}, "out of order": {"broker", "plugin"}} {
		t.Run(name, func(t *testing.T) {
			harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
				shop := c.Beam("shop", func(o *beam.Options) {
					o.Name = ""
					o.Args = []string{"-kernel", "inet_dist_use_interface", "{127,0,0,1}"}
				})
				harness.Eval(t, shop, "true", "{ok, _} = net_kernel:start(['shop@127.0.0.1', longnames]), erlang:set_cookie(node(), '%s')", harness.Cookie)
				s := surveyStoppingNode(c, shop)
				harness.Eval(t, shop, "ok", `First = gonode_stopping:watcher(plugin),
					application:stop(%[1]s),
					Next = gonode_stopping:await_next_watcher(First),
					Next = gonode_stopping:watcher(%[2]s),
					application:stop(%[2]s),
					Next = gonode_stopping:watcher(listeners),
					spawn(init, stop, []), ok`, apps[0], apps[1])
				require.Equal(t, health.Stopped, awaitEnding(t, s))
			})
		})
	}
}

// A node that fails between two runs of watch.erl looks as if it was shut down. So the run that follows a change must go
// on, however many applications stop.
func TestWatcherOutlastsFurtherChanges(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		s := surveyStoppingNode(c, shop)
		harness.Eval(t, shop, "running", `First = gonode_stopping:watcher(plugin),
			application:stop(plugin),
			Ref = monitor(process, gonode_stopping:await_next_watcher(First)),
			application:stop(broker),
			receive {'DOWN', Ref, _, _, _} -> returned after 1000 -> running end`)
		harness.Eval(t, shop, "ok", "spawn(fun() -> exit(whereis(listeners), kill) end), ok")
		require.Equal(t, health.GaveUp, awaitEnding(t, s))
	})
}

// OTP 29 closes its connections right after the last application has stopped, so a report must not wait for that. Here,
// one application never stops.
func TestFailureIsReportedWhileApplicationsAreStopping(t *testing.T) {
	needs.Long(t)
	for name, hung := range map[string]string{"the next one hangs": "broker", "the last one hangs": "library"} {
		t.Run(name, func(t *testing.T) {
			harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
				shop := c.Beam("shop")
				s := surveyStoppingNode(c, shop)
				harness.Eval(t, shop, "ok", `gonode_stopping:watcher(plugin),
					spawn(fun() ->
						erlang:suspend_process(whereis(%s)),
						exit(whereis(plugin), kill),
						timer:sleep(infinity)
					end), ok`, hung)
				harness.Eventually(t, "the failure is known", func() bool {
					found, _, _ := s.Cluster()
					return slices.ContainsFunc(found.Nodes, func(n health.Node) bool { return n.Failing })
				})
				shop.Kill()
				require.Equal(t, health.GaveUp, awaitEnding(t, s))
			})
		})
	}
}

// A failed node stays connected for as long as one of its applications takes to stop, and its requests fail meanwhile.
func TestErrorsAreCountedOnFailedNodeThatHangs(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		shop := c.Beam("shop")
		s := surveyStoppingNode(c, shop)
		harness.Eval(t, shop, "ok", `First = gonode_stopping:watcher(plugin),
			Fail = fun Fail() -> logger:error("a request has failed"), timer:sleep(50), Fail() end,
			spawn(fun() ->
				erlang:suspend_process(whereis(library)),
				exit(whereis(plugin), kill),
				gonode_stopping:await_next_watcher(First),
				Fail()
			end), ok`)
		harness.Eventually(t, "the errors are reported", func() bool {
			found, _, _ := s.Cluster()
			return slices.ContainsFunc(health.Find(found), func(p health.Problem) bool { return p.Kind == health.KindErrors })
		})
		shop.Kill()
		require.Equal(t, health.GaveUp, awaitEnding(t, s))
	})
}

// On a busy node, an application takes so long to exit that watch.erl has returned before the node shuts down.
func TestEndingOfBusyNode(t *testing.T) {
	needs.Long(t)
	for want, stop := range map[health.Ending]string{health.GaveUp: "exit(whereis(plugin), kill)", health.Stopped: "init:stop()"} {
		t.Run(string(want), func(t *testing.T) {
			harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
				shop := c.Beam("shop", func(o *beam.Options) { o.Args = append(o.Args, "+S", "1:1") })
				s := surveyNode(c, shop, "gonode_stopping:run_plugin()")
				harness.Eval(t, shop, "ok", `gonode_stopping:watcher(plugin),
					gonode_stopping:await_ending_watcher(),
					spawn(fun() -> gonode_stopping:spin(200), %s end), ok`, stop)
				require.Equal(t, want, awaitEnding(t, s))
			})
		})
	}
}

// surveyStoppingNode starts the applications of gonode_stopping.erl on shop, and surveys it until the test ends.
func surveyStoppingNode(c *harness.Cluster, shop *beam.Node) *survey.Survey {
	return surveyNode(c, shop, "gonode_stopping:run()")
}

// surveyNode evaluates setup on shop, and surveys it until the test ends.
func surveyNode(c *harness.Cluster, shop *beam.Node, setup string) *survey.Survey {
	harness.Eval(c.T, shop, "ok", "%s", setup)
	look := c.GoNode("look", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
	require.NoError(c.T, look.Connect(harness.Context(c.T), "shop@127.0.0.1"))
	s := survey.New(survey.Config{Node: look})
	done := make(chan struct{})
	go func() { // exits when the test ends
		defer close(done)
		s.Run(c.T.Context())
	}()
	c.T.Cleanup(func() { <-done })
	return s
}

// awaitEnding waits until the survey's only node has gone, and returns how it ended.
func awaitEnding(t *testing.T, s *survey.Survey) health.Ending {
	var found health.Cluster
	harness.Eventually(t, "the node has gone", func() bool {
		s.Wake()
		found, _, _ = s.Cluster()
		return len(found.Gone) > 0
	})
	return found.Gone[0].Ending
}
