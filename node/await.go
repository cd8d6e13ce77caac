package node

import (
	"context"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// awaitCluster is the function that gonode_events_await.erl calls. It returns the caller's form.Standing as {State, Peers, Holdups}.
func (n *Node) awaitCluster(ctx context.Context, hasJoined bool) etf.Tuple {
	caller, _ := Caller(ctx)
	standing := n.engine.Await(string(caller.Node), hasJoined)
	return etf.Tuple{gen.Atom(standing.State), nodeAtoms(standing.Peers), nodeAtoms(standing.Holdups)}
}

func nodeAtoms(names []string) etf.List {
	atoms := etf.List{}
	for _, name := range names {
		atoms = append(atoms, gen.Atom(name))
	}
	return atoms
}
