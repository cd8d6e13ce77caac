package peers

import "ergo.services/ergo/gen"

// A process can pass a request on to a third node, so a request and its response don't always use the same connection.

// Towards returns the connection on which to respond to a process on the given node, whose request has arrived on c. Like
// Peers.Reach, it starts to connect if necessary. If this node is stopping, the result may be a Conn that has ended.
func (c *Conn) Towards(node gen.Atom) *Conn {
	if node == c.Name {
		return c
	}
	ps := c.Peer.peers
	if other := ps.Reach(node); other != nil {
		return other
	}
	ended := ps.newConn(&Peer{Name: node, peers: ps})
	ended.end(ErrStopping)
	return ended
}

// FindOurs is like c.Ours.Get, but falls back to the other connections.
func (c *Conn) FindOurs(ref gen.Ref) Dependent {
	return c.find(func(c *Conn) Dependent { return c.Ours.Get(ref) })
}

// FindTheirs is like c.Theirs.Get, but falls back to the other connections.
func (c *Conn) FindTheirs(ref gen.Ref) Dependent {
	return c.find(func(c *Conn) Dependent { return c.Theirs.Get(ref) })
}

func (c *Conn) find(get func(*Conn) Dependent) Dependent {
	if d := get(c); d != nil {
		return d
	}
	for _, other := range c.Peer.peers.Conns() {
		if d := get(other); d != nil {
			return d
		}
	}
	return nil
}
