package parent

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node"
)

// allowTime limits a query for the parent's allow list, so that an unresponsive parent doesn't keep its peers out.
const allowTime = time.Second

// allowList follows the list that net_kernel:allow/1 has set on the parent's node.
type allowList struct {
	parent gen.Atom
	joined chan struct{} // closed when node is set
	node   *node.Node
	latest atomic.Pointer[[]string] // nil until the parent has responded
}

func newAllowList(parent gen.Atom) *allowList {
	return &allowList{parent: parent, joined: make(chan struct{})}
}

// start reads the list for the first time. n must be connected to the parent.
func (l *allowList) start(ctx context.Context, n *node.Node) {
	l.node = n
	close(l.joined)
	l.refresh(ctx)
}

// allows reports whether the parent would accept a peer. It queries the parent each time, because the list can change.
func (l *allowList) allows(ctx context.Context, peer string) bool {
	select {
	case <-l.joined:
	case <-ctx.Done():
		return false
	}
	l.refresh(ctx)
	entries := l.latest.Load()
	return entries != nil && isAllowed(peer, *entries)
}

// refresh updates l.latest, unless the parent doesn't respond. It sends the request of net_kernel:allowed/0, because a
// remote call of that function would spawn a process for everybody who reaches this node's port.
func (l *allowList) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), allowTime)
	defer cancel()
	var entries []string
	netKernel := gen.ProcessID{Name: "net_kernel", Node: l.parent}
	if err := l.node.Call(ctx, netKernel, gen.Atom("allowed"), etf.OK(&entries)); err != nil {
		l.node.Logger().Debug("can't read the parent's allow list", "error", err)
		return
	}
	l.latest.Store(&entries)
}

// isAllowed applies Erlang's rules: an empty list allows all peers, and an entry is "name@host", "name@" or "host".
func isAllowed(peer string, entries []string) bool {
	if len(entries) == 0 || slices.Contains(entries, peer) {
		return true
	}
	name, host, hasName := strings.Cut(peer, "@")
	if !hasName { // the peer asks to be assigned a name, and has only sent its host
		return false
	}
	return slices.Contains(entries, name+"@") || slices.Contains(entries, host)
}
