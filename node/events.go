package node

import (
	"context"
	"errors"
	"fmt"

	"gonode/etf"
	"gonode/events"
	"gonode/node/internal/ergo"
)

// startEventServer starts the process that handles event subscriptions from Erlang, and makes it reachable under every
// name in Config.EventNames.
func (n *Node) startEventServer() error {
	n.hub.PeerLacks = n.PeerLacks
	n.hub.Forms = func(node string) bool { return n.engine.MayJoin(node) } // the engine doesn't exist yet
	for i, name := range n.cfg.EventNames {
		server := etf.Atom(n.cfg.EventNames[0])
		factory := events.NewServer(&n.hub)
		if i > 0 {
			factory = ergo.Forwarder(server)
		}
		if err := n.ergo.KeepServer(etf.Atom(name), factory); err != nil {
			return fmt.Errorf("start the process %s: %w", name, err)
		}
		if err := n.exportEventFunctions(name, server); err != nil {
			return err
		}
	}
	return nil
}

// checkHubClose is called when the node's hub is closed. Only the node's own shutdown should do that.
func (n *Node) checkHubClose() {
	if !n.stopping.Load() {
		n.log.Error("event hub of a running node was closed; its members and events are no longer updated",
			"hint", "call Close on the subscription, not on the hub that Node.Events returns")
	}
}

// exportEventFunctions exports a module with one function for each request that the event server handles, like skycluster's
// Cluster.Events, and those for await_cluster. They require no permissions, and the program can override them with Export.
func (n *Node) exportEventFunctions(module string, server etf.Atom) error {
	call := func(ctx context.Context, request ...any) (reply any, err error) {
		err = n.Call(NoConnect(ctx), etf.ProcessID{Name: server, Node: n.name}, etf.Tuple(request), &reply)
		return reply, err
	}
	const subscribe, unsubscribe etf.Atom = "subscribe", "unsubscribe"
	return errors.Join(
		n.defaults.Add(module, string(subscribe), func(ctx context.Context, pid etf.PID) (any, error) {
			return call(ctx, subscribe, pid)
		}),
		n.defaults.Add(module, string(subscribe), func(ctx context.Context, pid etf.PID, options any) (any, error) {
			return call(ctx, subscribe, pid, options)
		}),
		n.defaults.Add(module, string(unsubscribe), func(ctx context.Context, pid etf.PID) (any, error) {
			return call(ctx, unsubscribe, pid)
		}),
		n.defaults.Add(module, "await_cluster", n.awaitCluster),
		n.defaults.Add(module, "await_first", n.awaitFirst),
		n.defaults.Add(module, "await_change", n.awaitChange),
		n.defaults.Add(module, "went_on", n.wentOn),
	)
}
