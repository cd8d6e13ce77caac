package pace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHungStepAndFallbackLeaveTimeToFinish(t *testing.T) {
	require.Equal(t, 7*time.Second, StepTime(8*time.Second))
	for _, timeout := range []time.Duration{time.Millisecond, 5 * time.Second, 1_000_000 * time.Hour} {
		step := StepTime(timeout)
		require.Positive(t, FallbackTime(step))
		require.GreaterOrEqual(t, timeout-step-FallbackTime(step), timeout/16)
	}
}
