package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHighCallRateIsReportedOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r rate
		count := func(calls int, pause time.Duration) (busy int) {
			for range calls {
				time.Sleep(pause)
				if r.add(1, busyCalls) {
					busy++
				}
			}
			return busy
		}
		require.Zero(t, count(10*busyCalls, 2*busyTime/busyCalls), "many calls, but slowly")
		time.Sleep(time.Hour)
		require.Zero(t, count(busyCalls-1, 0))
		require.Equal(t, 1, count(1, 0))
		require.Zero(t, count(10*busyCalls, 0), "it is reported once")
	})
}
