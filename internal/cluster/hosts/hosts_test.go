package hosts

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
)

// bootingHost is a Client whose response depends on the time since the first query.
type bootingHost struct {
	respond func(elapsed time.Duration) (names string, err error)
	start   time.Time
	queries int
}

func (b *bootingHost) Names(context.Context, string) (nodes []epmd.Node, err error) {
	b.queries++
	names, err := b.respond(time.Since(b.start))
	for name := range strings.FieldsSeq(names) {
		nodes = append(nodes, epmd.Node{Name: name})
	}
	return nodes, err
}

// watch polls the host for the given time, and returns when each result was reported.
func (b *bootingHost) watch(t *testing.T, interval, period time.Duration) (reported []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		b.start = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), period)
		defer cancel()
		g := Group{Client: b, Interval: interval, Logger: slog.New(slog.DiscardHandler), Answers: make(chan Answer)}
		defer g.Wait()
		g.Start(ctx, &Host{Name: "one", Addresses: []string{"one"}, Basename: "*shop"})
		for {
			select {
			case <-g.Answers:
				reported = append(reported, time.Since(b.start))
			case <-ctx.Done():
				return
			}
		}
	})
	return reported
}

var errNoEPMD = errors.New("no epmd there")

// Nothing is reported between the first query and the node's registration, whatever the host goes through.
func TestNodeOnEmptyHostIsFoundEarly(t *testing.T) {
	for _, boot := range []time.Duration{50 * time.Millisecond, time.Second, 3 * time.Second, 4 * time.Second} {
		for _, meanwhile := range []string{"", "sidecar", "rpc-1a2b-shop", "rabbitmqcli-12-shop"} {
			host := bootingHost{respond: func(elapsed time.Duration) (string, error) {
				switch {
				case elapsed < boot/2:
					return "", errNoEPMD
				case elapsed < boot:
					return meanwhile, nil
				}
				return "shop", nil
			}}
			reported := host.watch(t, DefaultInterval, DefaultInterval-time.Millisecond)
			require.Len(t, reported, 2, "boot of %v with %q", boot, meanwhile)
			require.GreaterOrEqual(t, reported[1], boot)
			require.LessOrEqual(t, reported[1], boot+max(boot/10, minEarlyDelay))
		}
	}
}

func TestHostThatLosesItsNodeIsQueriedEarlyAgain(t *testing.T) {
	host := bootingHost{respond: func(elapsed time.Duration) (string, error) {
		if 59*time.Second < elapsed && elapsed < 60550*time.Millisecond {
			return "", nil
		}
		return "shop", nil
	}}
	reported := host.watch(t, DefaultInterval, 64*time.Second)
	require.Equal(t, 60600*time.Millisecond, reported[len(reported)-1])
}

func TestEarlyQueriesAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		interval time.Duration
		names    string
		err      error
		early    int
	}{
		"empty":         {interval: DefaultInterval, early: 45},
		"without epmd":  {interval: DefaultInterval, err: errNoEPMD, early: 45},
		"with a node":   {interval: DefaultInterval, names: "shop"},
		"long interval": {interval: DefaultInterval + time.Second},
		"unknown name":  {interval: DefaultInterval, err: &epmd.Error{Err: &net.DNSError{IsNotFound: true}}},
		"DNS is down":   {interval: DefaultInterval, err: &epmd.Error{Err: &net.DNSError{IsTimeout: true}}},
	} {
		host := bootingHost{respond: func(time.Duration) (string, error) { return c.names, c.err }}
		regular := len(host.watch(t, c.interval, time.Hour-time.Millisecond))
		require.Equal(t, int(time.Hour/c.interval), regular, name)
		require.InDelta(t, c.early, host.queries-regular, float64(c.early)/10, name) // a tick and an early query may be due at once
	}
}
