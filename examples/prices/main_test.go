package main

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/node/nodetest"
)

func TestPrices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // uses a fake clock, so the work takes no time
		n, elixir := nodetest.Pair(t)
		require.NoError(t, serve(n))
		elixir.Stream("prices", `{:export, "berlin"}`, 2).Returns(`[%{sku: "tea-1", cents: 101}, %{sku: "tea-2", cents: 102}]`)
		elixir.Stream("prices", `{:export, "atlantis"}`).Returns(`{:error, "there is no shop in atlantis"}`)

		var steps []progress
		elixir.Stream("prices", `{:raise_by, 10}`).Store(&steps)
		require.Equal(t, progress{5, 5}, steps[len(steps)-1])
		elixir.Stream("prices", `{:raise_by, 1000}`).Returns(`{:error, "that is too much"}`)
	})
}
