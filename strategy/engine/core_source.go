package engine

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"gonode/events"
	"gonode/strategy"
)

// meshName is the name of the source that reports the nodes known to other members; see Config.Mesh.
const meshName = "mesh"

// A source's result is suspect if it has fewer than half as many nodes as before. The missing nodes are dropped only after
// the source has returned that result suspectAnswers times in a row, or after suspectFor has passed with no different result.
const (
	suspectAnswers = 3
	suspectFor     = 30 * time.Second
)

type source struct {
	SourceStatus
	err     error    // why the last result failed or was incomplete; ErrPending before the first result
	failing bool     // a problem was reported, and there has been no complete result since
	suspect *suspect // the last result, if it still needs confirmation
	emptied bool     // the source listed nodes earlier, but lists none now

	warning     string             // Set.Warning of the last result
	skipped     []strategy.Skipped // Set.Skipped of the last result
	hasAnswered bool               // the source has returned a complete result at least once
	hasWorked   bool               // the source has listed nodes at least once without an error or a warning
	outage      outage
}

type suspect struct {
	nodes   map[string]strategy.Node
	answers int // consecutive identical results
	since   time.Time
}

func (s *source) isPending() bool { return errors.Is(s.err, strategy.ErrPending) }

// startSource adds a source, or resets it for a new strategy. The source's nodes stay wanted until the new strategy
// sends a result.
func (c *core) startSource(name string) {
	if c.sources[name] == nil {
		c.sources[name] = &source{SourceStatus: SourceStatus{Name: name}}
	}
	s := c.sources[name]
	s.err = strategy.ErrPending
	s.failing = false
	s.suspect = nil
	s.skipped = nil
	s.warning = ""
	s.hasAnswered = false
	s.hasWorked = false
	s.outage = outage{}
}

// removeSource removes a source and drops its nodes.
func (c *core) removeSource(name string, now time.Time) {
	c.sources[name].failing = false // keeps apply from reporting that the source has recovered
	c.apply(c.sources[name], nil, nil, now)
	delete(c.sources, name)
}

// sourceEnded is called when a strategy returns. The strategy's last result stays in effect. If err is not nil, the engine
// restarts the strategy.
func (c *core) sourceEnded(name string, err error, now time.Time) {
	s := c.sources[name]
	if err != nil {
		s.Failures++
		s.suspect = nil
		c.setError(s, err, now)
	} else if s.isPending() {
		s.err = nil
	}
}

// setError stores the error of a source. It records a decision when the source starts to fail and when it recovers.
// ErrPending doesn't count as a failure.
func (c *core) setError(s *source, err error, now time.Time) {
	s.err = err
	switch {
	case err == nil && s.failing:
		s.failing = false
		c.record(nil, events.Decision{Time: now, Kind: KindRecovered, Source: s.Name})
	case err != nil && !s.failing && !s.isPending():
		s.failing = true
		c.record(nil, events.Decision{Time: now, Kind: KindTroubled, Source: s.Name, Reason: err.Error()})
	}
}

// answered handles a result from a source.
func (c *core) answered(name string, set strategy.Set, now time.Time) {
	s := c.sources[name]
	s.Last = now.UTC()
	nodes := c.accept(s, set, now)
	// A strategy may have sent the result only to update Skipped, so such a result confirms nothing.
	confirms := slices.Equal(set.Skipped, s.skipped)
	s.skipped = set.Skipped
	err := set.Partial
	if err != nil {
		s.Failures++
		s.suspect = nil
	} else {
		s.Answers++
		s.hasAnswered = true
		err = s.check(nodes, confirms, now)
	}
	c.apply(s, nodes, err, now)
}

// accept returns the nodes in a result, keyed by their real names. It omits the local node, invalid names and nodes
// beyond maxNodes, and records why nodes were refused.
func (c *core) accept(s *source, set strategy.Set, now time.Time) map[string]strategy.Node {
	accepted := make(map[string]strategy.Node)
	refused := ""
	for _, n := range strategy.Merge(set.Nodes) {
		if len(accepted) == c.maxNodes {
			refused = cmp.Or(refused, fmt.Sprintf("it lists more than %d nodes", c.maxNodes))
			break
		}
		if err := strategy.CheckName(n.Name); err != nil {
			refused = cmp.Or(refused, err.Error())
			continue
		}
		own := c.ownName(n.Name)
		if own == c.self {
			continue
		}
		if _, known := accepted[own]; !known || own == n.Name { // an entry with the real name replaces one with an alias
			accepted[own] = n
		}
	}
	s.warning = set.Warning
	c.setRefused(s, refused, now)
	return accepted
}

// setRefused updates s.Refused from the reason why nodes were refused, which may be empty, or else from s.warning.
func (c *core) setRefused(s *source, refused string, now time.Time) {
	reason := cmp.Or(refused, s.warning)
	if reason == s.Refused {
		return
	}
	s.Refused = reason
	d := events.Decision{Time: now, Kind: KindRefused, Source: s.Name, Reason: reason}
	if reason != "" {
		c.record(nil, d)
	}
	if refused != "" {
		c.log(logEntry{level: slog.LevelWarn, message: "ignoring invalid nodes from discovery", about: d})
	}
}

// errEmptied is the error of a source that no longer lists any nodes. That may be correct, but more often the
// source has lost its data.
var errEmptied = errors.New("the strategy no longer lists any nodes; connected nodes are kept unless they are pruned")

// check returns an error if a complete result is suspect and not yet confirmed.
func (s *source) check(nodes map[string]strategy.Node, confirms bool, now time.Time) error {
	if s.Name == meshName || 2*len(nodes) >= s.Nodes {
		s.suspect = nil
		return nil
	}
	sameName := func(strategy.Node, strategy.Node) bool { return true }
	if s.suspect == nil || !maps.EqualFunc(s.suspect.nodes, nodes, sameName) {
		s.suspect = &suspect{since: now, answers: 1}
	} else if confirms {
		s.suspect.answers++
	}
	s.suspect.nodes = nodes
	if s.suspect.answers == suspectAnswers {
		s.suspect = nil
		return nil
	}
	return fmt.Errorf("the number of nodes dropped from %d to %d; waiting for confirmation", s.Nodes, len(nodes))
}

// confirmWhenDue applies a suspect result once suspectFor has passed with no different result.
func (c *core) confirmWhenDue(s *source, now time.Time, o *actions) {
	if s.suspect == nil {
		return
	}
	if at := s.suspect.since.Add(suspectFor); at.After(now) {
		o.wakeAt(at)
		return
	}
	nodes := s.suspect.nodes
	s.suspect = nil
	c.apply(s, nodes, nil, now)
}

// apply updates the nodes that a source lists. Nodes missing from the result are dropped only if err is
// nil.
func (c *core) apply(s *source, nodes map[string]strategy.Node, err error, now time.Time) {
	problem := err
	if err == nil {
		s.emptied = len(nodes) == 0 && s.hasListedNodes()
		if s.emptied && s.failing { // an empty result doesn't count as a recovery
			problem = errEmptied
		}
	}
	c.setError(s, problem, now)
	kept := c.updateWants(s, nodes, err == nil, now)
	s.Nodes = len(kept)
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		if !kept[name] && s.Nodes < c.maxNodes { // nodes kept from earlier results count toward the limit
			s.Nodes++
			c.add(s, name, nodes[name], now)
		}
	}
}

// hasListedNodes reports whether s, unless it is the mesh, has listed nodes in an earlier result.
func (s *source) hasListedNodes() bool {
	if s.Name == meshName {
		return false
	}
	return s.Nodes > 0 || s.emptied
}

// updateWants updates or drops the nodes that s has listed so far, and returns the names of those that it still lists.
func (c *core) updateWants(s *source, nodes map[string]strategy.Node, isComplete bool, now time.Time) map[string]bool {
	kept := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(c.targets)) {
		t := c.targets[name]
		i := slices.IndexFunc(t.wants, func(w Want) bool { return w.Source == s.Name })
		if i < 0 {
			continue
		}
		n, isListed := nodes[name]
		switch {
		case isListed:
			t.wants[i] = wantOf(s, name, n)
			kept[name] = true
		case isComplete:
			c.drop(t, i, now)
		default:
			t.wants[i].Missing = true
			kept[name] = true
		}
	}
	return kept
}

// drop removes t.wants[i].
func (c *core) drop(t *target, i int, now time.Time) {
	source := t.wants[i].Source
	wasConfigured := t.configured()
	t.wants = slices.Delete(t.wants, i, i+1)
	if wasConfigured && !t.configured() {
		t.unwantedSince = now
	}
	c.record(t, events.Decision{Time: now, Kind: KindUnwanted, Source: source})
}

// add records that a source has started to list a node.
func (c *core) add(s *source, name string, n strategy.Node, now time.Time) {
	t := c.get(name, now)
	t.wants = append(t.wants, wantOf(s, name, n))
	t.sortWants()
	if s.Name != meshName {
		t.unwantedSince = time.Time{}
		t.kept = ""
		switch n.Basis {
		case strategy.BasisName, strategy.BasisHeartbeat:
			t.named = true
		case strategy.BasisHost:
			t.byHost = true
		case strategy.BasisPattern:
			t.named = true
			t.byHost = true
		}
	}
	c.record(t, events.Decision{Time: now, Kind: KindWanted, Source: s.Name, Reason: n.Origin})
}

// wantOf returns the Want for n, a node that s lists. name is the node's real name, which may differ from n.Name.
func wantOf(s *source, name string, n strategy.Node) Want {
	w := Want{Source: s.Name, Origin: n.Origin, Address: n.Address, basename: n.Basename}
	w.announced = n.Basis == strategy.BasisHeartbeat
	if n.Name == name {
		return w
	}
	return w.under(n.Name)
}

// sortWants sorts t.wants by source name, with the mesh last.
func (t *target) sortWants() {
	slices.SortFunc(t.wants, func(a, b Want) int {
		switch meshName {
		case a.Source:
			return 1
		case b.Source:
			return -1
		}
		return strings.Compare(a.Source, b.Source)
	})
}
