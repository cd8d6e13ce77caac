package engine

import "time"

// A Shortage describes a cluster in which fewer than Config.MinMembers nodes are connected.
type Shortage struct {
	Members, Required int
	Since             time.Time
}

// Shortage returns the current shortage of members, or nil if there is none. Until there have been enough members once, it
// waits as long as the warning in the log does, because the cluster may still be starting.
func (e *Engine) Shortage() *Shortage {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.core
	if c.shortage.since.IsZero() || c.members() >= c.minMembers {
		return nil
	}
	if !c.hadEnough && !c.shortage.overdue {
		return nil
	}
	return &Shortage{Members: c.members(), Required: c.minMembers, Since: c.shortage.since}
}
