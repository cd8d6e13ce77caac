package serve

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAwaitTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &New(t.Context(), Config{MaxMemory: 3000}).streams
		wait := func(ctx context.Context) (end func(), waited time.Duration) {
			start := time.Now()
			end = b.awaitTurn(ctx)
			return end, time.Since(start)
		}
		wait(t.Context())
		_, waited := wait(t.Context())
		require.Zero(t, waited, "while memory is plentiful, iterators start together")

		b.memory.Store(1000)
		end, _ := wait(t.Context())
		end()
		endLate, waited := wait(t.Context())
		require.Zero(t, waited, "the earlier iterator has its first item")
		_, waited = wait(t.Context())
		require.Equal(t, turnTime, waited, "the earlier iterator is idle")

		endLate()
		ctx, cancel := context.WithTimeout(t.Context(), turnTime/2)
		defer cancel()
		_, waited = wait(ctx)
		require.Equal(t, turnTime/2, waited, "an iterator can't end the turn of another, and a canceled one stops waiting")
	})
}
