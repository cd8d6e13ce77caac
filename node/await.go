package node

import (
	"context"
	"time"

	"gonode/etf"
	"gonode/internal/cluster/form"
	"gonode/internal/otp/evaluate"
)

// This file has the functions that gonode_events_standing.erl and gonode_events_stage.erl call.

const (
	maxAwaitChange = 5 * time.Second // limits how long awaitChange holds a call
	maxHoldups     = 8               // each name becomes an atom on the waiting node
)

func (n *Node) awaitCluster(ctx context.Context, hasJoined bool) etf.Tuple {
	caller, _ := Caller(ctx)
	stage := form.StageWaiting
	if hasJoined {
		stage = form.StageJoined
	}
	n.engine.SetStage(string(caller.Node), stage)
	return standingTerm(n.engine.Await(string(caller.Node)))
}

func (n *Node) wentOn(ctx context.Context) {
	caller, _ := Caller(ctx)
	n.engine.SetStage(string(caller.Node), form.StageWentOn)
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
	return etf.Tuple{etf.Atom(s.State), evaluate.Atoms(s.Peers), evaluate.Atoms(s.Holdups[:min(len(s.Holdups), maxHoldups)])}
}
