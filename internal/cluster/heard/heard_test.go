package heard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPauseCountsAsOneInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock{Interval: 5 * time.Second}
		start := clock.Now()
		time.Sleep(time.Hour)
		require.Equal(t, 5*time.Second, clock.Now().Sub(start))
		time.Sleep(time.Second)
		require.Equal(t, 6*time.Second, clock.Now().Sub(start))
	})
}
