package parent

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node"
)

const standardEPMDModule = "erl_epmd"

// moduleTime limits the queries to the parent, so that there is time left to find a node without it.
const moduleTime = node.DefaultSetupTime / 2

// epmdModule is the module with which the parent's node finds other nodes (erl -epmd_module).
type epmdModule struct {
	node   *node.Node
	parent string
	family gen.Atom               // inet or inet6
	name   atomic.Pointer[string] // set by isCustom
}

func (p *Parent) newEPMDModule(n *node.Node) *epmdModule {
	m := &epmdModule{node: n, parent: string(p.process.Node), family: "inet"}
	if strings.HasPrefix(p.flags.first("-proto_dist"), "inet6") {
		m.family = "inet6"
	}
	return m
}

// isCustom reports whether the module is known to differ from erl_epmd. It queries the parent until it has a response.
func (m *epmdModule) isCustom(ctx context.Context) bool {
	if m.name.Load() == nil {
		var name string
		if err := m.node.RPC(ctx, m.parent, "net_kernel", "epmd_module", &name); err != nil {
			return false
		}
		m.name.Store(&name)
	}
	return *m.name.Load() != standardEPMDModule
}

// askEPMDModule returns the address that the parent's custom module has for a node, if there is such a module.
func (p *Parent) askEPMDModule(ctx context.Context, name string) (address string, ok bool) {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), moduleTime)
	defer cancel()
	m := p.epmdModule.Load()
	if m == nil || !m.isCustom(ctx) {
		return "", false
	}
	found, err := m.resolve(ctx, name)
	if err != nil {
		m.node.Logger().Debug("the parent's epmd module can't find a node", "peer", name, "error", err)
		return "", false
	}
	return found.String(), true
}

// resolve calls the module as the parent's node does before it connects.
func (m *epmdModule) resolve(ctx context.Context, name string) (netip.AddrPort, error) {
	alive, host, err := dist.ParseName(name)
	if err != nil {
		return netip.AddrPort{}, err
	}
	address, err := m.call(ctx, "address_please", "ok", []rune(alive), []rune(host), m.family)
	if err != nil {
		return netip.AddrPort{}, err
	}
	var ip netip.Addr
	if err := etf.Convert(address[0], &ip); err != nil {
		return netip.AddrPort{}, err
	}
	portAndVersion := address[1:]
	if len(portAndVersion) == 0 {
		if portAndVersion, err = m.call(ctx, "port_please", "port", []rune(alive), address[0]); err != nil {
			return netip.AddrPort{}, err
		}
	}
	var port uint16
	err = etf.Convert(portAndVersion[0], &port)
	return netip.AddrPortFrom(ip, port), err
}

// call calls a function of the module, or of erl_epmd if the module lacks it. The result must be a tuple of tag and at
// least one value. It returns those values.
func (m *epmdModule) call(ctx context.Context, function string, tag gen.Atom, args ...any) (etf.Tuple, error) {
	module := *m.name.Load()
	var exported bool
	err := m.node.RPC(ctx, m.parent, "erlang", "function_exported", &exported, gen.Atom(module), gen.Atom(function), len(args))
	if err != nil {
		return nil, err
	}
	if !exported {
		module = standardEPMDModule
	}
	var result any
	if err := m.node.RPC(ctx, m.parent, module, function, &result, args...); err != nil {
		return nil, err
	}
	tuple, _ := result.(etf.Tuple)
	if len(tuple) < 2 || tuple[0] != tag {
		return nil, fmt.Errorf("%s:%s returned %s", module, function, etf.FormatLimit(result, 100))
	}
	return tuple[1:], nil
}
