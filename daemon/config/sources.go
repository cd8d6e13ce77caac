package config

import (
	"maps"
	"slices"

	"gonode/strategy"
)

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
