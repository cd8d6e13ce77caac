package serve

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/util/memory"
)

func TestIteratorsStartOneAtATimeWhenMemoryIsScarce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &New(t.Context(), Config{Streams: memory.Fixed(1500)}).streams
		wait := func() (end func(), waited time.Duration) {
			start := time.Now()
			end = b.awaitTurn()
			return end, time.Since(start)
		}
		wait()
		_, waited := wait()
		require.Zero(t, waited, "while memory is plentiful, iterators start together")

		b.memory.Add(1000)
		end, _ := wait()
		end()
		endLate, waited := wait()
		require.Zero(t, waited, "the earlier iterator has its first item")
		_, waited = wait()
		require.Equal(t, turnTime, waited, "the earlier iterator is idle")

		endLate()
		_, waited = wait()
		require.Equal(t, turnTime, waited, "an iterator can't end the turn of another")
	})
}
