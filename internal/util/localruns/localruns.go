// Package localruns records the nodes that this program has started. Package etf needs them to convert their pids where it
// has no node at hand, as in Marshal and Unmarshal.
package localruns

import "sync"

// A Run identifies one run of a node.
type Run struct {
	Node     string
	Creation int64
}

var (
	mu   sync.RWMutex
	runs = make(map[Run]bool)
)

// Add records a run. It is never removed, because the program may keep its pids after the node has stopped.
func Add(run Run) {
	mu.Lock()
	defer mu.Unlock()
	runs[run] = true
}

// Has reports whether a run has been added.
func Has(run Run) bool {
	mu.RLock()
	defer mu.RUnlock()
	return runs[run]
}
