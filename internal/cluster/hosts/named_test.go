package hosts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

// network is a fake Client that maps each host to the names in its epmd. Queries to other hosts
// fail.
type network struct {
	mu    sync.Mutex
	names map[string]string
	asked map[string]int // the number of queries to each host
}

func (n *network) Names(_ context.Context, host string) (nodes []epmd.Node, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.asked == nil {
		n.asked = make(map[string]int)
	}
	n.asked[host]++
	names, ok := n.names[host]
	if !ok || names == "down" {
		return nil, errors.New("no epmd there")
	}
	for name := range strings.FieldsSeq(names) {
		nodes = append(nodes, epmd.Node{Name: name})
	}
	return nodes, nil
}

// polled returns the hosts that were queried since the last call.
func (n *network) polled() []string {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	defer clear(n.asked)
	return slices.Sorted(maps.Keys(n.asked))
}

func (n *network) set(host, names string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[host] = names
}

func TestNamedTellsExplicitPatternFromWildcard(t *testing.T) {
	for basename, want := range map[string]strategy.Basis{"*": strategy.BasisHost, "shop*": strategy.BasisPattern} {
		synctest.Test(t, func(t *testing.T) {
			find := findOnce(strategy.Node{Name: "go@one", Basename: basename})
			names := &network{names: map[string]string{"one": "shop1"}}
			set := strategytest.Run(t, &Named{Find: find, Interval: time.Minute, Client: names}).Next()
			require.Equal(t, want, set.Nodes[0].Basis, basename)
		})
	}
}

// If Find returns a partial set, Named waits for epmd to respond, and then sends a set with the same error.
func TestNamedPassesOnErrorOfPartialNodeSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := errors.New("another host is unknown")
		loop := strategy.Poll{Interval: time.Minute, Ask: func(context.Context) (strategy.Set, error) {
			return strategy.Set{Nodes: []strategy.Node{{Name: "go@one", Basename: "*"}}, Partial: failed}, nil
		}}
		names := &network{names: map[string]string{"one": "shop"}}
		set := strategytest.Run(t, &Named{Find: loop.Run, Interval: time.Minute, Client: names}).Next()
		require.Equal(t, "shop@one", set.Nodes[0].Name)
		require.Equal(t, failed, set.Partial)
	})
}

func TestNamedListsNodesOnEachHost(t *testing.T) {
	for name, c := range map[string]struct {
		find []strategy.Node
		want string
	}{
		"certain":       {[]strategy.Node{{Name: "shop@one"}}, "shop@one"},
		"one basename":  {[]strategy.Node{{Name: "shop@one", Basename: "shop"}}, "shop@one"},
		"any":           {[]strategy.Node{{Name: "go@one", Basename: "*"}, {Name: "go@two", Basename: "*"}}, "shop-1@one shop-2@two web@one"},
		"pattern":       {[]strategy.Node{{Name: "go@one", Basename: "shop-*"}}, "shop-1@one"},
		"two patterns":  {[]strategy.Node{{Name: "go@one", Basename: "s*"}, {Name: "go@one", Basename: "w*"}}, "shop-1@one web@one"},
		"address":       {[]strategy.Node{{Name: "go@one", Basename: "*", Address: "one:9100"}}, "go@one=one:9100"},
		"without epmd":  {[]strategy.Node{{Name: "go@far", Basename: "*"}}, "?@far"},
		"one is silent": {[]strategy.Node{{Name: "go@far", Basename: "s*"}, {Name: "go@one", Basename: "s*"}}, "shop-1@one ?@far"},
		"no match":      {[]strategy.Node{{Name: "go@one", Basename: "x*"}}, " | no node name matches basename; epmd lists shop-1, web"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := strategytest.Run(t, &Named{Find: findOnce(c.find...), Interval: time.Second, Client: &network{
					names: map[string]string{"one": "shop-1 web", "two": "shop-2"},
				}})
				set := r.Next()
				for errors.Is(set.Partial, strategy.ErrPending) {
					set = r.Next()
				}
				got := strategytest.Text(set)
				if set.Warning != "" {
					got += " | " + set.Warning
				}
				require.Equal(t, c.want, got)
			})
		})
	}
}

func TestNamedTracksChangesToHostsAndNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		epmds := &network{names: map[string]string{"one": "a", "two": "b"}}
		found := make(chan strategy.Set)
		find := func(ctx context.Context, out chan<- strategy.Set) error {
			for {
				select {
				case set := <-found:
					if err := strategy.Send(ctx, out, set); err != nil {
						return err
					}
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			}
		}
		r := strategytest.Run(t, &Named{Find: find, Interval: time.Second, Client: epmds})
		one := strategy.Node{Name: "go@one", Basename: "*"}
		two := strategy.Node{Name: "go@two", Basename: "*"}
		found <- strategy.Set{Nodes: []strategy.Node{one, two}}
		r.Until("a@one b@two")

		epmds.set("one", "a c")
		r.Until("a@one b@two c@one")

		epmds.set("one", "down") // it may run other nodes by now
		r.Until("a@one b@two c@one ?@one")

		found <- strategy.Set{Nodes: []strategy.Node{one}}
		r.Until("a@one c@one ?@one")
		epmds.polled()
		time.Sleep(time.Minute)
		require.Equal(t, []string{"one"}, epmds.polled(), "a host that is gone is no longer polled")

		found <- strategy.Set{}
		r.Until("")
		epmds.polled()
		time.Sleep(time.Minute)
		require.Empty(t, epmds.polled())
	})
}

func TestNamedKeepsNameOnlyIfDialCanSucceedWithoutItsEPMD(t *testing.T) {
	for port, want := range map[int]string{epmd.DefaultPort: "?@far", 0: "go@far", 5000: "go@far"} {
		named := &Named{Find: findOnce(strategy.Node{Name: "go@far", Basename: "*"}), Client: &network{}}
		strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			return named.Run(strategy.WithLocal(ctx, strategy.Local{Name: "go@here", EPMDPort: port}), out)
		})).Until(want)
	}
}

// findOnce returns a Find function that sends the nodes, and then waits.
func findOnce(nodes ...strategy.Node) strategy.Func {
	loop := strategy.Poll{Interval: time.Hour, Ask: func(context.Context) (strategy.Set, error) {
		return strategy.Set{Nodes: nodes}, nil
	}}
	return loop.Run
}

func TestNamedReportsWhatItSkips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var guesses []strategy.Node
		for _, host := range []string{"empty", "far", "one"} {
			guesses = append(guesses, strategy.Node{Name: "go@" + host, Basename: "s*"})
		}
		epmds := &network{names: map[string]string{"one": "shop web", "empty": ""}}
		r := strategytest.Run(t, &Named{Find: findOnce(guesses...), Interval: time.Second, Client: epmds})
		set := r.Next()
		for set.Partial != nil {
			set = r.Next()
		}
		require.Equal(t, []strategy.Skipped{
			{Name: "empty", Reason: "no node is registered with epmd on that host"},
			{Name: "web@one", Reason: "its name doesn't match basename s*"},
		}, set.Skipped)
	})
}

func TestNamedWarnsAboutHostsBeyondLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var guesses []strategy.Node
		for i := range maxHosts + 1 {
			guesses = append(guesses, strategy.Node{Name: fmt.Sprintf("go@h%d", i), Basename: "*"})
		}
		r := strategytest.Run(t, &Named{Find: findOnce(guesses...), Interval: time.Second, Client: &network{}})
		require.Equal(t, errTooManyHosts.Error(), r.Next().Warning)
	})
}

// If the wrapped strategy fails, Run returns its error and stops polling. synctest fails the test if a goroutine is left.
func TestNamedStopsPollingWhenFindEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := errors.New("no API server")
		find := func(ctx context.Context, out chan<- strategy.Set) error {
			out <- strategy.Set{Nodes: []strategy.Node{{Name: "go@one", Basename: "*"}}}
			return failed
		}
		epmds := &network{names: map[string]string{"one": "a"}}
		named := &Named{Find: find, Interval: time.Second, Client: epmds}
		require.Equal(t, failed, named.Run(context.Background(), make(chan strategy.Set, 10)))
	})
}
