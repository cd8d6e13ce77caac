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

// A Cluster consists of Go nodes and real Erlang nodes, which can connect to each other. Each cluster has its own
// node names, so tests can use the same names in parallel. The nodes are stopped when the test finishes.
//
// The methods must be called from the test's goroutine. If a node doesn't start or stop, they fail the test immediately.
type Cluster struct {
	// Node is the first Go node, which the peers call by default. Its default name is gonode@127.0.0.1. If [Cluster.StartGo]
	// restarts that node, it updates this field.
	Node *node.Node

	t          testing.TB
	launcher   *launcher
	network    network
	split      split
	settleTime time.Duration
	started    map[string]bool // the full names of all nodes that have run

	mu      sync.Mutex
	running map[string]member // by full name
	changed chan struct{}     // closed and replaced when running changes
}

// topology is the name of the topology that lists a cluster's running nodes.
const topology = "nodetest"

// NewCluster starts a Go node with one topology, which discovers the cluster's other nodes. The change functions
// modify the Go node's configuration, as for [Start]. Pass [Form] to have it connect the Erlang nodes to each other.
//
// A cluster of Go nodes needs no Erlang. The requirements and limits of [Erlang] apply to [Cluster.Start], which skips the test if
// Erlang is missing.
func NewCluster(t testing.TB, change ...func(*node.Config)) *Cluster {
	t.Helper()
	c := &Cluster{
		t: t, settleTime: settleTime,
		started: make(map[string]bool), running: make(map[string]member), changed: make(chan struct{}),
	}
	g := c.newGoNode("gonode", change)
	c.launcher = newLauncher(t, g.node)
	c.Node = g.node
	c.addGoNode(g)
	return c
}

// Form is a change function for [NewCluster] and [Cluster.StartGo] that makes the Go node form the cluster, as the flag --form does.
// Unlike that flag, it leaves the Go node visible.
func Form(cfg *node.Config) {
	for i := range cfg.Topologies {
		cfg.Topologies[i].Form = true
	}
}

// Start starts an Erlang node. A name without a host, such as "shop", means shop@127.0.0.1. To restart a node that has been
// stopped or killed, start it again with the same name.
//
// The flags are passed to erl, as in Start("shop", "-s", "shop"). Start returns once the code that they run has returned and
// the Go nodes are connected to it. To wait until the Erlang nodes are connected to each other, call [Cluster.AwaitMesh].
//
// During a [Cluster.Split], the node must be on one of the sides. Go nodes on other sides don't connect to it.
//
// The peer is valid until the node exits. Its simulated faults, such as [Peer.Disconnect], affect only its connections to
// Go nodes.
func (c *Cluster) Start(name string, flags ...string) *Peer {
	c.t.Helper()
	name = fullName(name)
	c.requireSide(name)
	e := c.launcher.launch(name, flags, c.split.beyond(name))
	c.add(e) // the node's boot may wait for the cluster
	peer := e.newPeer()
	if !isClosed(c.Node.Done()) && !c.split.separates(name, c.Node.Name()) {
		peer.connect()
	}
	c.connectNewcomer(name)
	return peer
}

// StartGo starts a further Go node, or restarts one that has been stopped or killed. Names and splits work as for [Cluster.Start].
//
//	worker := cluster.StartGo("worker1")
//	err := start(worker) // the program's own setup code
//
// The node has the cookie and the TickTime of [Cluster.Node], and a topology that discovers all nodes of the cluster. The change
// functions can modify that configuration, as for [Start].
//
// StartGo returns once the node is connected to all others. If you replace its topologies, it has to find the Erlang nodes by
// itself, here and after [Cluster.Heal]. [Cluster.AwaitMesh] waits for that.
func (c *Cluster) StartGo(name string, change ...func(*node.Config)) *node.Node {
	c.t.Helper()
	inherit := func(cfg *node.Config) {
		first := hostOf(c.Node)
		cfg.Cookie = first.cookie
		cfg.TickTime = first.tickTime
	}
	g := c.newGoNode(name, append([]func(*node.Config){inherit}, change...))
	if g.name() == c.Node.Name() {
		c.replaceFirstNode(g.node)
	} else {
		c.requireSide(g.name())
	}
	c.addGoNode(g)
	c.connectNewcomer(g.name())
	return g.node
}

// newGoNode starts a Go node in the cluster's network.
func (c *Cluster) newGoNode(name string, change []func(*node.Config)) *goNode {
	c.t.Helper()
	g := new(goNode)
	log := logger(c.t, &g.logLevel)
	g.node, g.host = start(c.t, &c.network, "go", func(cfg *node.Config) {
		cfg.Name = fullName(name)
		cfg.Logger = log
		cfg.Topologies = []strategy.Source{{Name: topology, Strategy: strategy.Func(c.discover)}}
		for _, f := range change {
			f(cfg)
		}
		if cfg.Logger == log { // all nodes write to the same log
			cfg.Logger = log.With("self", cfg.Name)
		}
		g.hidden = cfg.Hidden
		g.forms = slices.ContainsFunc(cfg.Topologies, func(s strategy.Source) bool { return s.Form })
		g.dialsAll = slices.ContainsFunc(cfg.Topologies, func(s strategy.Source) bool { return s.Name == topology })
	})
	return g
}

// replaceFirstNode makes n the node that the peers call.
func (c *Cluster) replaceFirstNode(n *node.Node) {
	c.Node = n
	c.launcher.target = n
	for _, e := range c.members[*erlangNode]() {
		e.peer.target = n
	}
}

// addGoNode lets the other nodes find g.
func (c *Cluster) addGoNode(g *goNode) {
	c.t.Helper()
	if earlier := c.running[g.name()]; earlier != nil { // it has shut itself down
		earlier.close()
	}
	g.dialsAll = g.dialsAll || g.node == c.Node
	g.withdraw = c.launcher.expose(g.node)
	c.add(g)
}

func (c *Cluster) add(m member) {
	c.started[m.name()] = true
	c.update(func() { c.running[m.name()] = m })
}

// requireSide fails the test if the cluster is split, and the named node is on no side.
func (c *Cluster) requireSide(name string) {
	c.t.Helper()
	if _, hasSide := c.split[name]; c.split != nil && !hasSide {
		c.t.Fatalf("start the node %s: it is on no side of the split", name)
	}
}

// Stop shuts a node down cleanly, with init:stop or [node.Node.Shutdown]. It returns once the node has exited and the Go
// nodes have detected it. If it is a Go node, the Erlang nodes have detected it too.
func (c *Cluster) Stop(name string) {
	c.t.Helper()
	c.remove(name, member.stop)
}

// Kill is like Stop, but kills an Erlang node's operating system process.
//
// A Go node sends nothing more, so its calls in progress get no reply, and other nodes see only that its connections close. Its
// OnDrain hooks don't run. Goroutines can't be killed, so the contexts of its functions are canceled instead.
func (c *Cluster) Kill(name string) {
	c.t.Helper()
	c.remove(name, member.kill)
}

// remove calls exit to end a node, and frees its name.
func (c *Cluster) remove(name string, exit func(member) error) {
	c.t.Helper()
	name = fullName(name)
	m := c.running[name] // only this goroutine writes the map
	if m == nil {
		c.t.Fatalf("the cluster has no running node called %s", name)
	}
	if err := exit(m); err != nil {
		c.t.Fatalf("stop the node %s: %v", name, err)
	}
	c.update(func() { delete(c.running, name) })
	c.await("the nodes to notice the exit", c.members[member](), func(ctx context.Context, other member) error {
		if !other.isReachable() || !hasGoEnd(m, other) {
			return nil
		}
		return checkDisconnected(ctx, other, name)
	})
	m.close()
}

// update calls change, which modifies c.running, and reports the result to the Go nodes.
func (c *Cluster) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	close(c.changed)
	c.changed = make(chan struct{})
}

// discover is a strategy that lists the other running nodes.
func (c *Cluster) discover(ctx context.Context, out chan<- strategy.Set) error {
	for {
		c.mu.Lock()
		names := slices.Sorted(maps.Keys(c.running))
		changed := c.changed
		c.mu.Unlock()
		names = slices.DeleteFunc(names, func(name string) bool { return name == strategy.LocalFrom(ctx).Name })
		strategy.Send(ctx, out, strategy.Set{Nodes: strategy.Nodes(topology, names...)})
		select {
		case <-changed:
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
