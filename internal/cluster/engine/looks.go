package engine

import (
	"context"
	"time"
)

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
		e.startLooks(e.formation.formedBy(t.cluster))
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

// resumeLooks starts the looks for clusters whose applications waited before a restart or a reload. The caller must hold the lock.
func (e *Engine) resumeLooks() {
	for _, s := range e.formation.sources {
		if e.formation.rules.IsAwaited(clusterOf(s)) {
			e.runners[s.Name].polls.StartLooks()
		}
	}
}

func (e *Engine) startLooks(cluster string) {
	for _, s := range e.formation.sources {
		if clusterOf(s) == cluster {
			e.runners[s.Name].polls.StartLooks()
		}
	}
}

// connect dials the named node, unless a look shows that the dial would fail as the last one did; see core_redial.go.
func (e *Engine) connect(ctx context.Context, name string) error {
	e.mu.Lock()
	t := e.core.targets[name] // a target is never forgotten during its dial
	look := t.dial.look
	e.mu.Unlock()
	if look == nil || e.cfg.Look == nil {
		return e.cfg.Connect(ctx, name)
	}
	ip := e.cfg.Look(ctx, name, look.ip, look.reason)
	e.mu.Lock()
	t.redial.ip = ip
	e.mu.Unlock()
	if ip == "" {
		return e.cfg.Connect(ctx, name)
	}
	return look.err
}
