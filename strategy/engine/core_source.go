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
	s.warning, s.hasAnswered, s.hasWorked, s.outage = "", false, false, outage{}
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
		err := strategy.CheckName(n.Name)
		if len(accepted) == c.maxNodes {
			err = fmt.Errorf("it lists more than %d nodes", c.maxNodes)
		}
		own := c.ownName(n.Name)
		_, known := accepted[own]
		switch {
		case err != nil:
			refused = cmp.Or(refused, err.Error())
		case own == n.Name && own != c.self, own != c.self && !known:
			accepted[own] = n
		}
	}
	if reason := cmp.Or(refused, set.Warning); reason != s.Refused {
		s.Refused = reason
		d := events.Decision{Time: now, Kind: KindRefused, Source: s.Name, Reason: reason}
		if reason != "" {
			c.record(nil, d)
		}
		if refused != "" {
			c.log(logEntry{level: slog.LevelWarn, message: "ignoring invalid nodes from discovery", about: d})
		}
	}
	s.warning = set.Warning
	return accepted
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
		s.emptied = len(nodes) == 0 && (s.emptied || s.Nodes > 0) && s.Name != meshName
	}
	if problem == nil && s.emptied && s.failing { // an empty result doesn't count as a recovery
		problem = errEmptied
	}
	c.setError(s, problem, now)
	before := make(map[string]bool)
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
		case err != nil:
			t.wants[i].Missing = true
		default:
			c.drop(t, i, now)
			continue
		}
		before[name] = true
	}
	s.Nodes = len(before)
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		if !before[name] && s.Nodes < c.maxNodes { // nodes kept from earlier results count toward the limit
			s.Nodes++
			c.add(s, name, nodes[name], now)
		}
	}
}

// drop removes t.wants[i].
func (c *core) drop(t *target, i int, now time.Time) {
	source, configured := t.wants[i].Source, t.configured()
	t.wants = slices.Delete(t.wants, i, i+1)
	if configured && !t.configured() {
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
		t.unwantedSince, t.kept = time.Time{}, ""
		t.named = t.named || !strings.HasPrefix(n.Origin, "epmd of ")
	}
	c.record(t, events.Decision{Time: now, Kind: KindWanted, Source: s.Name, Reason: n.Origin})
}

// wantOf returns the Want for n, a node that s lists. name is the node's real name, which may differ from n.Name.
func wantOf(s *source, name string, n strategy.Node) Want {
	w := Want{Source: s.Name, Origin: n.Origin, Address: n.Address, basename: n.Basename}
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
