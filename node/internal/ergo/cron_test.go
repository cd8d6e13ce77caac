package ergo

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStartIsDelayedJustBeforeAFullMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := func() time.Duration {
			begin := time.Now()
			r, err := Start("a@127.0.0.1", 4, slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			r.Node.StopForce()
			return time.Since(begin)
		}
		time.Sleep(30 * time.Second)
		require.Zero(t, start())
		time.Sleep(30*time.Second - time.Nanosecond)
		require.Equal(t, cronStart, start())
	})
}
