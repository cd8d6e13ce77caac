package global

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"slices"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/delegate"
	"gonode/internal/otp/evaluate"
	"gonode/node"
)

//go:embed *.erl
var programs embed.FS

// run evaluates one of the programs on a connected node.
func run(ctx context.Context, n *node.Node, peer, program string, variables map[string]any, result any) error {
	call := func(ctx context.Context, module, function string, result any, args ...any) error {
		return n.RPC(node.NoConnect(ctx), peer, module, function, result, args...)
	}
	return evaluate.Program{Files: programs, Name: program}.Run(ctx, call, variables, result)
}

// checkErlang returns ErrNoNodes for a peer that doesn't run Erlang's global module, such as a Go or C node.
func checkErlang(ctx context.Context, n *node.Node, peer string) error {
	_, err := n.Whereis(node.NoConnect(ctx), peer, "global_name_server")
	if errors.Is(err, gen.ErrProcessUnknown) || errors.Is(err, dist.ErrUnsupported) {
		return ErrNoNodes
	}
	return err
}

// A view is what the connected Erlang nodes know about the names of some registrations. Its methods identify a
// registration by its index.
type view struct {
	node          *node.Node
	registrations []*registration
	members       []member // in the order of preference
	taken         []bool   // another process has the name
	partial       bool     // a node has failed or not responded
}

// A member is an Erlang node that has responded.
type member struct {
	node.Peer
	table
}

// table is the result of owners.erl.
type table struct {
	Owners []any
	Nodes  []string
}

// look queries all Erlang nodes for the names of the registrations. It fails if none responds.
func look(ctx context.Context, n *node.Node, registrations []*registration) (*view, error) {
	v := &view{node: n, registrations: registrations, taken: make([]bool, len(registrations))}
	failure := ErrNoNodes
	err := delegate.Search[table]{
		Nodes: n.Nodes,
		Query: v.query,
		Use: func(peer node.Peer, t table, err error) delegate.Verdict {
			if err == nil {
				return v.add(member{peer, t})
			}
			if err != ErrNoNodes {
				failure, v.partial = err, true
			}
			return delegate.Unsuitable
		},
		CanSkip: v.skip,
	}.Run(ctx)
	if err == nil && len(v.members) == 0 {
		err = failure
	}
	return v, err
}

func (v *view) query(ctx context.Context, peer string) (t table, err error) {
	if err := checkErlang(ctx, v.node, peer); err != nil {
		return t, err
	}
	var names etf.List
	for _, r := range v.registrations {
		names = append(names, r.name)
	}
	err = run(ctx, v.node, peer, "owners.erl", map[string]any{"Names": names}, &t)
	if err == nil && len(t.Owners) != len(names) {
		err = fmt.Errorf("%s returned %d owners for %d names", peer, len(t.Owners), len(names))
	}
	return t, err
}

// add adds a node's response. Further nodes don't matter once all names are taken.
func (v *view) add(m member) delegate.Verdict {
	v.members = append(v.members, m)
	for i, owner := range m.Owners {
		if pid, ok := owner.(gen.PID); ok && pid != v.registrations[i].pid {
			v.taken[i] = true
		}
	}
	if slices.Contains(v.taken, false) {
		return delegate.Continue
	}
	return delegate.Done
}

// skip reports whether the view is safe to use without a node that doesn't respond.
func (v *view) skip(silent node.Peer) bool {
	v.partial = true
	// A node that is connected to a member is either part of its cluster, where claim.erl waits for it, or no Erlang node.
	if slices.ContainsFunc(v.members, func(m member) bool { return slices.Contains(m.Nodes, silent.Name) }) {
		return true
	}
	// Any other node may be the only one that knows the owner of a name that seems free.
	for i := range v.registrations {
		if !v.taken[i] && !v.isKnown(i) {
			return false
		}
	}
	return true
}

// fill registers the names on the members that lack them, except for names that are taken. It carries on after an error,
// because the other members may belong to another cluster.
func (v *view) fill(ctx context.Context) (failure error) {
	for _, m := range v.members {
		if err := v.claim(ctx, m); err != nil {
			failure, v.partial = err, true
		}
	}
	return failure
}

// claim registers the names that m lacks in m's cluster, and updates the view.
func (v *view) claim(ctx context.Context, m member) error {
	var missing []int
	var claims etf.List
	for i, r := range v.registrations {
		if !v.taken[i] && m.Owners[i] != r.pid {
			missing = append(missing, i)
			claims = append(claims, etf.Tuple{r.name, r.pid})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	var result struct {
		Granted []bool
		Nodes   []string
	}
	if err := run(ctx, v.node, m.Name, "claim.erl", map[string]any{"Claims": claims}, &result); err != nil {
		return err
	}
	if len(result.Granted) != len(missing) {
		return fmt.Errorf("%s returned %d results for %d names", m.Name, len(result.Granted), len(missing))
	}
	for j, i := range missing {
		if result.Granted[j] {
			v.grant(i, result.Nodes)
		} else {
			v.taken[i] = true
		}
	}
	return nil
}

// grant records that a name has been registered on some nodes.
func (v *view) grant(i int, nodes []string) {
	for _, m := range v.members {
		if slices.Contains(nodes, m.Name) {
			m.Owners[i] = v.registrations[i].pid
		}
	}
}

// isKnown reports whether any member knows the process by its name.
func (v *view) isKnown(i int) bool {
	return slices.ContainsFunc(v.members, func(m member) bool { return m.Owners[i] == v.registrations[i].pid })
}

// isSettled reports, after fill, whether all connected Erlang nodes know the process by its name.
func (v *view) isSettled(i int) bool { return !v.partial && !v.taken[i] }
