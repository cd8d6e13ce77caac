package memory

import (
	"runtime"
	"runtime/metrics"
	"sync"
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
	for gogc, want := range map[string]int{"": Part(8, ballastSize), "100": 0} {
		t.Setenv("GOGC", gogc)
		ballast, ballastOnce = nil, sync.Once{}
		before := liveHeap()
		KeepBallast()
		KeepBallast()
		require.InDelta(t, before+uint64(want), liveHeap(), 1<<20, "GOGC=%s", gogc)
	}
}
