package memory

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProcessHasOneBallastUnlessGOGCIsSet(t *testing.T) {
	liveHeap := func() uint64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	t.Setenv("GOGC", "100")
	require.Zero(t, wantedBallast())

	t.Setenv("GOGC", "")
	KeepBallast()
	withOne := liveHeap()
	require.Greater(t, withOne, uint64(8<<20))
	KeepBallast()
	require.InDelta(t, withOne, liveHeap(), 1<<20)
}
