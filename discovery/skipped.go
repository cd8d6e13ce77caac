package discovery

// SkippedNode is a node that a source has found, but leaves out. Either its strategy doesn't list the node, or forming
// doesn't join it to the cluster. Nodes that stay out because they can't connect to a working node are reported as a [Pair]
// or a [Partition] instead.
type SkippedNode struct {
	Node   string `json:"node"`
	Source string `json:"source"`
	Reason string `json:"reason"`
}
