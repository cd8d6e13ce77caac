package node

import (
	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// requestDelaySend asks an Erlang node that makes many calls to batch its writes to this node; see Config.NoDelaySend.
// Without batching, the peer makes a system call for each signal, and each gen_server call sends three signals. The
// method returns when the peer has responded or the connection has closed. A failure affects only performance.
//
// Releases before OTP 24.1.4 can crash if a delayed write fails (OTP-17731), which can happen whenever this node stops.
// The handshake doesn't reveal patch versions, so only OTP 25 and later are asked. With TLS, the peer already batches its
// writes.
func (n *Node) requestDelaySend(c *peers.Conn) {
	if n.cfg.NoDelaySend || c.TLS || !c.SinceOTP25() {
		return
	}
	n.setPeerOption(c, "delay_send", true)
}

// peerBuffer is the size in bytes that requestBuffer asks for.
const peerBuffer = 64 << 10

// requestBuffer asks an Erlang node that receives much data from this node to read it in larger pieces; see
// Config.NoDelaySend. By default, OTP 27 reads only 1,460 bytes at a time. The method returns when the peer has responded or
// the connection has closed. A failure affects only performance.
func (n *Node) requestBuffer(c *peers.Conn) {
	if n.cfg.NoDelaySend || !c.SinceOTP25() {
		return
	}
	var current struct{ Buffer int }
	err := n.processes.CallFunction(n.ctx, c, process.FunctionCall{
		Module: "net_kernel", Function: "getopts",
		Args: etf.List{n.name, etf.List{gen.Atom("buffer")}},
	}, etf.OK(&current))
	if err != nil { // as with a Go node, which has no such function
		n.log.Debug("socket option not available", "peer", string(c.Name), "option", "buffer", "error", err)
		return
	}
	if current.Buffer < peerBuffer {
		n.setPeerOption(c, "buffer", peerBuffer)
	}
}

// setPeerOption sets a socket option on the peer's end of a connection.
func (n *Node) setPeerOption(c *peers.Conn, option gen.Atom, value any) {
	var result any
	err := n.processes.CallFunction(n.ctx, c, process.FunctionCall{
		Module: "net_kernel", Function: "setopts",
		Args: etf.List{n.name, etf.List{etf.Tuple{option, value}}},
	}, &result)
	n.log.Debug("requested socket option", "peer", string(c.Name), "option", string(option),
		"result", etf.FormatLimit(result, 100), "error", err)
}
