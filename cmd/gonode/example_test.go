package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/daemon/config"
)

// TestExampleConfiguration checks that the example is valid and shows every strategy. It is in this package because
// only the gonode command includes all strategies.
func TestExampleConfiguration(t *testing.T) {
	file, err := config.Load("../../docs/gonode.example.yaml")
	require.NoError(t, err)
	c, err := config.Merge(strategies(), file)
	require.NoError(t, err)
	require.Empty(t, c.Warnings)
	var shown []string
	for _, topology := range c.Topologies {
		shown = append(shown, topology.Strategy)
	}
	require.ElementsMatch(t, config.Strategies(strategies()), shown)
}
