package node

import (
	"context"
	"time"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/cluster/mark"

	"gonode/internal/otp/evaluate"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// These limit the pause after a peer has failed to set the mark. One that is at its process limit logs an error for each attempt.
const (
	minMarkPause = time.Second
	maxMarkPause = 30 * time.Second
)

// greeted handles the response of a peer's global_name_server, which shows that the peer is an Erlang node. It doesn't block.
func (n *Node) greeted(c *peers.Conn) {
	if c.Hidden() {
		return
	}
	needsMark := n.cfg.Flags.IsMember() && !c.Flags().Has(dist.FlagPublished)
	if !needsMark {
		n.mesh.Greeted(string(c.Name))
		return
	}
	n.tasks.Go(func() { // exits when the connection closes, at the latest
		// The mark precedes the mesh's query, so that of two Go nodes that arrive together, at least one finds the other.
		if n.mark(c) {
			n.mesh.Greeted(string(c.Name))
		}
	})
}

// mark marks this node as a member on an Erlang peer. It keeps trying, and returns false if the connection has closed.
func (n *Node) mark(c *peers.Conn) bool {
	for pause := minMarkPause; ; pause = min(2*pause, maxMarkPause) {
		err := mark.Set(n.ctx, n.callerOn(c), n.cfg.Name)
		if err == nil {
			return true
		}
		n.log.Debug("can't mark this node as a member", "peer", string(c.Name), "error", err)
		select {
		case <-time.After(pause):
		case <-c.Ended():
			return false
		}
	}
}

// callerOn returns a function that makes RPCs over c and no later connection. They bypass the middleware.
func (n *Node) callerOn(c *peers.Conn) evaluate.Call {
	return func(ctx context.Context, module, function string, result any, args ...any) error {
		call := process.FunctionCall{Module: etf.Atom(module), Function: etf.Atom(function), Args: args}
		return n.processes.CallFunction(ctx, c, call, result)
	}
}
