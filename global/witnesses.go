package global

import (
	"slices"

	"gonode/etf"
)

// witnesses holds the nodes that have known a process by its name, each with the ID of its connection at that time. The
// map is never modified.
type witnesses map[string]uint64

// isGivenUp reports whether the name has been taken away from pid on purpose: a witness is still connected, but neither
// it nor its peers list pid. The witness alone isn't enough, because it may have dropped the name by accident. That can happen
// if a split releases the cluster's lock while the name is being registered again.
func (v *view) isGivenUp(i int, pid etf.PID, w witnesses) bool {
	if v.isLostByDisconnect(i, w) {
		return false
	}
	return slices.ContainsFunc(v.members, func(m member) bool {
		id, ok := w[m.Name]
		return ok && id == m.ConnectionID && v.isConnected(id) && !v.isListedAround(m, i, pid)
	})
}

// isListedAround reports whether m, or a member that shares its names with m, lists pid as the owner of a name.
func (v *view) isListedAround(m member, i int, pid etf.PID) bool {
	return slices.ContainsFunc(v.members, func(other member) bool {
		return other.Owners[i] == pid && (other.Name == m.Name || slices.Contains(m.Nodes, other.Name))
	})
}

// isLostByDisconnect reports whether the name's new owner is on a witness that has lost its connection. To that node, the
// name seemed free, and registering it has overwritten it on the others.
func (v *view) isLostByDisconnect(i int, w witnesses) bool {
	return slices.ContainsFunc(v.members, func(m member) bool {
		owner, _ := m.Owners[i].(etf.PID)
		id, ok := w[string(owner.Node)]
		return ok && !v.isConnected(id)
	})
}

// isConnected reports whether a connection has outlasted the queries, which may otherwise have used its successor.
func (v *view) isConnected(id uint64) bool { return slices.Contains(v.connections, id) }

// witnesses returns the members that list the process, and those earlier witnesses that are still in the cluster.
func (v *view) witnesses(i int, earlier witnesses) witnesses {
	w := make(witnesses)
	if !v.isLostByDisconnect(i, earlier) {
		for name, id := range earlier {
			if v.isConnected(id) || v.isInCluster(name) {
				w[name] = id
			}
		}
	}
	for _, m := range v.members {
		if m.Owners[i] == v.registrations[i].pid {
			w[m.Name] = m.ConnectionID
		}
	}
	return w
}

func (v *view) isInCluster(name string) bool {
	return slices.ContainsFunc(v.members, func(m member) bool { return m.Name == name || slices.Contains(m.Nodes, name) })
}
