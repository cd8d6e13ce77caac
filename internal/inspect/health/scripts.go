package health

import (
	"maps"
	"slices"
	"time"
)

// A script, such as a migration, may run as a named node on a listed host before the real node starts. It then passes for the
// member that the host is listed for. Only the node that follows it tells its end from a crash.

// sortOutScripts decides whether each lost node was a script, or may yet turn out to be one.
func (r *Membership) sortOutScripts(now time.Time) {
	for _, lost := range slices.SortedFunc(maps.Values(r.gone), byDeparture) {
		lost.awaitsSuccessor = false
		if now.Sub(lost.left) > restartTime || !r.mayBeScript(lost) {
			continue
		}
		isSuccessor := func(m *member) bool { return r.isNeighbor(m, lost) && m.mayFollow(lost) }
		if some(maps.Values(r.present), isSuccessor) {
			lost.visitor = true
			lost.excused = true
			delete(r.crashes, lost.node.Name)
			continue
		}
		lost.awaitsSuccessor = now.Sub(lost.left) < restartTime
	}
}

// mayBeScript reports whether a lost node ran no application, and only counted as a member because its host is listed.
func (r *Membership) mayBeScript(lost *member) bool {
	if lost.visitor || lost.node.Named || !lost.node.ByHost || lost.hasFailed() {
		return false
	}
	hasApplications := r.hasErlangApplication()
	if !lost.looksLikeScript(hasApplications) {
		return false
	}
	for other := range r.all {
		if other.role == lost.role && r.isNeighbor(other, lost) { // it has restarted under another name
			return false
		}
		if other == lost || other.visitor {
			continue
		}
		if other.role == lost.role && !other.looksLikeScript(hasApplications) { // it was a replica, and may have been booting
			return false
		}
		if r.isNeighbor(other, lost) && !other.mayFollow(lost) { // it didn't have the host to itself
			return false
		}
	}
	return true
}

func (m *member) looksLikeScript(hasApplications bool) bool {
	isStarting := m.node.Scan != nil && len(m.node.Scan.Starting) > 0
	return m.applications == nil && !isStarting && !m.isServer() && m.isShell(hasApplications)
}

// isNeighbor reports whether m is present on the host of the lost node, and isn't the monitoring node.
func (r *Membership) isNeighbor(m, lost *member) bool {
	_, host := parts(m.node.Name)
	_, lostHost := parts(lost.node.Name)
	return m.isPresent() && host == lostHost && m.node.Name != r.Self
}

// mayFollow reports whether m has another role than the script, and has joined at about the time at which the script ended.
func (m *member) mayFollow(script *member) bool {
	return m.role != script.role && m.joined.After(script.joined) && script.left.Sub(m.joined) <= restartTime
}
