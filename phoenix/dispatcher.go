package phoenix

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gonode/etf"
	"gonode/internal/util/blocking"
	"gonode/node"
)

// Since phoenix_pubsub 2.3, each PubSub has a default dispatcher, which the sender names in every broadcast. A Go node has
// no such setting, so it asks the receiving node for its default, once per worker.

// dispatcherTimeout limits how long a broadcast waits for a node to report its default dispatcher. After that, broadcasts
// use the standard dispatcher until the reply arrives.
const dispatcherTimeout = time.Second

// defaultDispatcher holds the default dispatcher of one remote worker's PubSub.
type defaultDispatcher struct {
	ready  chan struct{} // closed after the reply or dispatcherTimeout
	module etf.Atom      // guarded by PubSub.mu
}

// toSubscribers returns the dispatcher module that a remote worker should use unless a message needs channelServer.
func (ps *PubSub) toSubscribers(ctx context.Context, worker etf.PID) (etf.Atom, error) {
	d := ps.defaultOf(worker)
	select {
	case <-d.ready:
	default: // a separate select, so that a canceled ctx causes an error only if we have to wait
		blocking.Begin(ctx)
		select {
		case <-d.ready:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return d.module, nil
}

// defaultOf returns the defaultDispatcher for a worker. The first call for each worker starts querying its node.
func (ps *PubSub) defaultOf(worker etf.PID) *defaultDispatcher {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if d := ps.defaults[worker]; d != nil {
		return d
	}
	workers := ps.everywhere()
	maps.DeleteFunc(ps.defaults, func(old etf.PID, _ *defaultDispatcher) bool { return !slices.Contains(workers, old) })
	d := &defaultDispatcher{ready: make(chan struct{}), module: scopeName}
	ps.defaults[worker] = d
	go func() { // exits when the reply arrives or the connection closes
		release := sync.OnceFunc(func() { close(d.ready) })
		defer release()
		timeout := time.AfterFunc(dispatcherTimeout, release)
		defer timeout.Stop()
		if module := ps.queryDispatcher(string(worker.Node)); module != "" {
			ps.mu.Lock()
			defer ps.mu.Unlock()
			d.module = module
		}
	}()
	return d
}

// queryDispatcher returns the default dispatcher of the PubSub on a node. It returns "" for Go nodes, and for
// phoenix_pubsub versions before 2.3, whose registry metadata has no dispatcher.
func (ps *PubSub) queryDispatcher(name string) etf.Atom {
	const registry = "Elixir.Registry"
	ctx := node.NoConnect(context.Background())
	if has, _ := ps.app.hasModule(ctx, name, registry); !has {
		return ""
	}
	var adapterNameDispatcher [3]etf.Atom
	result := etf.OK(&adapterNameDispatcher)
	err := ps.app.node.RPC(ctx, name, registry, "meta", result, module(ps.name), etf.Atom("pubsub"))
	if err != nil {
		return ""
	}
	return adapterNameDispatcher[2]
}
