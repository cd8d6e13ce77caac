package form

// IsAwaited reports whether an application of the topology has called await_cluster, so that the next one to boot probably will too.
func (rules *Rules) IsAwaited(topology string) bool {
	for _, n := range rules.nodes {
		if n.Topology == topology && n.stage != StageNone {
			return true
		}
	}
	return false
}
