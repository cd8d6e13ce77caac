package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// text abbreviates an event. "+a" is a NodeUp, "(+a)" is an initial NodeUp, "-a" is a NodeDown, "!a" is a Decision, "=" is
// Synced, and "~3" is Skipped with a count of 3.
func text(ev Event) string {
	switch ev := ev.(type) {
	case NodeUp:
		if ev.Initial {
			return "(+" + ev.Node + ")"
		}
		return "+" + ev.Node
	case NodeDown:
		return "-" + ev.Node
	case Decision:
		return "!" + ev.Node
	case Synced:
		return "="
	case Skipped:
		return fmt.Sprintf("~%d", ev.Count)
	}
	return "?"
}

// ready returns the events that can be read without waiting.
func ready(s *Subscription) []string {
	got := []string{}
	for {
		ev, ok := s.TryNext()
		if !ok {
			return got
		}
		got = append(got, text(ev))
	}
}

// publish publishes a NodeUp for each "+name" and a NodeDown for each "-name".
func publish(h *Hub, events ...string) {
	for _, ev := range events {
		if ev[0] == '+' {
			h.Publish(NodeUp{Node: ev[1:]})
		} else {
			h.Publish(NodeDown{Node: ev[1:], Reason: gen.Atom("connection_closed")})
		}
	}
}

func TestSubscriberGetsSnapshotThenLiveEvents(t *testing.T) {
	var h Hub
	publish(&h, "+c", "+a", "+b", "-a")
	s := h.Subscribe(t.Context())
	defer s.Close()
	publish(&h, "+a", "-c")
	require.Equal(t, []string{"(+c)", "(+b)", "=", "+a", "-c"}, ready(s))

	members := h.Members()
	require.Len(t, members, 2)
	require.Equal(t, "b", members[0].Node)
	require.True(t, members[0].Initial)
}

func TestEventFieldsArePreserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hub
		begin := time.Now()
		up := NodeUp{Node: "a@h", Hidden: true, Creation: 7, ConnectionID: 3}
		h.Publish(up)
		time.Sleep(time.Second)
		s := h.Subscribe(t.Context())
		defer s.Close()
		down := NodeDown{Node: "a@h", Hidden: true, Creation: 7, ConnectionID: 3,
			Reason: gen.Atom("net_tick_timeout"), Err: errors.New("silent for 60 s"), Time: begin.Add(time.Minute)}
		h.Publish(down)

		up.Initial = true
		up.Seq = 1
		up.Time = begin
		down.Seq = 2
		for _, want := range []Event{up, Synced{Members: 1, Seq: 1, Time: begin.Add(time.Second)}, down} {
			got, err := s.Next(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}

func TestPublishIgnoresNilAndTheSyncedAndSkippedEvents(t *testing.T) {
	var h Hub
	s := h.Subscribe(t.Context())
	defer s.Close()
	h.Publish(Synced{})
	h.Publish(Skipped{Count: 3})
	h.Publish(nil)
	publish(&h, "+a")
	require.Equal(t, []string{"=", "+a"}, ready(s))
}

func TestPublishDoesNothingAfterClose(t *testing.T) {
	var h Hub
	h.Close()
	publish(&h, "+a")
	require.Empty(t, h.Members())
}

func TestDecisionStringOmitsEmptyFields(t *testing.T) {
	require.Equal(t, "lost", Decision{Kind: "lost"}.String())
	require.Equal(t, "apart a b (dns): timeout", Decision{Kind: "apart", Node: "a", Peer: "b", Source: "dns", Reason: "timeout"}.String())
}

func TestNextWaitsForEventOrContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hub
		s := h.Subscribe(t.Context())
		defer s.Close()
		require.Equal(t, []string{"="}, ready(s))
		go func() { // exits after publishing
			time.Sleep(time.Second)
			publish(&h, "+a")
		}()
		ev, err := s.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, "+a", text(ev))

		cause := errors.New("enough")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, cause)
		defer cancel()
		_, err = s.Next(ctx)
		require.ErrorIs(t, err, cause)
		require.NoError(t, s.Err(), "the subscription continues")
	})
}

func TestSubscriptionIsClosedByContextCloseOrHub(t *testing.T) {
	cause := errors.New("cause")
	tests := []struct {
		name string
		end  func(h *Hub, s *Subscription, cancel context.CancelCauseFunc)
		err  error
		left []string
	}{
		{"context", func(_ *Hub, _ *Subscription, cancel context.CancelCauseFunc) { cancel(cause) }, cause, []string{}},
		{"Subscription.Close", func(_ *Hub, s *Subscription, _ context.CancelCauseFunc) { s.Close(); s.Close() }, ErrClosed, []string{}},
		{"Hub.Close", func(h *Hub, _ *Subscription, _ context.CancelCauseFunc) { h.Close(); h.Close() }, ErrClosed, []string{"=", "+a"}},
		{"both", func(h *Hub, s *Subscription, _ context.CancelCauseFunc) { h.Close(); s.Close() }, ErrClosed, []string{}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var h Hub
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				s := h.Subscribe(ctx)
				publish(&h, "+a")
				require.NoError(t, s.Err())
				tt.end(&h, s, cancel)
				synctest.Wait()
				publish(&h, "+b")
				got := []string{}
				for ev := range s.All() {
					got = append(got, text(ev))
				}
				require.Equal(t, tt.left, got)
				require.ErrorIs(t, s.Err(), tt.err)
				_, err := s.Next(t.Context())
				require.ErrorIs(t, err, tt.err)
				require.Empty(t, h.subs)
			})
		})
	}
}

func TestHubCloseWakesReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hub
		s := h.Subscribe(t.Context())
		done := make(chan []string)
		go func() { // exits when the subscription closes
			var got []string
			for ev := range s.All() {
				got = append(got, text(ev))
			}
			done <- got
		}()
		synctest.Wait()
		h.Close()
		require.Equal(t, []string{"="}, <-done)
	})
}

func TestSubscribeToClosedHubReturnsClosedSubscription(t *testing.T) {
	var h Hub
	publish(&h, "+a")
	h.Close()
	s := h.Subscribe(t.Context())
	require.ErrorIs(t, s.Err(), ErrClosed)
	require.Empty(t, ready(s))
	require.Len(t, h.Members(), 1)
}

func TestCanceledContextClosesNewSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hub
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		s := h.Subscribe(ctx)
		synctest.Wait()
		require.ErrorIs(t, s.Err(), context.Canceled)
		require.Empty(t, h.subs)
	})
}

func TestHubIsUsableDuringIteration(t *testing.T) {
	var h Hub
	publish(&h, "+a")
	s := h.Subscribe(t.Context())
	var got []string
	for ev := range s.All() {
		got = append(got, text(ev))
		switch ev.(type) {
		case Synced:
			require.Len(t, h.Members(), 1)
			publish(&h, "+b")
		case NodeUp:
			inner := h.Subscribe(t.Context())
			inner.Close()
		}
		if text(ev) == "+b" {
			break
		}
	}
	require.Equal(t, []string{"(+a)", "=", "+b"}, got)
	require.ErrorIs(t, s.Err(), ErrClosed, "leaving the loop closes the subscription")
	require.Empty(t, h.subs)
}

func TestNotify(t *testing.T) {
	var h Hub
	calls := 0
	s := h.Subscribe(t.Context(), Notify(func() {
		calls++
		h.Members() // would deadlock if the hub's lock were held
	}))
	defer s.Close()
	require.Zero(t, calls)
	publish(&h, "+a", "-a")
	require.Equal(t, 2, calls)
	h.Close()
	require.Equal(t, 3, calls)
}

// Slow readers see NodeUp and NodeDown alternate, and receive all events in order of Seq.
func TestConcurrentReadersSeeOrderedEvents(t *testing.T) {
	const nodes, rounds, readers = 8, 500, 4
	var h Hub
	var publishers, reading sync.WaitGroup
	for r := range readers {
		s := h.Subscribe(t.Context(), Buffer(16*(r+1)))
		reading.Go(func() {
			up := map[string]bool{}
			var seq, skipped uint64
			for ev := range s.All() {
				switch ev := ev.(type) {
				case Skipped:
					skipped += ev.Count
					continue
				case Synced:
					continue
				}
				node, isUp := change(ev)
				if up[node] == isUp {
					t.Errorf("%s: %s twice in a row", node, text(ev))
				}
				up[node] = isUp
				n, _ := ev.stamp()
				if n <= seq {
					t.Errorf("event %d after %d", n, seq)
				}
				seq = n
			}
			if skipped != s.queue.dropped {
				t.Errorf("%d events reported as skipped, dropped %d", skipped, s.queue.dropped)
			}
			for node, isUp := range up {
				if isUp {
					t.Errorf("%s is still up in the end", node)
				}
			}
		})
	}
	for n := range nodes {
		publishers.Go(func() {
			name := fmt.Sprint("n", n)
			for range rounds {
				publish(&h, "+"+name, "-"+name)
			}
		})
	}
	publishers.Wait()
	h.Close()
	reading.Wait()
}

// change returns the node of a NodeUp or NodeDown, and whether it came up.
func change(ev Event) (node string, up bool) {
	switch ev := ev.(type) {
	case NodeUp:
		return ev.Node, true
	case NodeDown:
		return ev.Node, false
	}
	return "", false
}

func TestDiscoveryOptionAddsDiscoveryEvents(t *testing.T) {
	var h Hub
	plain, all := h.Subscribe(t.Context()), h.Subscribe(t.Context(), Discovery())
	defer plain.Close()
	defer all.Close()
	h.Publish(Decision{Node: "a"})
	h.Publish(StrategyFailed{Source: "dns"})
	h.Publish(NodeUp{Node: "a"})
	h.Publish(StrategyRecovered{Source: "dns"})
	require.Equal(t, []string{"=", "+a"}, ready(plain))
	for want := range uint64(5) {
		ev, ok := all.TryNext()
		require.True(t, ok)
		seq, at := ev.stamp()
		require.Equal(t, want, seq, "%v", ev)
		require.NotZero(t, at)
	}
}

func TestSinceAndRecentReplayHistory(t *testing.T) {
	var h Hub
	publish(&h, "+a")              // 1
	h.Publish(Decision{Node: "b"}) // 2
	publish(&h, "+b", "-a")        // 3, 4
	h.Publish(Decision{Node: "a"}) // 5
	publish(&h, "+a", "+c")        // 6, 7
	for _, tt := range []struct {
		options []Option
		want    []string
		resumed bool
	}{
		{[]Option{Since(0)}, []string{"+a", "+b", "-a", "+a", "+c", "="}, true},
		{[]Option{Since(3)}, []string{"-a", "+a", "+c", "="}, true},
		{[]Option{Since(3), Discovery()}, []string{"-a", "!a", "+a", "+c", "="}, true},
		{[]Option{Discovery(), Since(7)}, []string{"="}, true},
		{[]Option{Recent()}, []string{"+a", "+b", "-a", "+a", "+c", "="}, true},
		{[]Option{Recent(), Discovery()}, []string{"+a", "!b", "+b", "-a", "!a", "+a", "+c", "="}, true},
		{[]Option{Since(8)}, []string{"(+b)", "(+a)", "(+c)", "="}, false},
		{nil, []string{"(+b)", "(+a)", "(+c)", "="}, false},
	} {
		s := h.Subscribe(t.Context(), tt.options...)
		require.Equal(t, tt.want, ready(s))
		require.Equal(t, tt.resumed, s.Resumed())
		s.Close()
	}
	s := h.Subscribe(t.Context(), Since(7))
	defer s.Close()
	publish(&h, "-c")
	require.Equal(t, []string{"=", "-c"}, ready(s))
}

// Discovery events must not push node events out of the history.
func TestHistoryDiscardsOldEvents(t *testing.T) {
	var h Hub
	resumes := func(options ...Option) bool {
		s := h.Subscribe(t.Context(), options...)
		defer s.Close()
		return s.Resumed()
	}
	publish(&h, "+a")
	for range 3 * historySize {
		h.Publish(Decision{Node: "a"})
	}
	require.True(t, resumes(Since(0)))
	require.False(t, resumes(Since(0), Discovery()))
	require.True(t, resumes(Since(h.Stats().Published-historySize), Discovery()))
	for range historySize {
		publish(&h, "+b", "-b")
	}
	require.False(t, resumes(Since(0)))
	recent := h.Subscribe(t.Context(), Recent(), Discovery(), Buffer(1))
	require.True(t, recent.Resumed())
	require.Len(t, ready(recent), len(h.nodes.events)+len(h.discovery.events)+1)
	require.Less(t, len(h.nodes.events), 2*historySize)
	require.Less(t, len(h.discovery.events), 2*historySize)
}

func TestStats(t *testing.T) {
	var h Hub
	slow := h.Subscribe(t.Context(), Buffer(2), Discovery())
	for range 10 {
		h.Publish(Decision{Node: "a"})
	}
	st := h.Stats()
	require.EqualValues(t, 10, st.Published)
	require.Equal(t, 1, st.Subscribers)
	require.Equal(t, slow.Queued(), st.Queued)
	require.Positive(t, st.Skipped)
	slow.Close()
	slow.Close()
	require.Equal(t, Stats{Published: 10, Skipped: st.Skipped}, h.Stats(), "events that were skipped remain counted")
	h.Subscribe(t.Context(), Buffer(1))
	publish(&h, "+a", "-a")
	h.Close()
	require.Equal(t, st.Skipped+2, h.Stats().Skipped)
}

// Only subscribers with the Visitors option receive events about visitors. This applies to live and replayed events.
func TestVisitorEventsRequireOption(t *testing.T) {
	var h Hub
	usual := h.Subscribe(t.Context())
	withVisitors := h.Subscribe(t.Context(), Visitors())
	publish(&h, "+a@h")
	h.Publish(NodeUp{Node: "v@h", Hidden: true, Visitor: true})
	late := h.Subscribe(t.Context())
	h.Publish(NodeDown{Node: "v@h", Hidden: true, Visitor: true})
	publish(&h, "-a@h")

	require.Equal(t, []string{"=", "+a@h", "-a@h"}, ready(usual))
	require.Equal(t, []string{"=", "+a@h", "+v@h", "-v@h", "-a@h"}, ready(withVisitors))
	require.Equal(t, []string{"(+a@h)", "=", "-a@h"}, ready(late))
	require.Equal(t, []string{"+a@h", "-a@h", "="}, ready(h.Subscribe(t.Context(), Since(0))))
	require.Equal(t, []string{"+a@h", "+v@h", "-v@h", "-a@h", "="}, ready(h.Subscribe(t.Context(), Since(0), Visitors())))

	for range 2 * historySize { // many visitors, such as health checks, must not push other events out of the history
		h.Publish(NodeUp{Node: "v@h", Visitor: true})
		h.Publish(NodeDown{Node: "v@h", Visitor: true})
	}
	require.True(t, h.Subscribe(t.Context(), Since(0)).Resumed())
	require.False(t, h.Subscribe(t.Context(), Since(0), Visitors()).Resumed())
}

// visit publishes the NodeUp and NodeDown of a hidden connection.
func visit(h *Hub, node string, visitor bool) {
	h.Publish(NodeUp{Node: node, Hidden: true, Visitor: visitor})
	h.Publish(NodeDown{Node: node, Hidden: true, Visitor: visitor})
}

func TestVisibleOnlyLeavesOutHiddenNodes(t *testing.T) {
	for name, test := range map[string]struct {
		options []Option
		initial []string
	}{
		"members":  {nil, []string{"(+b)", "="}},
		"visitors": {[]Option{Visitors()}, []string{"(+b)", "="}},
		"since":    {[]Option{Since(3), Visitors()}, []string{"-a", "+b", "="}},
		"recent":   {[]Option{Recent(), Discovery()}, []string{"+a", "-a", "+b", "!b", "="}},
	} {
		t.Run(name, func(t *testing.T) {
			var h Hub
			visit(&h, "a", false)
			publish(&h, "+a", "-a", "+b")
			h.Publish(NodeUp{Node: "a", Hidden: true})
			h.Publish(Decision{Node: "b"})
			for range historySize { // the Hub discards some of these events, but Since doesn't need them
				visit(&h, "command", true)
			}
			s := h.Subscribe(t.Context(), append(test.options, VisibleOnly())...)
			defer s.Close()
			require.Equal(t, test.initial, ready(s))

			h.Publish(NodeDown{Node: "a", Hidden: true})
			visit(&h, "command", true)
			publish(&h, "+a", "-b")
			require.Equal(t, []string{"+a", "-b"}, ready(s))
		})
	}
}

func TestSyncedCountsOnlyVisibleNodesWithVisibleOnly(t *testing.T) {
	var h Hub
	publish(&h, "+a")
	h.Publish(NodeUp{Node: "shell", Hidden: true})
	s := h.Subscribe(t.Context(), VisibleOnly(), Since(2))
	defer s.Close()
	ev, _ := s.TryNext()
	require.Equal(t, 1, ev.(Synced).Members)
}

func TestSlowSubscriberWithVisibleOnlyGetsTheLatestVisibleState(t *testing.T) {
	var h Hub
	publish(&h, "+a")
	s := h.Subscribe(t.Context(), VisibleOnly(), Buffer(4))
	defer s.Close()
	for range 100 {
		visit(&h, "b", false)
	}
	require.Equal(t, []string{"(+a)", "="}, ready(s), "hidden nodes don't fill the buffer")

	publish(&h, "-a")
	for range 100 {
		for _, node := range []string{"a", "b"} {
			visit(&h, node, false)
			publish(&h, "+"+node, "-"+node)
		}
	}
	h.Publish(NodeUp{Node: "a", Hidden: true})
	publish(&h, "+b")
	require.Equal(t, []string{"~400", "-a", "+b"}, ready(s))
}

func TestProblemsAreDecisionsWithoutTheOption(t *testing.T) {
	var hub Hub
	plain, detailed := hub.Subscribe(t.Context(), Discovery()), hub.Subscribe(t.Context(), Problems())
	want := Problem{Decision: Decision{Kind: "problem", Seq: 1, Time: time.Unix(1, 0)}, ID: "1"}
	hub.Publish(want)
	hub.Close()
	require.Equal(t, []Event{want.Decision}, slices.Collect(plain.All())[1:])
	require.Equal(t, []Event{want}, slices.Collect(detailed.All())[1:])
}

func TestSlowSubscriberKeepsLatestProblems(t *testing.T) {
	var hub Hub
	sub := hub.Subscribe(t.Context(), Problems(), Buffer(4))
	for i := range 100 {
		hub.Publish(Problem{ID: fmt.Sprint(i)})
	}
	for range 100 {
		hub.Publish(Decision{})
	}
	require.LessOrEqual(t, sub.Queued(), 5)
	hub.Close()
	var ids []string
	for ev := range sub.All() {
		if p, ok := ev.(Problem); ok {
			ids = append(ids, p.ID)
		}
	}
	require.Equal(t, []string{"98", "99"}, ids)
}
