package global

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"weak"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/node"
)

// A peerCache remembers which peers of a node don't run global, so that they delay nobody if they hang later. The handshake
// doesn't tell a Go node from an Erlang node.
type peerCache struct {
	lackGlobal sync.Map // the keys are connection IDs
}

var peerCaches sync.Map // maps weak.Pointer[node.Node] to *peerCache

func peerCacheOf(n *node.Node) *peerCache {
	key := weak.Make(n)
	p, loaded := peerCaches.LoadOrStore(key, new(peerCache))
	if !loaded {
		runtime.AddCleanup(n, peerCaches.Delete, any(key))
	}
	return p.(*peerCache)
}

// candidates returns the connected nodes that may run global. If there are none, all nodes get another chance.
func candidates(n *node.Node) []node.Peer {
	p := peerCacheOf(n)
	connected := n.Nodes()
	likely := slices.Clone(connected)
	for id := range p.lackGlobal.Range {
		i := slices.IndexFunc(likely, func(peer node.Peer) bool { return peer.ConnectionID == id })
		if i < 0 {
			p.lackGlobal.Delete(id)
			continue
		}
		likely = slices.Delete(likely, i, i+1)
	}
	if len(likely) == 0 {
		return connected
	}
	return likely
}

// checkErlang returns ErrNoNodes for a peer that doesn't run Erlang's global module, such as a Go or C node.
func checkErlang(ctx context.Context, n *node.Node, peer node.Peer) error {
	_, err := n.Whereis(node.NoConnect(ctx), peer.Name, "global_name_server")
	if errors.Is(err, gen.ErrProcessUnknown) || errors.Is(err, dist.ErrUnsupported) {
		peerCacheOf(n).lackGlobal.Store(peer.ConnectionID, true)
		return ErrNoNodes
	}
	if err == nil {
		peerCacheOf(n).lackGlobal.Delete(peer.ConnectionID)
	}
	return err
}
