package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/discovery"
	"gonode/epmd"
	"gonode/events"
	"gonode/internal/cluster/form"
	"gonode/internal/cluster/hosts"
	"gonode/internal/cluster/polls"
	"gonode/strategy"
	strategyepmd "gonode/strategy/epmd"
	strategylist "gonode/strategy/list"
)

// site is a world whose running nodes are registered with epmd, and whose engine forms a cluster.
type site struct {
	*world
	beams *beams
	seen  recorder

	mu      sync.Mutex
	queries int
	hidden  []string // running nodes that the strategy wrongly omits
}

func newSite(alive ...string) *site {
	return &site{world: newWorld(alive...), beams: &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{})}}
}

// form runs the engine until it has settled. It prunes at once.
func (s *site) form(t *testing.T, finder strategy.Strategy) {
	sources := []strategy.Source{{Name: "shop", Strategy: finder, Form: true}}
	s.run(t, Config{Sources: sources, Ask: s.beams.Ask, Observer: s.seen.observe, Prune: strategy.PruneNow})
	synctest.Sleep(time.Minute + time.Millisecond)
}

// await calls await_cluster on a connected node, and keeps it waiting for the given time.
func (s *site) await(name string, period time.Duration) {
	for end := time.Now().Add(period); time.Now().Before(end); <-time.After(200 * time.Millisecond) {
		s.engine.SetStage(name, form.StageWaiting)
		s.engine.Await(name)
	}
}

// list counts a query, and returns its result.
func (s *site) list() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queries++
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	var names []string
	for name := range s.alive {
		if !slices.Contains(s.hidden, name) {
			names = append(names, name)
		}
	}
	return names
}

func (s *site) omit(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hidden = names
}

// Names implements hosts.Client.
func (s *site) Names(_ context.Context, host string) (nodes []epmd.Node, err error) {
	for _, name := range s.list() {
		if alive, ok := strings.CutSuffix(name, "@"+host); ok {
			nodes = append(nodes, epmd.Node{Name: alive})
		}
	}
	return nodes, nil
}

func (s *site) registry(interval time.Duration) *strategy.Poll {
	return &strategy.Poll{Interval: interval, Ask: func(context.Context) (strategy.Set, error) {
		return strategy.Set{Nodes: strategy.Nodes("registry", s.list()...)}, nil
	}}
}

// countQueries returns the number of queries while f runs.
func (s *site) countQueries(f func()) int {
	s.mu.Lock()
	s.queries = 0
	s.mu.Unlock()
	f()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queries
}

// timeUntilListed returns how long it takes until a source lists the node.
func (s *site) timeUntilListed(name string) time.Duration {
	began := time.Now()
	for !slices.ContainsFunc(s.engine.Status(), func(n discovery.Status) bool { return n.Node == name && len(n.Wants) > 0 }) {
		synctest.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}

func (s *site) requireNoFailure(t *testing.T) {
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()
	for _, d := range s.seen.all {
		require.NotEqual(t, events.KindTroubled, d.Kind, d.Reason)
	}
}

func addresses(count int) []string {
	var all []string
	for i := range count {
		all = append(all, fmt.Sprint("10.0.0.", i+1))
	}
	return all
}

func TestHostsGetPeeksOnceAnApplicationHasWaited(t *testing.T) {
	for name, c := range map[string]struct {
		hosts     []string
		interval  time.Duration
		isAwaited bool
		within    time.Duration // until a new node is listed
		perSecond float64       // idle queries
	}{
		"one host":           {hosts: addresses(1), isAwaited: true, within: 260 * time.Millisecond, perSecond: 4.2},
		"ten hosts":          {hosts: addresses(10), isAwaited: true, within: 310 * time.Millisecond, perSecond: 35.3},
		"100 hosts":          {hosts: addresses(100), isAwaited: true, within: 5 * time.Second, perSecond: 20},
		"nobody has waited":  {hosts: addresses(1), within: 5 * time.Second, perSecond: 0.2},
		"an interval is set": {hosts: addresses(1), interval: 5 * time.Second, isAwaited: true, within: 5 * time.Second, perSecond: 0.2},
		"a host name":        {hosts: []string{"db.test"}, isAwaited: true, within: 5 * time.Second, perSecond: 0.2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				member, added := "a@"+c.hosts[0], "b@"+c.hosts[len(c.hosts)-1]
				s := newSite(member)
				s.form(t, &strategyepmd.Strategy{Hosts: c.hosts, Interval: c.interval, Client: s})
				if c.isAwaited {
					s.await(member, time.Second)
				}
				s.start(added)
				require.LessOrEqual(t, s.timeUntilListed(added), c.within)
				idle := s.countQueries(func() { time.Sleep(time.Minute) })
				require.InEpsilon(t, c.perSecond, float64(idle)/60, 0.1)
			})
		})
	}
}

// A host that stands for one member, such as a pod, needs no peeks while it has its node.
func TestOnlyEmptyHostsOfMembersGetPeeks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite("a@10.0.0.1")
		pods := func(ctx context.Context, out chan<- strategy.Set) error {
			_ = strategy.Send(ctx, out, strategy.Set{Nodes: nodesOf([]string{"x@10.0.0.1?*", "x@10.0.0.2?*"})})
			<-ctx.Done()
			return nil
		}
		s.form(t, &hosts.Named{Find: pods, Client: s})
		s.await("a@10.0.0.1", time.Second)
		s.start("b@10.0.0.2")
		require.LessOrEqual(t, s.timeUntilListed("b@10.0.0.2"), polls.MinPause)
		require.Equal(t, 2*12, s.countQueries(func() { time.Sleep(time.Minute) }))
	})
}

func TestPeeksContinueAfterReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite("a@10.0.0.1")
		s.form(t, &strategyepmd.Strategy{Hosts: addresses(1), Client: s})
		s.await("a@10.0.0.1", time.Second)
		sources := []strategy.Source{{Name: "shop", Form: true, Strategy: &strategyepmd.Strategy{Hosts: addresses(2), Client: s}}}
		require.NoError(t, s.engine.Reconfigure(sources, strategy.PruneNow, 0))
		time.Sleep(time.Second)
		s.start("b@10.0.0.1")
		require.LessOrEqual(t, s.timeUntilListed("b@10.0.0.1"), 2*polls.MinPause)
	})
}

func TestPeeksReportNoFailureForShortScripts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite("a@10.0.0.1")
		s.form(t, &strategyepmd.Strategy{Hosts: addresses(1), Client: s})
		s.await("a@10.0.0.1", time.Second)
		s.start("x@10.0.0.1")
		s.start("y@10.0.0.1")
		time.Sleep(time.Second)
		require.Equal(t, "a@10.0.0.1 x@10.0.0.1 y@10.0.0.1", s.members())
		s.stop("x@10.0.0.1")
		s.stop("y@10.0.0.1")
		time.Sleep(time.Minute)
		s.requireNoFailure(t)
	})
}

func TestFileGetsPeeksThatOnlyAddNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "nodes")
		write := func(text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }
		write("a@h\nb@h\nc@h\n")
		s := newSite("a@h", "b@h", "c@h")
		s.form(t, &strategylist.File{Path: path})
		s.await("a@h", time.Second)
		for i, text := range []string{"d@h", "d@h\ne@h", "d@h\ne@h\nf@h"} {
			write("a@h\nb@h\nc@h\n" + text)
			require.Less(t, s.timeUntilListed(text[len(text)-3:]), 2*polls.MinPause, i)
		}
		write("")
		time.Sleep(1900 * time.Millisecond) // at most two polls
		require.Equal(t, "a@h b@h c@h", s.members())
	})
}

func TestUnlistedWaitingNodeMakesSourcesScan(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T, s *site) (finder strategy.Strategy, publish func()){
		"a registry": func(_ *testing.T, s *site) (strategy.Strategy, func()) { return s.registry(time.Hour), func() {} },
		"a host name": func(_ *testing.T, s *site) (strategy.Strategy, func()) {
			return &strategyepmd.Strategy{Hosts: []string{"h"}, Interval: time.Hour, Client: s}, func() {}
		},
		"a hosts file": func(t *testing.T, s *site) (strategy.Strategy, func()) {
			path := filepath.Join(t.TempDir(), "hosts")
			publish := func() { require.NoError(t, os.WriteFile(path, []byte("'h'.\n"), 0o600)) }
			return &strategyepmd.Strategy{HostsFiles: []string{path}, Interval: time.Hour, Client: s}, publish
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				finder, publish := prepare(t, s)
				s.form(t, finder)
				s.start("a@h")
				publish()
				s.engine.Up("a@h", discovery.ViaPeer, false)
				s.await("a@h", time.Millisecond)
				require.Len(t, s.engine.Status(), 1)
			})
		})
	}
}

// The registry lacks most members, while twenty nodes wait that it never lists.
func TestScansAreLimitedAndConfirmNoWrongResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite("a@h", "b@h", "c@h")
		s.form(t, s.registry(50*time.Second))
		s.omit("b@h", "c@h")
		queries := s.countQueries(func() {
			var waiting sync.WaitGroup
			for i := range 20 {
				name := fmt.Sprintf("other%d@h", i)
				s.engine.Up(name, discovery.ViaPeer, false)
				waiting.Go(func() { s.await(name, time.Minute) })
			}
			waiting.Wait()
		})
		require.InDelta(t, 9, queries, 2)
		require.Equal(t, "a@h b@h c@h", s.members())
	})
}
