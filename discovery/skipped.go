package discovery

// Skipped is a node that a source has found, but leaves out. Either its strategy doesn't list the node, or forming doesn't
// join it to the cluster. Nodes that stay out because they can't connect to a working node are reported as a [Pair] or a
// [Partition] instead.
type Skipped struct {
	Node     string   `json:"node"`
	Source   string   `json:"source"`
	Reason   string   `json:"reason"`
	Severity Severity `json:"-"`
}

// Severity tells whether somebody should look at a [Skipped] node.
type Severity int

// The values of Severity.
const (
	SeverityExpected   Severity = iota // the node is meant to stay out, or the cause is reported separately
	SeveritySuspicious                 // a problem if it lasts longer than a restart
	SeverityMistake                    // the node stays out until its configuration is changed
	SeverityWaiting                    // the node stays out until a member responds or times out
)
