package polls

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestResultsAreFreshOnceEveryLoopHasPolledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		ctx := WithTracker(t.Context(), &tracker)
		require.True(t, tracker.IsFresh(time.Now()), "a strategy that doesn't poll")

		slow, closed := Register(ctx), Register(ctx)
		early := slow.Begin()
		time.Sleep(time.Second)
		since := time.Now()
		closed.Close()
		slow.Deliver(early)
		require.False(t, tracker.IsFresh(since), "the poll began too early")
		tracker.Refresh(since)
		require.Len(t, slow.Hurry(), 1)

		began := slow.Begin()
		require.False(t, tracker.IsFresh(since), "the poll hasn't returned")
		tracker.Refresh(since)
		require.Empty(t, slow.Hurry(), "one poll is enough")
		slow.Deliver(began)
		require.True(t, tracker.IsFresh(since))
	})
}
