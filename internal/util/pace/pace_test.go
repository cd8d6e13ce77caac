package pace

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		require.True(t, Sleep(t.Context(), time.Minute))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.False(t, Sleep(ctx, time.Minute))
		require.Equal(t, 61*time.Second, time.Since(begin))
	})
}

func TestPendingSignalsCountAsOne(t *testing.T) {
	wake := make(chan struct{}, 1)
	Signal(wake)
	Signal(wake)
	require.Len(t, wake, 1)
}

func TestJitter(t *testing.T) {
	for range 1000 {
		require.InDelta(t, time.Minute, Jitter(time.Minute), float64(12*time.Second))
	}
	require.Zero(t, Jitter(0))
}

func TestLimitLeavesTimeBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, time.Hour, Limit(t.Context(), time.Hour, 4))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.Equal(t, 15*time.Second, Limit(ctx, time.Hour, 4))
		require.Equal(t, time.Second, Limit(ctx, time.Second, 4))
	})
}

// TestEach shows that all calls are made, with the maximum allowed concurrency.
func TestEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		done := make([]bool, 7)
		Each(len(done), 3, func(i int) {
			time.Sleep(time.Second)
			done[i] = true
		})
		require.NotContains(t, done, false)
		require.Equal(t, 3*time.Second, time.Since(begin))
	})
}
