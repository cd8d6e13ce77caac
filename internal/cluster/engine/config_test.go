package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

type unnamed struct{}

func (*unnamed) Run(context.Context, chan<- strategy.Set) error { return nil }

type nicknamed struct{ unnamed }

func (*nicknamed) String() string { return "this one" }

func TestSourcesGetUniqueNames(t *testing.T) {
	sources := withUniqueNames(strategy.Sources(&unnamed{}, &nicknamed{}, &unnamed{}, list(), &unnamed{}), nil)
	var names []string
	for _, s := range sources {
		require.NotNil(t, s.Strategy)
		names = append(names, s.Name)
	}
	require.Equal(t, []string{"engine.unnamed", "this one", "engine.unnamed#2", "strategy.Func", "engine.unnamed#3"}, names)
}
