package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHighRateIsReportedOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const busyWrites = 128
		var r rate
		count := func(writes int, pause time.Duration) (busy int) {
			for range writes {
				time.Sleep(pause)
				if r.add(busyBytes / busyWrites) {
					busy++
				}
			}
			return busy
		}
		require.Zero(t, count(10*busyWrites, 2*busyTime/busyWrites), "many writes, but slowly")
		time.Sleep(time.Hour)
		require.Zero(t, count(busyWrites-1, 0))
		require.Equal(t, 1, count(1, 0))
		require.Zero(t, count(10*busyWrites, 0), "it is reported once")
	})
}
