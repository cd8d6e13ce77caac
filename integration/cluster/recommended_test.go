package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/internal/format/eventjson"
	"gonode/internal/inspect/health"
)

// TestRecommendedSetUpsPageOnlyForCrash runs the set-ups that the manual recommends side by side, each with its own epmd.
// None may page until one of its nodes is killed.
func TestRecommendedSetUpsPageOnlyForCrash(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		require.NoError(t, harness.BuildCommand())
		rows := []struct {
			name  string
			start func(*setUp) (victim *beam.Node)
		}{
			{"two forming nodes", (*setUp).twoFormingNodes},
			{"separate topologies", (*setUp).separateTopologies},
			{"form_exclude", (*setUp).excludedNodes},
			{"short net_ticktime", (*setUp).shortTickTime},
			{"service recipes", (*setUp).serviceRecipes},
		}
		setUps, victims := make([]*setUp, len(rows)), make([]*beam.Node, len(rows))
		for i, row := range rows {
			setUps[i] = &setUp{Cluster: harness.NewCluster(t, c.Release)}
			victims[i] = row.start(setUps[i])
		}

		// No event shows that a page won't come. The slowest false one would be a gap, which takes up to 27 seconds.
		time.Sleep(30 * time.Second)
		for _, victim := range victims {
			victim.Kill()
		}

		for i, row := range rows {
			t.Run(row.name, func(t *testing.T) {
				crash := health.KindMissing + " " + victims[i].Name()
				for _, p := range setUps[i].pagers {
					harness.Eventually(t, "the crash is paged", func() bool { return slices.Contains(p.pages(t), crash) })
					require.Equal(t, []string{crash}, p.pages(t))
				}
			})
		}
	})
}

// TestSecondTopologyWatchesExcludedNode follows the recipe in docs/paging.md. Of two excluded nodes, legacy connects by itself,
// and batch never connects. Only the loss of legacy's connection may page.
func TestSecondTopologyWatchesExcludedNode(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		_, section, _ := strings.Cut(harness.ReadFile(t, "docs/paging.md"), "\n## Excluded nodes\n")
		local := strings.NewReplacer("dns, query: shop.internal", "local-epmd", "10.1.2.7", "127.0.0.1")
		s := &setUp{Cluster: c}
		flags := "-f " + s.write("gonode.yaml", local.Replace(manual.Blocks(section, "yaml")[0]))

		c.Beam("batch")
		shop, legacy := c.Beam("shop"), c.Beam("legacy")
		harness.Eval(t, legacy, "ok", "true = net_kernel:connect_node('%s'), global:sync()", shop.Name())
		for _, p := range []*harness.Program{s.startPager("go1", flags), s.startPager("go2", flags)} {
			awaitOutput(p, "up +batch@", "up +shop@", "up +legacy@", "lacks form")
		}
		harness.Eval(t, legacy, "true", "disconnect_node('%s')", shop.Name())

		// batch has been disconnected for longer, so a false page would be due no later than the true one.
		for _, p := range s.pagers {
			var gaps []eventjson.Event
			harness.Eventually(t, "a gap is paged", func() bool {
				gaps = slices.DeleteFunc(p.events(t, eventjson.Problem), func(e eventjson.Event) bool { return e.Problem != health.KindGap })
				return len(gaps) > 0
			})
			require.Len(t, gaps, 1)
			require.Regexp(t, "(legacy and shop|shop and legacy) aren't connected", gaps[0].Text)
		}
	})
}

// pages returns the kind and node of each problem so far, except for the kinds that a busy machine can cause.
func (p pager) pages(t *testing.T) (pages []string) {
	for _, e := range p.events(t, eventjson.Problem) {
		if e.Problem != health.KindSilent && e.Problem != health.KindOverload {
			pages = append(pages, e.Problem+" "+e.Node)
		}
	}
	return pages
}

// setUp is a cluster with Go nodes that page.
type setUp struct {
	*harness.Cluster
	pagers []pager
}

// startPager starts a Go node with a bad_problem hook.
func (s *setUp) startPager(name, flags string) *harness.Program {
	p := newPager(s.T)
	s.pagers = append(s.pagers, p)
	return s.Gonode(fmt.Sprintf(`run --name %s@127.0.0.1 --hook 'bad_problem=cat >> "%s"' %s`, name, p, flags))
}

// write replaces a file of the set-up, and returns its path.
func (s *setUp) write(name, text string) string {
	path := filepath.Join(s.Sockets, name)
	require.NoError(s.T, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(s.T, os.Rename(path+".new", path))
	return path
}

// awaitOutput waits until a Go node has printed or logged a match for each pattern, in any order.
func awaitOutput(p *harness.Program, patterns ...string) {
	for _, pattern := range patterns {
		re := regexp.MustCompile(pattern)
		harness.Eventually(p.T, "the output has "+pattern, func() bool { return re.MatchString(p.Stdout.String() + p.Stderr.String()) })
	}
}

func (s *setUp) twoFormingNodes() *beam.Node {
	nodes := []*beam.Node{s.Beam("shop1"), s.Beam("shop2")}
	const flags = "--strategy local-epmd --form"
	for _, p := range []*harness.Program{s.startPager("go1", flags), s.startPager("go2", flags)} {
		awaitOutput(p, "up +shop1@", "up +shop2@")
	}
	awaitMesh(s.T, nodes)
	return nodes[0]
}

func (s *setUp) separateTopologies() *beam.Node {
	shop := []*beam.Node{s.Beam("shop1"), s.Beam("shop2")}
	jobs := s.Beam("jobs")
	p := s.startPager("go", "-f "+s.write("gonode.yaml", `topologies:
  shop: {strategy: epmd, hosts: [shop1@127.0.0.1, shop2@127.0.0.1], form: true}
  jobs: {strategy: epmd, hosts: [jobs@127.0.0.1], form: true}`))
	awaitOutput(p, "up +jobs@")
	awaitMesh(s.T, shop)
	return jobs
}

// excludedNodes has one node that never joins, and one that is taken out of the cluster as docs/troubleshooting.md describes.
func (s *setUp) excludedNodes() *beam.Node {
	configure := func(patterns string) string {
		return s.write("gonode.yaml", "topologies: {shop: {strategy: local-epmd, form: true, form_exclude: ["+patterns+"]}}")
	}
	shop, leaver := s.Beam("shop"), s.Beam("leaver")
	s.Beam("batch")
	p := s.startPager("go", "-f "+configure(`"batch@*"`))
	awaitOutput(p, "up +batch@")
	awaitMesh(s.T, []*beam.Node{shop, leaver})

	configure(`"batch@*", "leaver@*"`)
	require.NoError(s.T, p.Cmd.Process.Signal(syscall.SIGHUP))
	awaitOutput(p, "configuration reloaded")
	// global:sync/0 can return while global still holds its lock. Unlocking after the disconnect would reconnect the nodes.
	harness.Eval(s.T, leaver, "ok", "global:sync(), global:trans({global, self()}, fun() -> ok end)")
	leaver.Eval(s.T, `case erlang:function_exported(global, disconnect, 0) of
		true -> global:disconnect();
		false -> disconnect_node('shop@127.0.0.1') % before OTP 25.1
	end`)
	harness.EvalWithin(s.T, shop, "[]", "nodes()")
	return shop
}

// shortTickTime has a node that is busy when the Go node connects, so that the Go node is inspected before it has adopted
// the value.
func (s *setUp) shortTickTime() *beam.Node {
	p := s.startPager("go", "--form --strategy file -O interval=200ms -O path="+s.write("nodes", ""))
	shop := s.Beam("shop", func(o *beam.Options) { o.Args = []string{"+S", "1:1", "-kernel", "net_ticktime", "15"} })
	harness.Eval(s.T, shop, "armed", `Parent = self(),
		spawn(fun() ->
			net_kernel:monitor_nodes(true, [{node_type, all}]),
			process_flag(priority, max),
			Parent ! armed,
			receive {nodeup, _, _} -> ok end,
			End = erlang:monotonic_time(millisecond) + 2000,
			(fun Spin() -> erlang:monotonic_time(millisecond) > End orelse Spin() end)()
		end),
		receive armed -> armed end`)
	s.write("nodes", shop.Name())
	awaitOutput(p, "up +shop@")
	return shop
}

// serviceRecipes runs a service with the flags of the Docker recipe in docs/deployment.md, and one with the configuration of the
// systemd recipe. Nobody calls them. gonode run stands in for the program, which accepts the same settings.
func (s *setUp) serviceRecipes() *beam.Node {
	page := harness.ReadFile(s.T, "docs/deployment.md")
	page = strings.NewReplacer("10.0.0.5", "127.0.0.1", "10.0.0.7", "127.0.0.1", "\\\n", "").Replace(page)
	find := func(pattern string) string {
		match := regexp.MustCompile(pattern).FindStringSubmatch(page)
		require.NotNil(s.T, match, pattern)
		return match[1]
	}
	shop := s.Beam("shop")
	s.Gonode("run " + find(`docker run .* markdown (.*)`))
	s.Gonode("run --name markdown1@127.0.0.1 -f " + s.write("markdown.yaml", find(`echo '(.*)' > /etc/markdown/markdown.yaml`)))
	p := s.startPager("go", "--strategy local-epmd -O interval=1s --form")
	awaitOutput(p, "up +shop@", "up +markdown@", "up +markdown1@")
	return shop
}
