package node

import (
	"context"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/cluster/form"
)

// This file has the functions that gonode_events_standing.erl and gonode_events_stage.erl call.

// maxAwaitChange limits how long awaitChange holds a call.
const maxAwaitChange = 5 * time.Second

func (n *Node) awaitCluster(ctx context.Context, hasJoined bool) etf.Tuple {
	caller, _ := Caller(ctx)
	return standingTerm(n.engine.Await(string(caller.Node), hasJoined))
}

func (n *Node) wentOn(ctx context.Context) {
	caller, _ := Caller(ctx)
	n.engine.WentOn(string(caller.Node))
}

func (n *Node) awaitFirst(ctx context.Context) etf.Tuple {
	caller, _ := Caller(ctx)
	return standingTerm(n.engine.AwaitFirst(string(caller.Node)))
}

// awaitChange returns true as soon as the caller's standing has changed, or false after the given time.
func (n *Node) awaitChange(ctx context.Context, milliseconds uint32) bool {
	caller, _ := Caller(ctx)
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(milliseconds)*time.Millisecond, maxAwaitChange))
	defer cancel()
	return n.engine.AwaitChange(ctx, string(caller.Node))
}

// standingTerm returns {State, Peers, Holdups}.
func standingTerm(s form.Standing) etf.Tuple {
	return etf.Tuple{gen.Atom(s.State), nodeAtoms(s.Peers), nodeAtoms(s.Holdups)}
}

func nodeAtoms(names []string) etf.List {
	atoms := etf.List{}
	for _, name := range names {
		atoms = append(atoms, gen.Atom(name))
	}
	return atoms
}
