package form

import (
	"slices"
	"time"

	"gonode/internal/cluster/await"
)

// This file combines a standing, for which the rules know only the connected nodes, with the verdict of package await.

// Waiter returns the state of the named node in package await, which lasts as long as the local node's connection to it. It returns
// nil unless the node has asked for its standing.
func (rules *Rules) Waiter(name string) *await.Waiter {
	if n := rules.nodes[name]; n != nil {
		return n.waiter
	}
	return nil
}

// Confirm returns the named node's standing once the listed nodes that are missing have been considered. If it needs the evidence about
// those, it calls gather with the nodes that the rules have judged. The caller has to run the verdict's request.
func (rules *Rules) Confirm(name string, s Standing, gather func(judged []string) await.Evidence, now time.Time) (Standing, await.Verdict) {
	w := rules.Waiter(name)
	switch {
	case s.State == StateWaiting && now.Before(w.UnsureUntil()): // see isKeptApart
		return s, w.Judge(gather(nil), now)
	case s.State != StateFirst:
		return s, await.Verdict{}
	}
	verdict := w.Judge(gather(slices.Concat(s.Peers, s.Holdups)), now)
	if !verdict.IsFirst {
		return Standing{State: StateUnknown, Holdups: verdict.Holdups}, verdict
	}
	objectors := slices.DeleteFunc(slices.Clone(s.Peers), func(peer string) bool { return !rules.Waiter(peer).Objects(now) })
	if len(objectors) > 0 {
		return Standing{State: StateUnknown, Holdups: objectors}, verdict
	}
	return s, verdict
}
