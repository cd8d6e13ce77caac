package process

import "gonode/node/internal/peers"

// Stream is a Target that serves a call after the reply. It monitors the caller until it is done.
type Stream interface {
	Target
	ServesCaller()
}

// Serves reports whether the application is serving a call from c's node, or has done so since the last call of Serves.
func (t *Table) Serves(c *peers.Conn) bool {
	wasCalled := c.TakeCalled()
	if t.hasOpenCall(c) {
		c.NoteCall() // the call lasts into the next period
		return true
	}
	return wasCalled
}

// hasOpenCall reports whether a call, a stream or an exported function is in progress for c's node.
func (t *Table) hasOpenCall(c *peers.Conn) bool {
	for _, d := range c.Theirs.All() {
		if in, ok := d.(*Inbound); ok && in.To != t.self {
			return true
		}
	}
	for _, j := range t.Jobs.All() {
		if j.Function() != "" && j.conn == c { // conn is set before the function starts
			return true
		}
	}
	for _, d := range c.Ours.All() {
		if m, ok := d.(*Monitor); ok {
			if _, isStream := t.entry(m.by).Target.(Stream); isStream {
				return true
			}
		}
	}
	return false
}
