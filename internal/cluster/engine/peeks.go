package engine

import "time"

// This file shortens the wait of a booting application, with the queries between polls that package polls describes.

// minScanPause is the shortest delay between two scans, however many nodes are waiting.
const minScanPause = 500 * time.Millisecond

// noteWaiting is called when the application on the named node asks for its standing. The caller must hold the lock.
func (e *Engine) noteWaiting(name string, now time.Time) {
	t := e.core.targets[name]
	if t == nil || !t.up || t.hidden {
		return
	}
	if t.cluster != "" {
		e.startPeeks(e.formation.formedBy(t.cluster))
		return
	}
	// The pause grows, because no source may ever list the node, and a scan can run a program or count against a quota.
	if now.Sub(e.scanned) < max(minScanPause, now.Sub(t.since)/2) {
		return
	}
	e.scanned = now
	for _, s := range e.formation.sources {
		e.runners[s.Name].polls.Scan()
	}
}

// resumePeeks starts the peeks for clusters whose applications waited before a restart or a reload. The caller must hold the lock.
func (e *Engine) resumePeeks() {
	for _, s := range e.formation.sources {
		if e.formation.rules.IsAwaited(clusterOf(s)) {
			e.runners[s.Name].polls.StartPeeks()
		}
	}
}

func (e *Engine) startPeeks(cluster string) {
	for _, s := range e.formation.sources {
		if clusterOf(s) == cluster {
			e.runners[s.Name].polls.StartPeeks()
		}
	}
}
