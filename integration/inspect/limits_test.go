package inspect

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/inspect/survey"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

// A node at its process limit halts when it opens or accepts a connection, and logs an error for each query.
func TestNodeAtProcessLimitIsReportedAndUnharmed(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		web, jobs := startWebAndJobs(c, "+P", "1024")
		pager := startPager(c, web, jobs)
		harness.Eval(t, web, "ok", "gonode_limits:fill('%s', processes)", jobs.Name())

		inspectThroughWeb(c, jobs, "jobs can't start any more processes")
		requireReports(c, "gonode members", []string{"jobs@127.0.0.1 couldn't be queried: it can't start any more processes"}, func() string {
			members := c.Gonode("members web@127.0.0.1")
			members.Exits(0)
			return members.Stderr.String()
		})
		requireUnharmed(t, web, jobs)
		harness.Eventually(t, "the pager logs the node's message", func() bool {
			return strings.Contains(pager.Stderr.String(), `msg="Too many processes"`)
		})
	})
}

func TestNodeAtPortLimitIsReportedAndUnharmed(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		web, jobs := startWebAndJobs(c, "+Q", "1024")
		startPager(c, web, jobs)
		harness.Eval(t, web, "ok", "gonode_limits:fill('%s', ports)", jobs.Name())
		// Doctor has to explain why jobs isn't connected to this node.
		harness.Eval(t, c.Beam("late", withoutMesh), "true", "net_kernel:connect_node('%s')", web.Name())

		inspectThroughWeb(c, jobs, "jobs is using 1,024 of its 1,024 ports",
			"jobs@127.0.0.1 can't open a socket: its port table is full (erl +Q)")
		members := c.Gonode("members web@127.0.0.1")
		members.Exits(0)
		require.Regexp(t, `(?m)^jobs@127.0.0.1 +up +visible`, members.Stdout.String())
		requireUnharmed(t, web, jobs)
	})
}

// A peer at its process limit sends such an event to the gateway for each relayed query.
func TestErrorsOfRelayedQueriesAreNotCountedForGateway(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "27" {
			return // gonode can't count logged errors before OTP 27
		}
		harness.Eval(t, c.Beam("shop"), "ok", `gonode_crashes:when_traced({logger_std_h, log, 2}, fun() ->
			[logger:error("~s~n", ["Too many processes\n"], #{gl => whereis(Leader), error_logger => #{emulator => true}})
				|| Leader <- [init, user], _ <- lists:seq(1, 7)]
		end)`)
		require.Equal(t, int64(7), countErrors(c, 7).Count)
	})
}

func TestRelayedQueriesAreNotListedOnGateway(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release >= "27" {
			return // only older releases recognize queries by their group leader
		}
		web, jobs := startWebAndJobs(c)
		s := survey.New(survey.Config{Node: c.GoNode("look", func(cfg *node.Config) { cfg.Hidden = true }), Seed: web.Name()})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = s.Caller(jobs.Name(), harness.Patience)(ctx, "timer", "sleep", nil, gen.Atom("infinity")) }) // ends with ctx
		defer running.Wait()
		defer cancel()
		harness.EvalWithin(t, web, "true", "[] =/= [P || P <- processes(), {_, {erpc, call, 5}} <- [process_info(P, current_function)]]")

		type process struct{ Initial string }
		var top struct{ Busiest []process }
		require.NoError(t, survey.Sample{Order: "memory", Lines: 200}.Take(ctx, s.Caller(web.Name(), harness.Patience), &top))
		require.NotEmpty(t, top.Busiest)
		require.NotContains(t, top.Busiest, process{"erpc:execute_call/4"})
	})
}

func withoutMesh(o *beam.Options) { o.Args = append(o.Args, "-connect_all", "false") }

// startWebAndJobs starts two connected nodes. The arguments lower a limit of jobs.
func startWebAndJobs(c *harness.Cluster, args ...string) (web, jobs *beam.Node) {
	c.T.Helper()
	web = c.Beam("web", withoutMesh)
	jobs = c.Beam("jobs", func(o *beam.Options) { o.Args = args }, withoutMesh)
	harness.Eval(c.T, jobs, "ok", "true = net_kernel:connect_node('%s'), gonode_limits:start()", web.Name())
	return web, jobs
}

func pagesFile(c *harness.Cluster) string { return filepath.Join(c.Sockets, "pages") }

// startPager starts a Go node that appends problems to pagesFile, and waits until it is connected to the nodes. It has to
// connect before a node reaches its limit.
func startPager(c *harness.Cluster, nodes ...*beam.Node) *harness.Program {
	c.T.Helper()
	require.NoError(c.T, os.WriteFile(pagesFile(c), nil, 0o600))
	pager := c.Gonode("run --name pager@127.0.0.1 --hidden --strategy epmd --hosts web@127.0.0.1,jobs@127.0.0.1 " +
		"--hook 'bad_problem=cat >> " + pagesFile(c) + "'")
	for _, n := range nodes {
		harness.EvalWithin(c.T, n, "true", "net_kernel:node_info('pager@127.0.0.1', state) =:= {ok, up}")
		n.Eval(c.T, "[sys:get_state(Server, infinity) || Server <- [net_kernel, rex, global_name_server]], ok") // they may spawn for a new peer
	}
	return pager
}

// inspectThroughWeb points doctor, top and the dashboard at web. It waits until doctor, the dashboard and the pager have
// reported the problem of jobs. Doctor must also report the details.
func inspectThroughWeb(c *harness.Cluster, jobs *beam.Node, problem string, details ...string) {
	c.T.Helper()
	await := func(command string, output func() string, more ...string) {
		c.T.Helper()
		requireReports(c, command, append([]string{problem}, more...), func() string {
			time.Sleep(100 * time.Millisecond)
			requireRunning(c.T, jobs)
			return output()
		})
	}
	opened := c.Gonode(fmt.Sprintf("open web@127.0.0.1 --http %d", freeport.Get()))
	await("gonode doctor", func() string { return runDoctorOf(c, "web", 1) }, details...)
	await("gonode open", func() (text string) {
		for _, p := range membersOf(opened).Problems {
			text += p.Text + "\n"
		}
		return text
	})
	opened.Stop(syscall.SIGINT)
	c.Gonode("top -n 1 --interval 10ms web@127.0.0.1").Exits(0)
	await("the pager", func() string {
		pages, err := os.ReadFile(pagesFile(c))
		require.NoError(c.T, err)
		return string(pages)
	})
}

func requireRunning(t *testing.T, n *beam.Node) {
	t.Helper()
	select {
	case <-n.Done():
		require.FailNow(t, n.Name()+" has halted")
	default:
	}
}

// requireUnharmed checks that jobs still responds, and that neither node has logged much.
func requireUnharmed(t *testing.T, web, jobs *beam.Node) {
	t.Helper()
	harness.Eval(t, web, "pong", "net_adm:ping('%s')", jobs.Name())
	require.Less(t, strings.Count(jobs.Log(), "tracked: "), 200, "events in the log of jobs")
	require.Less(t, strings.Count(web.Log(), " REPORT===="), 200, "events in the log of web")
}
