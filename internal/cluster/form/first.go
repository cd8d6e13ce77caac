package form

import (
	"slices"
	"time"

	"gonode/internal/cluster/await"
)

// This file combines a standing, for which the rules know only the connected nodes, with the verdicts of package await.

// An Inquiry is what the local node has to do to complete the evidence about the missing nodes.
type Inquiry struct {
	Searches []*Search // report each result with [Rules.Done]
	Dials    []string  // the nodes to dial without waiting for their backoff
	Poll     bool      // the strategies have to poll
	Tick     bool      // [Rules.Tick] is due
}

// confirm returns n's standing once the listed nodes that are missing have been considered.
func (rules *Rules) confirm(n *node, s Standing, e await.Evidence, now time.Time) (Standing, Inquiry) {
	wasUnsure := now.Before(n.unsureUntil)
	switch {
	case s.State == StateFirst:
		e.Omit(slices.Concat(s.Peers, s.Holdups))
	case wasUnsure && s.State == StateWaiting:
		// Only isKeptApart needs the verdict.
	default:
		return s, Inquiry{}
	}

	inquiry := Inquiry{Poll: !e.IsDiscovered}
	verdict := inquiry.judge(n, e, now)
	if !verdict.IsFirst {
		n.unsureUntil = now.Add(await.ResultsLast)
		if s.State == StateFirst {
			s = Standing{State: StateUnknown, Holdups: verdict.Holdups}
		}
		return s, inquiry
	}
	n.unsureUntil = time.Time{}
	inquiry.Tick = wasUnsure
	if s.State != StateFirst {
		return s, inquiry
	}

	// A booting peer would follow n into a second cluster, although it may have a route to the first one. So it has to search
	// too, even if it hasn't asked yet.
	var blockers []string
	for _, name := range s.Peers {
		if peer := rules.nodes[name]; peer.isBooting() && inquiry.judge(peer, e, now).BlocksPeers {
			blockers = append(blockers, name)
		}
	}
	if len(blockers) > 0 {
		s = Standing{State: StateUnknown, Holdups: blockers}
	}
	return s, inquiry
}

func (n *node) isBooting() bool {
	return n.isMember() && (n.isWaiting() || n.stage == StageNone && !n.view.HasBooted)
}

// judge returns the verdict about n, and adds its requests to the inquiry.
func (inquiry *Inquiry) judge(n *node, e await.Evidence, now time.Time) await.Verdict {
	if n.waiter == nil {
		n.waiter = &await.Waiter{Name: n.Name, Since: n.Up}
	}
	verdict := n.waiter.Judge(e, now)
	inquiry.Dials = append(inquiry.Dials, verdict.Dials...)
	if verdict.Request != nil {
		inquiry.Searches = append(inquiry.Searches, &Search{From: n.Name, Request: *verdict.Request, waiter: n.waiter})
	}
	return verdict
}

// Search has From look for the listed nodes that are missing.
type Search struct {
	From string
	await.Request

	waiter *await.Waiter // From may have a new one by the time of the result
}

// Run implements [Request].
func (q *Search) Run(remote Remote, done func(Answer, error)) {
	c := newCall(remote, q.From, "", perBatch(searchTime, 2*len(q.Search)+len(q.Handshakes)))
	remote.Search(c.withLimit(searchStepTime), q.Request, func(f await.Findings, err error) { done(Answer{findings: f}, err) })
}

func (q *Search) record(_ *Rules, a Answer, err error, now time.Time) {
	q.waiter.Done(q.Request, a.findings, err, now)
}
