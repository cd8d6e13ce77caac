package cluster

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/internal/cli"
	"gonode/internal/format/eventjson"
)

func TestUntilConditionIsMetByExpectedEvent(t *testing.T) {
	a, b := events.NodeUp{Node: "a@h"}, events.NodeUp{Node: "b@h"}
	hidden, missed := events.NodeUp{Node: "h@h", Hidden: true}, events.Skipped{}
	gone, synced := events.NodeDown{Node: "a@h"}, events.Synced{}
	restarted := events.Skipped{Count: 1}
	for _, tt := range []struct {
		text   string
		events []events.Event
		met    int // 1-based index of the event that meets the condition, or 0
	}{
		{"members>=2", []events.Event{synced, a, b}, 3},
		{"members >= 2", []events.Event{a, b, synced}, 3},
		{"members=1", []events.Event{a, b, synced, gone}, 4},
		{"members==0", []events.Event{synced}, 1},
		{"members<1", []events.Event{a, synced, gone}, 3},
		{"members<=1", []events.Event{a, synced}, 2},
		{"members>1", []events.Event{a, synced}, 0},
		{"members!=1", []events.Event{a, synced, b}, 3},
		{"up b@h", []events.Event{a, synced, b}, 3},
		{"down a@h", []events.Event{a, synced, b, gone}, 4},
		{"down a@h", []events.Event{synced, b}, 0},
		{"down b@h", []events.Event{synced, b, missed, a, synced}, 5},
		{"down b@h", []events.Event{synced, missed, a, synced}, 0},
		{"members>=1", []events.Event{synced, hidden, a}, 3},
		{"down a@h", []events.Event{a, synced, restarted, synced, a, gone}, 6},
		{"members<1", []events.Event{a, synced, restarted, synced, a, gone}, 6},
		{"members=1", []events.Event{a, b, synced, restarted, synced, a, b, gone}, 8},
		{"members>=2", []events.Event{a, synced, restarted, synced, b, a}, 6},
	} {
		c, err := parseCondition(tt.text)
		require.NoError(t, err)
		tracker := newTracker(c, false)
		met, creation := 0, "a"
		for i, ev := range tt.events {
			if ev == restarted {
				creation = "b"
			}
			e := eventjson.New("", ev)
			e.ID = creation + "-1"
			if ev == missed || ev == restarted {
				tracker.reset()
			} else if tracker.update(e) {
				met = i + 1
				break
			}
		}
		require.Equal(t, tt.met, met, "%s %v", tt.text, tt.events)
	}
	for _, text := range []string{"", "members", "members>=", "members>=x", "nodes>=1", "up", "up db1.example.org", "down @h"} {
		_, err := parseCondition(text)
		require.Error(t, err, text)
	}
}

func TestMemberThatLeavesDuringRestartIsDownInTheEnd(t *testing.T) {
	for _, text := range []string{"down a@h", "members=0"} {
		synctest.Test(t, func(t *testing.T) {
			c, err := parseCondition(text)
			require.NoError(t, err)
			tracker := newTracker(c, false)
			met := make(chan struct{})
			tracker.onMet = func() { close(met) }
			tracker.update(eventjson.Event{Name: eventjson.NodeUp, Node: "a@h"})
			tracker.update(eventjson.Event{Name: eventjson.Synced, ID: "first-1"})
			tracker.reset()
			restarted := time.Now()
			require.False(t, tracker.update(eventjson.Event{Name: eventjson.Synced, ID: "second-0"}), text)
			<-met
			require.Equal(t, rejoinTime, time.Since(restarted), text)
		})
	}
}

// The period of --for can end during a request, because it is often a multiple of pollTime.
func TestWatchFailsIfPeriodEndsWhileItLooksForDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &watchFlags{duration: time.Second}
		ctx, cancel := context.WithTimeout(t.Context(), f.duration)
		defer cancel()
		lastAttempt := time.Now().Add(f.duration - pollTime)
		f.daemon = newDaemon("unix", "a.sock")
		f.daemon.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			if !time.Now().Before(lastAttempt) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return nil, &net.OpError{Op: "dial", Err: syscall.ENOENT}
		}
		err := f.run(ctx, &cli.App{Stdout: io.Discard, Log: cli.LogQueue{To: io.Discard}}, nil)
		require.Equal(t, cli.ExitUnreachable, cli.ExitCode(err))
	})
}
