package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/format/eventjson"
	"gonode/internal/inspect/health"
	"gonode/node"
)

// A shop is a cluster of Erlang nodes that run an application. A Go node finds them in a file, and pages for them.
type shop struct {
	t       *testing.T
	cluster *harness.Cluster
	prom    *prometheus // nil if the alerts aren't checked
	pager   pager
	goNode  *harness.Program
	file    string
	nodes   map[string]*beam.Node
}

// newShop starts the nodes shop1 and shop2, and then the Go node.
func newShop(c *harness.Cluster, prom *prometheus) *shop {
	s := &shop{t: c.T, cluster: c, prom: prom, pager: newPager(c.T), file: filepath.Join(c.T.TempDir(), "nodes")}
	s.nodes = map[string]*beam.Node{}
	s.list("shop1", "shop2")
	s.start("shop1")
	s.start("shop2")
	s.goNode = c.Gonode(fmt.Sprintf("run --name pager@127.0.0.1 --set mesh_interval=1s --strategy file -O path=%s --http unix:%s%s",
		s.file, httpSocket(c, "pager"), s.pager.flag()))
	harness.Eventually(c.T, "the Go node has started", func() bool { return strings.Contains(s.goNode.Stderr.String(), "HTTP server started") })
	if prom != nil {
		prom.scrape(c, "pager")
	}
	s.awaitScan("shop1")
	s.awaitScan("shop2")
	return s
}

// list sets the nodes that discovery finds.
func (s *shop) list(names ...string) {
	var text strings.Builder
	for _, name := range names {
		text.WriteString(name + "@127.0.0.1\n")
	}
	require.NoError(s.t, os.WriteFile(s.file+".new", []byte(text.String()), 0o600))
	require.NoError(s.t, os.Rename(s.file+".new", s.file))
}

// allowPartitions keeps global from disconnecting nodes, because no libcluster reconnects them here. All nodes need it,
// since a node with another setting causes a warning.
func allowPartitions(o *beam.Options) {
	o.Args = []string{"-kernel", "prevent_overlapping_partitions", "false"}
}

// asScript keeps a node in its start command, as `mix run` does.
func asScript(o *beam.Options) {
	o.Args = append(o.Args, "-eval", "gonode_test:main(), timer:sleep(infinity).")
}

// start starts a node that runs the application, and connects it to the other Erlang nodes.
func (s *shop) start(name string, options ...func(*beam.Options)) {
	b := s.cluster.Beam(name, append([]func(*beam.Options){allowPartitions}, options...)...)
	harness.Eval(s.t, b, "ok", `ok = application:load({application, shop, [{vsn, "1"}]}), application:start(shop)`)
	for _, other := range s.nodes {
		select {
		case <-other.Done():
		default:
			harness.EvalWithin(s.t, b, "true", "net_kernel:connect_node('%s')", other.Name())
		}
	}
	s.nodes[name] = b
}

// awaitScan waits until the health checks know that a node runs the application, and would notice its shutdown.
func (s *shop) awaitScan(name string) {
	operator := s.cluster.Operator(httpSocket(s.cluster, "pager"))
	harness.Eventually(s.t, "the health checks have scanned "+name, func() bool {
		figures := operator.Member(name + "@127.0.0.1").Figures
		return figures != nil && figures.Version == "shop 1"
	})
	awaitShutdownMonitor(s.t, s.nodes[name])
}

// awaitShutdownMonitor waits until the health checks can tell a node's shutdown from a crash.
func awaitShutdownMonitor(t *testing.T, b *beam.Node) {
	harness.EvalWithin(t, b, "true",
		"lists:any(fun(P) -> is_pid(P) andalso node(P) =/= node() end, element(2, process_info(whereis(kernel_safe_sup), monitored_by)))")
}

// scaleUp adds shop3. It lists the node only when it runs, because a slow start would be reported.
func (s *shop) scaleUp() {
	s.start("shop3")
	s.list("shop1", "shop2", "shop3")
	harness.Eventually(s.t, "discovery lists shop3", func() bool {
		member := s.cluster.Operator(httpSocket(s.cluster, "pager")).Member("shop3@127.0.0.1")
		return slices.ContainsFunc(member.Sources, func(source string) bool { return source != "mesh" })
	})
	s.awaitScan("shop3")
}

func (s *shop) stop(name string) { require.NoError(s.t, s.nodes[name].Leave(harness.Context(s.t))) }

// pages waits for a problem and its alert, calls repair, and checks that both end and that there were no others.
func (s *shop) pages(problem, alert string, repair func()) {
	s.t.Helper()
	s.prom.fires(s.t, alert)
	repair()
	s.prom.clears(s.t, alert)
	s.pager.check(s.t, problem)
}

func (s *shop) pagesForMissing(name string, repair func()) {
	s.t.Helper()
	s.pages("missing "+name+"@127.0.0.1", "GonodeNodeProblem: "+name+"@127.0.0.1 has a problem: missing", repair)
}

// releaseCannotBoot shuts down all nodes, which discovery still lists.
func (s *shop) releaseCannotBoot() {
	s.stop("shop2")
	s.stop("shop1")
	s.pagesForMissing("shop1", func() {
		s.start("shop1")
		s.start("shop2")
	})
}

func (s *shop) killAfterScaleUp() {
	s.scaleUp()
	s.nodes["shop1"].Kill()
	s.pagesForMissing("shop1", func() { s.start("shop1") })
}

// rollback removes a new node that has crashed, and doesn't replace it.
func (s *shop) rollback() {
	s.scaleUp()
	s.nodes["shop3"].Kill()
	s.pagesForMissing("shop3", func() { s.list("shop1", "shop2") })
}

// replacementLacksLibrary kills a node that has started an application on first use.
func (s *shop) replacementLacksLibrary() {
	harness.Eval(s.t, s.nodes["shop1"], "ok", `ok = application:load({application, tool, [{vsn, "1"}]}), application:start(tool)`)
	operator := s.cluster.Operator(httpSocket(s.cluster, "pager"))
	harness.Eventually(s.t, "the health checks have found the library", func() bool {
		return operator.Member("shop1@127.0.0.1").Figures.Version == "tool 1"
	})
	s.nodes["shop1"].Kill()
	s.list("shop2")
	s.pagesForMissing("shop1", func() {
		s.start("shop3")
		s.list("shop2", "shop3")
	})
}

func (s *shop) lastingGap() {
	harness.Eval(s.t, s.nodes["shop1"], "true", "erlang:disconnect_node('shop2@127.0.0.1')")
	s.pages("gap shop1@127.0.0.1", "GonodeNodeProblem: The cluster has a problem: gap", func() {
		harness.Eval(s.t, s.nodes["shop1"], "true", "net_kernel:connect_node('shop2@127.0.0.1')")
	})
}

// goProgramCannotBoot shuts down a Go program that discovery still lists, while the Erlang nodes keep running.
func (s *shop) goProgramCannotBoot() {
	const run = "run --name api@127.0.0.1 --strategy local-epmd -O interval=200ms"
	s.list("shop1", "shop2", "api")
	api := s.cluster.Gonode(run)
	s.prom.sees(s.t, fmt.Sprintf(`gonode_node_processes{cluster=%q,node="api@127.0.0.1"}`, s.t.Name()))
	api.Stop(syscall.SIGTERM)
	s.pagesForMissing("api", func() { s.cluster.Gonode(run) })
}

const pricesAlert = "GonodeServiceProblem: Callers give up waiting for service prices on prices@127.0.0.1"

// stuckPrices starts a service whose database has stopped responding. It passes on its context, so no queue builds up.
func (s *shop) stuckPrices() (repair func()) {
	s.list("shop1", "shop2", "prices")
	prices := scrapedNode(s.cluster, s.prom, "prices")
	repaired, repair := context.WithCancel(s.t.Context())
	require.NoError(s.t, node.Serve(prices, "prices", func(ctx context.Context, _ int) (int, error) {
		select {
		case <-repaired.Done():
		case <-ctx.Done():
		}
		return 0, ctx.Err()
	}))
	harness.Connect(s.t, prices, s.nodes["shop1"], s.nodes["shop2"])
	return repair
}

func (s *shop) callersGiveUp() {
	repair := s.stuckPrices()
	harness.Eval(s.t, s.nodes["shop1"], "3", `length([spawn(fun Call() ->
		catch gen_server:call({prices, 'prices@127.0.0.1'}, 1, 1000), timer:sleep(250), Call() end) || _ <- lists:seq(1, 3)])`)
	s.pages("service prices@127.0.0.1", pricesAlert, repair)
}

// patientCallers makes two calls a second with a long timeout, so that the callers pile up before the first gives up.
func (s *shop) patientCallers() {
	repair := s.stuckPrices()
	harness.Eval(s.t, s.nodes["shop1"], "true", `is_pid(spawn(fun Call() ->
		spawn(fun() -> catch gen_server:call({prices, 'prices@127.0.0.1'}, 1, 45000) end), timer:sleep(500), Call() end))`)
	s.prom.fires(s.t, pricesAlert)
	repair()
	s.prom.clears(s.t, pricesAlert)
	s.pager.check(s.t, "service prices@127.0.0.1", "waiting shop1@127.0.0.1")
	for _, e := range s.pager.events(s.t, eventjson.Problem) {
		if e.Problem == health.KindWaiting {
			require.Equal(s.t, health.Warn, e.Level, "the callers have no incident of their own")
		}
	}
}

// visitorsAndDrainingNode runs a job and a shell that end with halt, and replaces a node in the way that Kubernetes and
// libcluster do. None of that may cause a problem.
func (s *shop) visitorsAndDrainingNode() {
	s.start("backfill", asScript)
	s.awaitScan("backfill")
	shell := s.cluster.Beam("remsh", allowPartitions)
	harness.EvalWithin(s.t, shell, "true", "net_kernel:connect_node('shop2@127.0.0.1')")
	s.goNode.Prints("up +remsh@")
	shell.Halt()
	s.nodes["backfill"].Halt()

	s.scaleUp()
	s.list("shop2", "shop3")
	harness.Eval(s.t, s.nodes["shop1"], "true",
		"erlang:disconnect_node('shop2@127.0.0.1'), timer:sleep(5000), net_kernel:connect_node('shop2@127.0.0.1')")
	s.stop("shop1")
	operator := s.cluster.Operator(httpSocket(s.cluster, "pager"))
	harness.Eventually(s.t, "the health checks have lost shop1", func() bool {
		return regexp.MustCompile(`shop1\S* left the cluster`).MatchString(operator.Get("/members"))
	})
	s.pager.check(s.t)
}
