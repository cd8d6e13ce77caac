package node

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/util/memory"
)

// sharesWithin returns the shares of a node that may use limit bytes.
func sharesWithin(limit int64, cfg Config) shares {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	cfg.completeLimits()
	return newShares(&cfg)
}

func TestEachPartHasHalfOfTheMemoryUntilTheOthersHoldAQuarter(t *testing.T) {
	s := sharesWithin(128<<20, Config{})
	parts := []*memory.Share{s.queues, s.streams, s.connections}
	for i, part := range parts {
		other, third := parts[(i+1)%len(parts)], parts[(i+2)%len(parts)]
		other.Add(32 << 20)
		require.Equal(t, 64<<20, part.Limit())
		other.Add(32 << 20)
		require.Equal(t, 32<<20, part.Limit())
		other.Add(64 << 20)
		require.Equal(t, 32<<20, part.Limit(), "a part counts only up to its own limit")
		third.Add(64 << 20)
		require.Equal(t, 16<<20, part.Limit())
		other.Add(-128 << 20)
		third.Add(-64 << 20)
	}
}

func TestConnectionsHaveRoomForARaisedMaxFrame(t *testing.T) {
	s := sharesWithin(128<<20, Config{MaxFrame: 50 << 20})
	s.queues.Add(32 << 20)
	require.Equal(t, 200<<20, s.connections.Limit())
}
