package kernel

import (
	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/internal/otp/protected"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// greetingTag identifies the response of a peer's global_name_server to the request in [Kernel.Greetings].
const greetingTag gen.Atom = "gonode_greeting"

// Greetings returns the first signals for a new connection. They go to the peer's global_name_server:
//
//   - in_sync, if the connection is visible; see globalNameServer.
//   - A request, whose response reveals that the peer is an Erlang node, and which pid must get no exit signal. Unlike an RPC, it
//     also works if the peer is at its process limit.
func (k *Kernel) Greetings(c *peers.Conn) (signals []*dist.Signal) {
	if c.Flags().Has(dist.FlagPublished) {
		signals = append(signals, k.toGlobal(protected.InSync(k.cfg.Self.Node)))
	}
	if flags := c.Hello().Flags; flags.IsBEAM() && !flags.Has(dist.FlagMember) {
		signals = append(signals, k.toGlobal(protected.GetKnown(k.cfg.Self, greetingTag)))
	}
	return signals
}

func (k *Kernel) toGlobal(m protected.Message) *dist.Signal {
	return &dist.Signal{Kind: dist.KindSend, From: k.cfg.Self, Target: dist.ToName, ToName: protected.GlobalNameServer, Message: m}
}

// nodeProcess receives the signals to the node's own pid. Nearly all of them are for the group leader.
type nodeProcess struct {
	*console
	kernel *Kernel
}

func (p nodeProcess) Deliver(m process.Message) error {
	if _, tag := tagged(m.Body, 2); tag != greetingTag || m.Conn == nil {
		return p.console.Deliver(m)
	}
	m.Conn.Peer.Protected.Learn(protected.GlobalNameServer, m.From)
	if m.Conn.NoteGreeting() {
		p.kernel.cfg.Greeted(m.Conn)
	}
	return nil
}
