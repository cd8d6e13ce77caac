package engine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"gonode/discovery"
	"gonode/strategy"
)

// listing is the part of a target that tells which sources list it.
type listing struct {
	// wants has an entry for each name under which a source lists the node. Each belongs to a source in core.sources, and
	// the authoritative ones come first; see sort.
	wants []want

	named         bool      // a source has listed the node, and not just because it is registered with epmd, as shells are too
	byHost        bool      // a source has listed the node with strategy.BasisHost or BasisPattern
	added         time.Time // when a source with Form last began to list the node
	unwantedSince time.Time // when the last authoritative source dropped the node; zero if one lists it, or none ever did
}

// A want is a [discovery.Want] with the state that only the engine needs.
type want struct {
	discovery.Want

	basename      string // strategy.Node.Basename
	listedAddress string // strategy.Node.Address, if Listed is set
	Announced     bool   // the source has received a heartbeat from the node, which shows that the node is running
	inherited     bool   // the source has been restarted, and hasn't listed the node since
}

// isCurrent reports whether w is in the latest result of its source.
func (w want) isCurrent() bool { return !w.Missing }

// wantOf returns the Want for n, a node that s lists. name is the node's real name, which may differ from n.Name.
func wantOf(s *source, name string, n strategy.Node) want {
	w := want{Source: s.Name, Origin: n.Origin, Address: n.Address, basename: n.Basename}
	w.Announced = n.Basis == strategy.BasisHeartbeat
	if n.Name == name {
		return w
	}
	return w.under(n.Name)
}

// isDropped reports whether an authoritative source has listed the node, and none does now.
func (l *listing) isDropped() bool { return !l.configured() && !l.unwantedSince.IsZero() }

func (l *listing) isListedBy(source string) bool {
	return slices.ContainsFunc(l.wants, func(w want) bool { return w.Source == source })
}

// hasWant reports whether source lists the node under the given Want.Listed.
func (l *listing) hasWant(source, listed string) bool {
	return slices.ContainsFunc(l.wants, func(w want) bool { return w.Source == source && w.Listed == listed })
}

// isAnnounced reports whether a source has received a heartbeat from the node.
func (l *listing) isAnnounced() bool {
	return slices.ContainsFunc(l.wants, func(w want) bool { return w.Announced })
}

// basenames returns the basename patterns of the sources that provide an address.
func (l *listing) basenames() (patterns []string) {
	for _, w := range l.wants {
		if w.Address != "" {
			patterns = append(patterns, w.basename)
		}
	}
	return patterns
}

// isGuess reports whether a source knows only the node's address, and has guessed its name.
func (l *listing) isGuess() bool { return slices.ContainsFunc(l.basenames(), strategy.IsPattern) }

// want adds w to t.wants.
func (t *target) want(w want) {
	t.wants = append(t.wants, w)
	t.listing.sort()
	t.listedAnew(w.Source)
}

// replaceWants updates t.wants with the entries of a new result from s. If the result is suspect or may be incomplete,
// entries that it lacks are kept and marked as missing; see apply.
func (t *target) replaceWants(s *source, entries []strategy.Node, err error) {
	isNew := func(n strategy.Node) bool { return !t.hasWant(s.Name, wantOf(s, t.name, n).Listed) }
	if slices.ContainsFunc(entries, isNew) {
		t.listedAnew(s.Name)
	}
	before := t.wants
	t.wants = nil
	for _, n := range entries {
		t.wants = append(t.wants, wantOf(s, t.name, n))
	}
	for _, w := range before {
		switch {
		case w.Source != s.Name:
			t.wants = append(t.wants, w)
		case t.hasWant(w.Source, w.Listed):
		case s.suspect != nil, s.mayHide(err, t, w):
			w.Missing = true
			t.wants = append(t.wants, w)
		}
	}
	t.listing.sort()
}

func (l *listing) remove(w want) {
	l.wants = slices.DeleteFunc(l.wants, func(other want) bool { return other == w })
}

func (l *listing) removeAll() { l.wants = nil }

// markInherited records that the strategy of a source has stopped.
func (l *listing) markInherited(source string) {
	for i := range l.wants {
		if l.wants[i].Source == source {
			l.wants[i].inherited = true
		}
	}
}

// foundBy records how a source has found the node.
func (l *listing) foundBy(basis strategy.Basis) {
	switch basis {
	case strategy.BasisName, strategy.BasisHeartbeat:
		l.named = true
	case strategy.BasisHost:
		l.byHost = true
	case strategy.BasisPattern:
		l.named = true
		l.byHost = true
	}
}

// addedToCluster records that a source with Form has started to list the node.
func (l *listing) addedToCluster(now time.Time) { l.added = now }

// dropped makes isDropped true, until listedAnew is called.
func (l *listing) dropped(now time.Time) { l.unwantedSince = now }

func (l *listing) listedAnew() { l.unwantedSince = time.Time{} }

// sort sorts the wants by source name, with the authoritative ones first. Within a source, the wants in its latest result come
// first, and among those, the one with the node's real name.
func (l *listing) sort() {
	slices.SortFunc(l.wants, func(a, b want) int {
		return cmp.Or(
			authoritativeFirst(a, b),
			strings.Compare(a.Source, b.Source),
			falseFirst(a.Missing, b.Missing),
			strings.Compare(a.Listed, b.Listed),
		)
	})
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
