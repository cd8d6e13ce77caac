package global

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"slices"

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

// A view is what the connected Erlang nodes know about the names of some registrations. Its methods identify a
// registration by its index.
type view struct {
	node          *node.Node
	registrations []*registration
	members       []member // in the order of preference
	taken         []bool   // another process has the name, or it has been given up
	connections   []uint64 // the IDs of the connections after the last response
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

// look queries the Erlang nodes among peers for the names of the registrations. It fails if none responds.
func look(ctx context.Context, n *node.Node, peers func() []node.Peer, registrations []*registration) (*view, error) {
	v := &view{node: n, registrations: registrations, taken: make([]bool, len(registrations))}
	failure := ErrNoNodes
	err := delegate.Search[table]{
		Nodes: peers,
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
		Skipped: func() { v.partial = true },
	}.Run(ctx)
	v.connections = connectionIDs(n)
	if err == nil && len(v.members) == 0 {
		err = failure
	}
	return v, err
}

func (v *view) query(ctx context.Context, peer node.Peer) (t table, err error) {
	if err := checkErlang(ctx, v.node, peer); err != nil {
		return t, err
	}
	var names etf.List
	for _, r := range v.registrations {
		names = append(names, r.name)
	}
	err = run(ctx, v.node, peer.Name, "owners.erl", map[string]any{"Names": names}, &t)
	if err == nil && len(t.Owners) != len(names) {
		err = fmt.Errorf("%s returned %d owners for %d names", peer.Name, len(t.Owners), len(names))
	}
	return t, err
}

// add adds a node's response. Further nodes don't matter once all names are taken.
func (v *view) add(m member) delegate.Verdict {
	v.members = append(v.members, m)
	for i, owner := range m.Owners {
		if pid, ok := owner.(etf.PID); ok && v.isRival(i, pid) {
			v.taken[i] = true
		}
	}
	if slices.Contains(v.taken, false) {
		return delegate.Continue
	}
	return delegate.Done
}

// isRival reports whether pid, the listed owner of a name, prevents registration i. One of our own processes does so only
// while it is alive, because an Erlang node still lists it for a moment after it has exited.
func (v *view) isRival(i int, pid etf.PID) bool {
	own := v.registrations[i].pid
	if pid.Node != own.Node || pid.Creation != own.Creation {
		return true
	}
	return pid != own && isAlive(v.node, pid)
}

// fill registers the names on the members that lack them, except for names that are taken. It carries on after an error,
// because the other members may belong to another cluster.
func (v *view) fill(ctx context.Context) (failure error) {
	// All Go nodes use the same order, so that rivals meet on one member even if the members aren't connected to each other.
	byName := func(a, b member) int { return cmp.Compare(a.Name, b.Name) }
	for _, m := range slices.SortedFunc(slices.Values(v.members), byName) {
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
			claims = append(claims, etf.Tuple{r.name, r.pid, m.Owners[i]})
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
