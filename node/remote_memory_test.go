package node

import (
	"context"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

func TestRequestThatTakesTooMuchMemoryIsRefused(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(cfg *Config) { cfg.maxDecoded = 100_000 })
	require.NoError(t, Serve(b, "service", func(_ context.Context, list []int) (int, error) { return len(list), nil }))
	mailbox(t, b, "mailbox")
	for _, name := range []gen.Atom{"service", "mailbox", "cluster_events"} {
		err := a.Call(testContext(t), gen.ProcessID{Name: name, Node: b.name}, make([]int, 20_000), etf.OK(nil))
		require.ErrorContains(t, err, "more than 100000 bytes of memory", name)
	}
	require.NoError(t, a.Call(testContext(t), gen.ProcessID{Name: "service", Node: b.name}, make([]int, 10_000), etf.OK(nil)))
}
