package node

import (
	"time"

	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// learnsTickTimes reports whether the node is a visitor with the default tick time, as the nodes of commands are.
func (n *Node) learnsTickTimes() bool {
	return n.cfg.Hidden && n.cfg.Visits != nil && n.cfg.TickTime == DefaultTickTime
}

// learnTickTime keeps a visiting node from dropping a peer whose net_ticktime is longer than the default, and whose ticks
// are therefore too rare. A visitor can't know the setting in advance. It returns when the peer has responded or the
// connection has closed.
func (n *Node) learnTickTime(c *peers.Conn) {
	// Most visits are over long before the tick time matters, and need no query.
	select {
	case <-time.After(DefaultTickTime / 2):
	case <-c.Ended():
		return
	}
	var seconds int64
	query := process.FunctionCall{Module: "net_kernel", Function: "get_net_ticktime"}
	err := n.processes.CallFunction(n.ctx, c, query, &seconds)
	if err != nil {
		n.log.Debug("net_ticktime is unknown", "peer", string(c.Name), "error", err)
		return
	}
	if tickTime := time.Duration(seconds) * time.Second; tickTime > DefaultTickTime {
		c.SetTickTime(tickTime)
	}
}
