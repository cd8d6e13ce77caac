package service

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// TestHangingReadyIsReported checks that every check promptly reports the line where Ready is blocked, and that Ready isn't
// called again until it has returned.
func TestHangingReadyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var calls atomic.Int32
		database := make(chan struct{})
		r := &readiness{started: make(chan struct{}), log: slog.New(slog.NewTextHandler(&log, nil)), ready: func() error {
			calls.Add(1)
			<-database
			return nil
		}}
		require.EqualError(t, r.check(), "the services are starting")
		close(r.started)
		begin := time.Now()
		for range 3 {
			require.Regexp(t, `^Options.Ready: it has not returned after 5s, and is blocked at .*TestHangingReadyIsReported.*_test.go:\d+$`,
				r.check())
		}
		require.Equal(t, 5*time.Second, time.Since(begin))
		require.EqualValues(t, 1, calls.Load())
		require.Contains(t, log.String(), `msg="the program is not ready" error="Options.Ready: it has not returned`)

		close(database)
		synctest.Wait()
		require.NoError(t, r.check())
		require.EqualValues(t, 2, calls.Load())
		require.Contains(t, log.String(), "the program is ready again")
	})
}

func TestBlockedStartGetsAHintBeforeTheFirstWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		o := &operations{
			logger: slog.New(slog.NewTextHandler(&log, nil)),
			formed: make(chan struct{}),
			ready:  readiness{started: make(chan struct{})},
		}
		go o.awaitStarted(t.Context()) // exits when the test ends
		logAfter := func(d time.Duration) string {
			before := log.String()
			time.Sleep(d)
			synctest.Wait()
			return strings.TrimPrefix(log.String(), before)
		}
		require.Empty(t, logAfter(30*time.Second), "Start isn't called until the cluster has formed")
		close(o.formed)
		require.Empty(t, logAfter(9*time.Second))
		require.Regexp(t, `level=INFO msg="waiting for Options.Start to return" hint=.*goroutine`, logAfter(time.Second))
		require.Empty(t, logAfter(19*time.Second))
		require.Contains(t, logAfter(time.Second), `level=WARN msg="Options.Start has not returned yet" after=1m0s`)
	})
}
