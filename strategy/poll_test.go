package strategy

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/polls"
)

// text formats a set as its node names and addresses, followed by the error if the set is partial.
func text(set Set) string {
	var words []string
	for _, n := range set.Nodes {
		words = append(words, n.Name+n.Address)
	}
	if set.Partial != nil {
		words = append(words, "("+set.Partial.Error()+")")
	}
	return strings.Join(words, " ")
}

func TestPoll(t *testing.T) {
	broken := errors.New("broken")
	set := func(names string) Set { return Set{Nodes: Nodes("test", strings.Fields(names)...)} }
	partial := func(s Set) Set { s.Partial = broken; return s }
	synctest.Test(t, func(t *testing.T) {
		answers := []struct {
			set  Set
			err  error
			want string
		}{
			{Set{}, broken, "(broken)"},
			{set("b@h a@h b@h"), nil, "a@h b@h"},
			{set("c@h"), broken, "(broken)"},
			{partial(set("c@h b@h")), nil, "b@h c@h (broken)"},
			{set("b@h"), nil, "b@h"},
			{Set{}, nil, ""},
		}
		asked := 0
		ctx, cancel := context.WithCancelCause(t.Context())
		p := &Poll{Interval: 2 * time.Second}
		p.Ask = func(ctx context.Context) (Set, error) {
			if asked == len(answers) {
				<-ctx.Done()
				return Set{}, ctx.Err()
			}
			asked++
			return answers[asked-1].set, answers[asked-1].err
		}
		out, done := make(chan Set), make(chan error)
		go func() { done <- p.Run(ctx, out) }() // exits when ctx is canceled below
		last := time.Now().Add(-p.Interval)
		for i, a := range answers {
			got := <-out
			require.Equal(t, a.want, text(got), i)
			require.GreaterOrEqual(t, time.Since(last), p.Interval)
			require.LessOrEqual(t, time.Since(last), p.Interval+p.Interval/10)
			last = time.Now()
		}
		stop := errors.New("stop")
		cancel(stop)
		require.ErrorIs(t, <-done, stop)
	})
}

func TestPeeksAndScansIgnoreErrorsAndRotatingSubsets(t *testing.T) {
	for name, c := range map[string]struct {
		found string
		err   error
		want  string // the next set, if there is one
	}{
		"one more":         {found: "a@h b@h c@h d@h", want: "a@h b@h c@h d@h"},
		"one is replaced":  {found: "a@h b@h d@h", want: "a@h b@h c@h d@h"},
		"another subset":   {found: "d@h e@h f@h"},
		"fewer nodes":      {found: "a@h"},
		"the query failed": {found: "a@h b@h c@h d@h", err: errors.New("timeout")},
	} {
		for _, start := range []func(*polls.Tracker){(*polls.Tracker).StartPeeks, (*polls.Tracker).Scan} {
			synctest.Test(t, func(t *testing.T) {
				calls := 0
				query := func(context.Context) (Set, error) {
					if calls++; calls == 1 {
						return Set{Nodes: Nodes("test", "a@h", "b@h", "c@h")}, nil
					}
					return Set{Nodes: Nodes("test", strings.Fields(c.found)...)}, c.err
				}
				var tracker polls.Tracker
				out := make(chan Set, 10)
				p := &Poll{Interval: time.Hour, Ask: query, Peek: query}
				go p.Run(polls.WithTracker(t.Context(), &tracker), out) // exits when the test ends
				synctest.Sleep(time.Second)
				require.Equal(t, "a@h b@h c@h", text(<-out), name)
				require.Empty(t, out, "no application has waited yet")

				start(&tracker)
				synctest.Sleep(time.Second)
				if c.want != "" {
					require.NotEmpty(t, out, name)
					require.Equal(t, c.want, text(<-out), name)
				}
				require.Empty(t, out, name)
			})
		}
	}
}

func TestMerge(t *testing.T) {
	a, b := Node{Name: "a@h"}, Node{Name: "b@h"}
	at := func(n Node, address string) Node { n.Address = address; return n }
	require.Equal(t, []Node{at(a, "h:1"), b}, Merge([]Node{b, a}, []Node{at(a, "h:1"), at(a, "h:2")}))
}

func TestMergeKeepsEachPatternOnce(t *testing.T) {
	nodes := []Node{{Name: "a@h", Basename: "web-*"}, {Name: "a@h", Basename: "jobs-*"}, {Name: "a@h"}}
	require.Equal(t, nodes, Merge(nodes, nodes))
}

func TestPollWarnsAboutIntervalWithoutAUnit(t *testing.T) {
	for interval, warnings := range map[time.Duration]int{5000: 1, 0: 0, time.Millisecond: 0} {
		var log strings.Builder
		ctx, cancel := context.WithCancel(WithLocal(t.Context(), Local{Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		p := Poll{Interval: interval, Ask: func(context.Context) (Set, error) { cancel(); return Set{}, nil }}
		require.ErrorIs(t, p.Run(ctx, nil), context.Canceled)
		require.Equal(t, warnings, strings.Count(log.String(), `field="Interval of a strategy"`), "%v", interval)
	}
}
