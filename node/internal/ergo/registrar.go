package ergo

import (
	"context"

	"ergo.services/ergo/gen"

	"gonode/events"
)

// registrar is the gen.Registrar and gen.Resolver that programs see. It reports the members of the cluster.
type registrar struct{ runtime *Runtime }

// Nodes returns the nodes that are up. Like registrar.Event, it omits short-lived nodes; see events.Visitors.
func (r registrar) Nodes() ([]gen.Atom, error) {
	var nodes []gen.Atom
	for _, member := range r.runtime.host.Events.Members() {
		if !member.Visitor {
			nodes = append(nodes, gen.Atom(member.Node))
		}
	}
	return nodes, nil
}

// Event returns the Ergo event on which events.NodeUp and events.NodeDown are published.
func (r registrar) Event() (gen.Event, error) { return r.runtime.nodeEvent() }

// publishNodes registers the registrar's event, and starts publishing membership changes to it.
func (r *Runtime) publishNodes() (gen.Event, error) {
	const name = "gonode_nodes"
	token, err := r.RegisterEvent(name, gen.EventOptions{})
	if err != nil {
		return gen.Event{}, err
	}
	subscription := r.host.Events.Subscribe(context.Background())
	go func() { // exits when the node closes its hub
		for ev := range subscription.All() {
			if changesMembers(ev) {
				_ = r.SendEvent(name, token, gen.MessageOptions{}, ev) // fails only after the actors have stopped
			}
		}
	}()
	return gen.Event{Name: name, Node: r.name}, nil
}

// changesMembers reports whether ev means that a node has just gone up or down.
func changesMembers(ev events.Event) bool {
	switch ev := ev.(type) {
	case events.NodeUp:
		return !ev.Initial
	case events.NodeDown:
		return true
	}
	return false
}

func (r registrar) Info() gen.RegistrarInfo {
	return gen.RegistrarInfo{Version: r.Version(), SupportEvent: true}
}

func (registrar) Version() gen.Version { return framework }

// Terminate does nothing, because the registrar holds no resources.
func (registrar) Terminate() {}

func (r registrar) Resolver() gen.Resolver { return r }

func (registrar) Register(gen.NodeRegistrar, gen.RegisterRoutes) (gen.StaticRoutes, error) {
	return gen.StaticRoutes{}, gen.ErrUnsupported
}

func (registrar) ResolveApplication(gen.Atom) ([]gen.ApplicationRoute, error) {
	return nil, gen.ErrUnsupported
}

func (registrar) Resolve(gen.Atom) ([]gen.Route, error)               { return nil, gen.ErrUnsupported }
func (registrar) ResolveProxy(gen.Atom) ([]gen.ProxyRoute, error)     { return nil, gen.ErrUnsupported }
func (registrar) RegisterProxy(gen.Atom) error                        { return gen.ErrUnsupported }
func (registrar) UnregisterProxy(gen.Atom) error                      { return gen.ErrUnsupported }
func (registrar) RegisterApplicationRoute(gen.ApplicationRoute) error { return gen.ErrUnsupported }
func (registrar) UnregisterApplicationRoute(gen.Atom) error           { return gen.ErrUnsupported }
func (registrar) Config(...string) (map[string]any, error)            { return nil, gen.ErrUnsupported }
func (registrar) ConfigItem(string) (any, error)                      { return nil, gen.ErrUnsupported }
