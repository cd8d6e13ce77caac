package survey

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/format/contract"
	"gonode/internal/inspect/health"
	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/node/nodetest"
	"gonode/node/observe"
)

// watcher is a node with a running survey.
type watcher struct {
	*node.Node
	t      *testing.T
	survey *Survey
	sleep  func(time.Duration) // advances the bubble's clock

	mu    sync.Mutex
	begun []string // the level, kind and node of each problem so far
}

// withWatcher calls f with a new watcher, in a synctest bubble.
func withWatcher(t *testing.T, f func(*testing.T, *watcher)) {
	synctest.Test(t, func(t *testing.T) {
		w := &watcher{Node: nodetest.Start(t), t: t, sleep: time.Sleep}
		w.survey = New(Config{Node: w.Node, Done: func() {
			c, _, _ := w.survey.Cluster()
			begun, _ := w.survey.Track(health.Find(c))
			w.mu.Lock()
			defer w.mu.Unlock()
			for _, p := range begun {
				w.begun = append(w.begun, p.Level+" "+p.Kind+" "+p.Nodes[0])
			}
		}})
		var running sync.WaitGroup
		running.Go(func() { w.survey.Run(t.Context()) }) // exits when the test ends
		t.Cleanup(running.Wait)
		w.sleep(time.Second)
		f(t, w)
	})
}

// join starts a node, and connects it to the watcher.
func (w *watcher) join(name string, change ...func(*node.Config)) *node.Node {
	n := nodetest.Start(w.t, append(change, func(c *node.Config) { c.Name = name })...)
	require.NoError(w.t, n.Connect(w.t.Context(), w.Name()))
	return n
}

// after wakes the survey, as a change of the members does, and returns the problems that have begun when d has passed.
func (w *watcher) after(d time.Duration) []string {
	synctest.Wait()
	w.survey.Wake()
	w.sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.begun
}

// busy makes the drain of n take two minutes.
func (w *watcher) busy(n *node.Node) {
	require.NoError(w.t, n.Export("m", "sleep", func() { w.sleep(2 * time.Minute) }))
	go w.RPC(w.t.Context(), n.Name(), "m", "sleep", nil) // exits when the function returns
	synctest.Wait()
}

func TestHowGoNodeLeavesDecidesWhetherItIsMissing(t *testing.T) {
	const name = "api1@127.0.0.1"
	for what, c := range map[string]struct {
		leave func(w *watcher, n *node.Node, program *node.Mailbox)
		want  []string
	}{
		"it stops": {func(w *watcher, n *node.Node, _ *node.Mailbox) { n.Shutdown(w.t.Context()) }, nil},
		"it drains for a long time": {func(w *watcher, n *node.Node, _ *node.Mailbox) {
			w.busy(n)
			ctx, cancel := context.WithTimeout(w.t.Context(), time.Hour)
			defer cancel()
			n.Shutdown(ctx)
		}, nil},
		"its connection breaks": {func(w *watcher, n *node.Node, _ *node.Mailbox) { n.Disconnect(w.Name()) }, []string{"bad missing " + name}},
		"it fails": {func(w *watcher, n *node.Node, program *node.Mailbox) {
			program.CloseWith(&node.ExitReason{Term: gen.Atom(contract.ProgramFailed)})
			synctest.Wait()
			n.Shutdown(w.t.Context())
		}, []string{"bad missing " + name}},
	} {
		for _, uptime := range []time.Duration{2 * time.Second, time.Minute} {
			withWatcher(t, func(t *testing.T, w *watcher) {
				n := w.join(name)
				program, err := n.Mailbox(contract.ProgramProcess)
				require.NoError(t, err)
				require.Empty(t, w.after(uptime), what)
				c.leave(w, n, program)
				require.Equal(t, c.want, w.after(2*time.Second), what)
			})
		}
	}
}

func TestRollingUpdateOfGoNodesIsNoProblem(t *testing.T) {
	for _, hasFigures := range []bool{true, false} {
		withWatcher(t, func(t *testing.T, w *watcher) {
			start := func(name string) *node.Node {
				n := w.join(name + "@127.0.0.1")
				if hasFigures {
					require.NoError(t, observe.Serve(n, observe.Options{}))
				}
				w.after(3 * time.Second)
				return n
			}
			old := start("api1")
			for _, name := range []string{"api2", "api3", "api4", "api5"} {
				next := start(name)
				require.NoError(t, old.Shutdown(t.Context()))
				old = next
			}
			require.NoError(t, old.Shutdown(t.Context()))
			restarted := start("api5") // before the survey has noticed that the node was gone
			require.Empty(t, w.after(11*time.Minute))

			restarted.Disconnect(w.Name())
			start("jobs1")
			require.Equal(t, []string{"bad missing api5@127.0.0.1"}, w.after(time.Second))
		})
	}
}

func TestGoNodeThatStopsRightAfterJoiningIsNotMissing(t *testing.T) {
	withWatcher(t, func(t *testing.T, w *watcher) {
		w.after(time.Minute)
		w.sleep(time.Second)
		w.after(firstInterval) // the next pulse comes while the results of this one are being evaluated
		pace.Signal(w.survey.updated)
		n := w.join("job1@127.0.0.1")
		w.after(time.Millisecond)
		c, _, _ := w.survey.Cluster()
		require.Len(t, c.Nodes, 2)
		require.NoError(t, n.Shutdown(t.Context()))
		require.Empty(t, w.after(time.Minute))
	})
}

func TestGoNodeThatStartsSlowlyIsNotSilent(t *testing.T) {
	withWatcher(t, func(t *testing.T, w *watcher) {
		n := w.join("api1@127.0.0.1", func(c *node.Config) { c.Exported = make(chan struct{}) })
		require.Empty(t, w.after(2*time.Minute))
		n.Disconnect(w.Name())
		require.Equal(t, []string{"bad missing api1@127.0.0.1"}, w.after(2*time.Second))
	})
}

func TestGoNodeThatIsAlreadyDrainingIsNotMissingLater(t *testing.T) {
	withWatcher(t, func(t *testing.T, w *watcher) {
		n := nodetest.Start(t)
		require.NoError(t, n.Drain(t.Context()))
		require.NoError(t, n.Connect(t.Context(), w.Name()))
		require.Empty(t, w.after(time.Minute))
		c, _, _ := w.survey.Cluster()
		require.Contains(t, []health.Ending{c.Nodes[0].Ending, c.Nodes[1].Ending}, health.Stopped)
		require.NoError(t, n.Shutdown(t.Context()))
		require.Empty(t, w.after(time.Minute))
	})
}

func TestOwnShutdownLosesNoMembers(t *testing.T) {
	withWatcher(t, func(t *testing.T, w *watcher) {
		w.join("api1@127.0.0.1")
		w.after(time.Minute)
		require.NoError(t, w.Shutdown(t.Context()))
		require.Empty(t, w.after(time.Minute))
	})
}

// The mailboxes that monitor a node's shutdown and the jobs of a node must end with the node.
func TestNothingRemainsOfNodesThatHaveLeft(t *testing.T) {
	for how, leave := range map[string]func(*watcher, *node.Node){
		"stops":       func(w *watcher, n *node.Node) { require.NoError(w.t, n.Shutdown(w.t.Context())) },
		"disconnects": func(w *watcher, n *node.Node) { n.Disconnect(w.Name()) },
	} {
		withWatcher(t, func(t *testing.T, w *watcher) {
			before := processCount(t, w.Node)
			n := w.join("api1@127.0.0.1")
			require.NoError(t, observe.Serve(n, observe.Options{}))
			w.after(time.Minute)
			require.Equal(t, before+1, processCount(t, w.Node), "a mailbox monitors the node")
			require.Contains(t, w.survey.Trends().Nodes, n.Name())

			leave(w, n)
			w.after(time.Minute)
			require.Equal(t, before, processCount(t, w.Node), how)
			require.Equal(t, []string{w.Name()}, w.survey.Members(t.Context()), how)
			w.after(time.Hour)
			require.NotContains(t, w.survey.Trends().Nodes, n.Name(), how)
		})
	}
}

func TestShutdownIsNoticedBetweenRunsOfWatch(t *testing.T) {
	require.Equal(t, health.Stopped, endingAfterShutdown(t, func(*member) {}))
}

// An overloaded node often stops because an application has failed.
func TestShutdownOfSilentNodeIsNotTakenForClean(t *testing.T) {
	require.Empty(t, endingAfterShutdown(t, func(n *member) { n.recordSilence(time.Now(), time.Now(), false) }))
}

// The application controller doesn't reply while an application is slow to stop, so a scan finds no masters then.
func TestMastersAreKeptUntilScanFindsNewOnes(t *testing.T) {
	before, after := []gen.PID{{ID: 2}, {ID: 1}}, []gen.PID{{ID: 1}}
	n := &member{masters: before}
	var changed watchResult
	changed.reply.Outcome = "changed"
	changed.store(n)
	(&scanResult{}).store(n)
	require.Equal(t, before, n.masters)
	require.True(t, n.lostMaster)

	(&scanResult{Masters: after}).store(n)
	require.Equal(t, after, n.masters)
	require.False(t, n.lostMaster)
}

// endingAfterShutdown starts the jobs of a member, calls change, and shuts the member down.
func endingAfterShutdown(t *testing.T, change func(*member)) (ending health.Ending) {
	synctest.Test(t, func(t *testing.T) {
		from, shop := nodetest.Start(t), nodetest.Start(t) // shop can't run watch.erl, so each run ends at once
		supervisor, err := shop.Mailbox("kernel_safe_sup")
		require.NoError(t, err)
		require.NoError(t, from.Connect(t.Context(), shop.Name()))
		before := processCount(t, from)
		s := New(Config{Node: from})
		n := &member{Node: health.Node{Name: shop.Name(), Pulses: []health.Pulse{{Processes: health.Usage{Used: 50}}}}}
		s.mu.Lock()
		s.nodes[n.Name] = n
		s.dispatch(t.Context(), n)
		s.mu.Unlock()
		synctest.Wait()

		s.with(n.Name, change)
		supervisor.CloseWith(gen.TerminateReasonShutdown)
		s.running.Wait()
		ending = n.Ending
		require.Equal(t, before, processCount(t, from))
	})
	return ending
}

// processCount returns the number of processes and mailboxes of a node, once the bubble is idle.
func processCount(t *testing.T, n *node.Node) int {
	synctest.Wait()
	pids, err := n.Runtime().ProcessList()
	require.NoError(t, err)
	return len(pids)
}

func TestAnyAnswerCountsAsAnswer(t *testing.T) {
	for name, answer := range map[string]any{
		"an exception": etf.Tuple{[]byte("NoSuchModule"), map[string]int{}},
		"an atom":      gen.Atom("undefined"),
		"a list":       etf.List{1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withWatcher(t, func(t *testing.T, w *watcher) {
				py := nodetest.Start(t, func(c *node.Config) { c.Name = "py@127.0.0.1" })
				require.NoError(t, py.Export("lists", "zipwith3", func(_, _, _, _ etf.Raw) any { return answer }))
				require.NoError(t, py.Connect(t.Context(), w.Name()))
				require.Empty(t, w.after(time.Minute))
				w.survey.with(py.Name(), func(n *member) { require.True(t, n.Opaque) })
			})
		})
	}
}
