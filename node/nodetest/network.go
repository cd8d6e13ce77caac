package nodetest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"gonode/epmd"
	"gonode/internal/util/advice"
)

// network is a set of hosts that can connect to each other in memory.
type network struct {
	hosts sync.Map              // by node name
	split atomic.Pointer[split] // nil until the first netsplit
}

// sharedNetwork has the hosts of all nodes that don't belong to a Cluster.
var sharedNetwork network

// newHost returns the host for a new node.
func (nw *network) newHost(t testing.TB, name, cookie string) (*host, error) {
	h := nw.unlistedHost(name)
	h.cookie = cookie
	h.test = t.Name()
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
	if nw.find(name) != nil {
		return name, nil
	}
	if nw != &sharedNetwork {
		return "", fmt.Errorf("%w: the test's cluster has no running node called %s", epmd.ErrNotFound, name)
	}
	err := fmt.Errorf("%w: no node outside a nodetest.Cluster is called %s", epmd.ErrNotFound, name)
	return "", advice.Add(err, "to reach the nodes of a cluster, start this node with Cluster.StartGo")
}

// setSplit resets the connections between the sides of s, and refuses new ones. A nil split makes the network whole.
func (nw *network) setSplit(s split) {
	nw.split.Store(&s)
	for _, h := range nw.hosts.Range {
		for _, c := range h.(*host).crossingConns() {
			c.reset()
		}
	}
}

// separates reports whether a netsplit keeps two hosts apart.
func (nw *network) separates(a, b *host) bool {
	s := nw.split.Load()
	return s != nil && s.separates(a.name, b.name)
}
