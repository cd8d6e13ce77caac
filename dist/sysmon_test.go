package dist

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOccasionalCallsStartNoTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p rawPeriod
		for range 100 {
			for range signalsPerCall {
				p.noteRead()
			}
			time.Sleep(2 * maxPause)
		}
		require.False(t, p.active.Load())
		require.Nil(t, p.timer)
	})
}

func TestRawCallsEndWithTheirTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p rawPeriod
		isActiveAfter := func(d time.Duration) bool {
			time.Sleep(d)
			synctest.Wait()
			return p.active.Load()
		}
		for range busyReads {
			require.False(t, p.active.Load())
			p.noteRead()
		}
		for range 3 {
			require.True(t, isActiveAfter(rawTime-time.Nanosecond))
			for range busyReads {
				p.noteRead()
			}
			require.False(t, isActiveAfter(time.Nanosecond), "reads don't prolong a period")
			p.noteRead()
		}
		require.False(t, isActiveAfter(rawTime))
		require.False(t, p.timer.Stop(), "an idle connection has no timer")
	})
}
