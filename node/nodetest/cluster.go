package nodetest

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gonode/node"
	"gonode/strategy"
)

// A Cluster is a Go node and any number of real Erlang nodes, which can connect to each other. Each cluster has its own
// node names, so tests can use the same names in parallel. The nodes are stopped when the test finishes.
//
// The methods must be called from the test's goroutine. If a node doesn't start or stop, they fail the test immediately.
type Cluster struct {
	// Node is the Go node. Its default name is gonode@127.0.0.1.
	Node *node.Node

	t          testing.TB
	launcher   *launcher
	changed    chan struct{} // tells discover that running has changed
	forms      bool          // the Go node connects the Erlang nodes to each other
	split      split
	settleTime time.Duration

	mu      sync.Mutex
	running map[string]*erlangNode // by full name
}

// NewCluster starts a Go node with one topology, which discovers the nodes that [Cluster.Start] starts. The change functions
// modify the Go node's configuration, as for [Start]. Pass [Form] to have it connect the Erlang nodes to each other.
//
// The requirements and limits of [Erlang] apply, so the test is skipped if Erlang is missing.
func NewCluster(t testing.TB, change ...func(*node.Config)) *Cluster {
	t.Helper()
	erlang := findErlang(t)
	c := &Cluster{t: t, changed: make(chan struct{}, 1), running: make(map[string]*erlangNode), settleTime: settleTime}
	defaults := func(cfg *node.Config) {
		cfg.Name = "gonode@127.0.0.1"
		cfg.Topologies = []strategy.Source{{Name: "nodetest", Strategy: strategy.Func(c.discover)}}
	}
	observe := func(cfg *node.Config) {
		c.forms = slices.ContainsFunc(cfg.Topologies, func(s strategy.Source) bool { return s.Form })
	}
	change = append([]func(*node.Config){defaults}, change...)
	c.Node, _ = start(t, new(network), "go", append(change, observe)...)
	c.launcher = newLauncher(t, erlang, c.Node)
	return c
}

// Form is a change function for [NewCluster] that makes the Go node form the cluster, as the flag --form does.
func Form(cfg *node.Config) {
	for i := range cfg.Topologies {
		cfg.Topologies[i].Form = true
	}
}

// Start starts an Erlang node. A name without a host, such as "shop", means shop@127.0.0.1. To restart a node that has been
// stopped or killed, start it again with the same name.
//
// The flags are passed to erl, as in Start("shop", "-s", "shop"). Start returns once the code that they run has returned and
// the Go node is connected. To wait until the Erlang nodes are connected to each other, call [Cluster.AwaitMesh].
//
// During a [Cluster.Split], the node must be on one of the sides. If the Go node is on another, it doesn't connect.
//
// The peer is valid until the node exits. Its simulated faults, such as [Peer.Disconnect], affect only its connection to the
// Go node.
func (c *Cluster) Start(name string, flags ...string) *Peer {
	c.t.Helper()
	name = fullName(name)
	if _, hasSide := c.split[name]; c.split != nil && !hasSide {
		c.t.Fatalf("start the Erlang node %s: it is on no side of the split", name)
	}
	e := c.launcher.launch(name, flags, c.split.beyond(name))
	c.update(func() { c.running[name] = e }) // the node's boot may wait for the cluster
	return e.peer()
}

// Stop shuts an Erlang node down cleanly, with init:stop. It returns once the node has exited and the Go node has detected it.
func (c *Cluster) Stop(name string) {
	c.t.Helper()
	c.remove(name, func(e *erl) {
		c.t.Helper()
		if err := e.stop(); err != nil {
			c.t.Fatalf("stop the Erlang node %s: %v", name, err)
		}
	})
}

// Kill is like Stop, but kills the node's operating system process.
func (c *Cluster) Kill(name string) {
	c.t.Helper()
	c.remove(name, (*erl).kill)
}

// remove calls exit to end a node's process, and frees its name.
func (c *Cluster) remove(name string, exit func(*erl)) {
	c.t.Helper()
	name = fullName(name)
	e := c.running[name] // only this goroutine writes the map
	if e == nil {
		c.t.Fatalf("the cluster has no running Erlang node called %s", name)
	}
	wait := watchDisconnect(c.t, c.Node, name)
	exit(e.erl)
	e.host.repair() // a suspended host wouldn't deliver the end of the connection
	wait()
	e.close()
	c.update(func() { delete(c.running, name) })
}

// update calls change, which modifies c.running, and reports the result to the Go node.
func (c *Cluster) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// discover is a strategy that lists the running Erlang nodes.
func (c *Cluster) discover(ctx context.Context, out chan<- strategy.Set) error {
	for {
		c.mu.Lock()
		names := slices.Sorted(maps.Keys(c.running))
		c.mu.Unlock()
		strategy.Send(ctx, out, strategy.Set{Nodes: strategy.Nodes("nodetest", names...)})
		select {
		case <-c.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func fullName(name string) string {
	if strings.Contains(name, "@") {
		return name
	}
	return name + "@127.0.0.1"
}
