package config

import (
	"maps"
	"slices"
	"time"

	"gonode/strategy"
)

// cachedSource is a source together with the checksums of its options, which let a reload detect changes.
type cachedSource struct {
	strategy.Source
	sums    map[string]sum
	settles settler // nil unless the strategy needs time to hear from other nodes, as gossip does
}

type settler interface{ Settle() time.Duration }

// Sources are the strategies of a configuration, created for a node.
type Sources struct {
	list   []strategy.Source
	byName map[string]cachedSource // by the name of the topology
}

// List returns the sources in the order of Config.Topologies.
func (s *Sources) List() []strategy.Source { return slices.Clone(s.list) }

// Settle returns how long it takes for the nodes of a topology to announce themselves, or 0 if its strategy doesn't
// rely on announcements.
func (s *Sources) Settle(name string) time.Duration {
	if waits := s.byName[name].settles; waits != nil {
		return waits.Settle()
	}
	return 0
}

// Sources creates the strategies. The before parameter holds the previous result, or nil. Strategies whose options and
// secret files are unchanged are reused, so that a running node doesn't restart them. Any error is of type [Errors];
// after a successful Merge, only a changed secret file can cause one.
func (c *Config) Sources(env strategy.Env, before *Sources) (*Sources, error) {
	all := &Sources{byName: make(map[string]cachedSource)}
	var errs Errors
	for _, t := range c.Topologies {
		m, read := t.build(env)
		errs = append(errs, read.errs...)
		if before != nil && maps.Equal(before.byName[t.Name].sums, m.sums) {
			m = before.byName[t.Name]
		}
		all.byName[t.Name] = m
		all.list = append(all.list, m.Source)
	}
	return all, errs.err()
}

// Without returns a copy of s that lacks the named topologies. Given that copy, [Config.Sources] creates their strategies again.
func (s *Sources) Without(names ...string) *Sources {
	rest := *s
	rest.list = slices.DeleteFunc(s.List(), func(source strategy.Source) bool { return slices.Contains(names, source.Name) })
	rest.byName = maps.Clone(s.byName)
	for _, name := range names {
		delete(rest.byName, name)
	}
	return &rest
}
