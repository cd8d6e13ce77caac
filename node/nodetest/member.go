package nodetest

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"

	"gonode/internal/util/private"
	"gonode/node"
)

// A member is one run of a node in a Cluster: an *erlangNode or a *goNode.
type member interface {
	name() string
	isHidden() bool

	// isReachable reports whether Go nodes can talk to the node, unless there is a netsplit. They can't if it has exited by itself, or
	// during a fault that its Peer simulates.
	isReachable() bool

	// connections returns the nodes to which it is connected, including the hidden ones.
	connections(context.Context) ([]string, error)

	stop() error
	kill() error
	close() // frees the name of a node that has exited
}

// members returns the running nodes of type M, sorted by name.
func (c *Cluster) members[M member]() []M {
	var nodes []M
	for _, name := range slices.Sorted(maps.Keys(c.running)) { // only this goroutine writes the map
		if m, ok := c.running[name].(M); ok {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// goNode is one run of a Go node.
type goNode struct {
	node     *node.Node
	host     *host
	logLevel slog.LevelVar
	withdraw func() // removes the node from the gateway

	hidden   bool
	forms    bool // it connects the Erlang nodes to each other
	dialsAll bool // it is Cluster.Node, or has kept the topology that lists the cluster's nodes
}

func (g *goNode) name() string { return g.host.name }

func (g *goNode) isHidden() bool { return g.hidden }

func (g *goNode) isReachable() bool { return !isClosed(g.node.Done()) }

func (g *goNode) connections(context.Context) (names []string, err error) {
	for _, up := range g.node.Events().Members() { // unlike Nodes, this lists a node until its nodedown has been published
		names = append(names, up.Node)
	}
	return names, nil
}

func (g *goNode) stop() error { return shutDown(g.node) }

func (g *goNode) kill() error {
	g.host.killed.Store(true)
	g.logLevel.Set(math.MaxInt) // a killed program doesn't log what it has lost
	private.Of(g.node).Kill()
	return nil
}

func (g *goNode) close() { g.withdraw() }

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
