package nodetest

import (
	"context"
	"fmt"
	"net"
	"sync"

	"gonode/epmd"
)

// network is a set of hosts that can connect to each other in memory.
type network struct {
	hosts sync.Map // by node name
}

// sharedNetwork has the hosts of all nodes that don't belong to a Cluster.
var sharedNetwork network

// newHost returns the host for a new node.
func (nw *network) newHost(name, cookie string) (*host, error) {
	h := nw.unlistedHost(name)
	h.cookie = cookie
	if _, taken := nw.hosts.LoadOrStore(name, h); taken {
		return nil, fmt.Errorf("another node of this test program is called %s: %w", name, epmd.ErrTaken)
	}
	return h, nil
}

// unlistedHost returns a host that can dial others, but can't be found.
func (nw *network) unlistedHost(name string) *host {
	return &host{network: nw, name: name, accepted: make(chan net.Conn, 100), conns: make(map[*conn]struct{})}
}

// find returns the host of a running node, or nil.
func (nw *network) find(name string) *host {
	found, _ := nw.hosts.Load(name)
	h, _ := found.(*host)
	return h
}

// resolve implements node.Resolver. The address of a node is its name.
func (nw *network) resolve(_ context.Context, name string) (string, error) {
	if nw.find(name) == nil {
		return "", fmt.Errorf("%w: no node of this test program is called %s", epmd.ErrNotFound, name)
	}
	return name, nil
}
