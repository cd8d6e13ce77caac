package await

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/epmd"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// network is what a booting node can find.
type network struct {
	running []Sighting
	accepts map[string]bool // the handshakes with other nodes time out
	err     error

	searches, handshakes int
}

// settle runs a waiter's requests for the given time, and returns its last verdict.
func (n *network) settle(w *Waiter, e Evidence, d time.Duration) Verdict {
	var v Verdict
	for now := epoch; now.Before(epoch.Add(d)); now = now.Add(100 * time.Millisecond) {
		v = w.Judge(e, now)
		done := now.Add(time.Millisecond)
		if v.Request == nil {
			continue
		}
		q := *v.Request
		if q.Search != nil {
			n.searches++
			var found []Sighting
			for _, s := range n.running {
				if q.Search.includes(s.Name) {
					found = append(found, s)
				}
			}
			w.Done(q, Findings{Sightings: found}, n.err, done)
		} else {
			n.handshakes++
			w.Done(q, Findings{Accepts: n.accepts}, nil, done)
		}
	}
	return v
}

// missing returns the evidence about one node. Its dial has begun at the epoch, unless it has no error.
func missing(name string, d Dial) Evidence {
	if d.Err != nil {
		d.Began = epoch
	}
	e := Evidence{IsDiscovered: true, OwnName: strings.Clone}
	e.Add(name, d)
	return e
}

func newWaiter() *Waiter { return &Waiter{Name: "shop@a", Since: epoch} }

var (
	timeout     = Dial{Err: context.DeadlineExceeded}
	wrongCookie = Dial{Err: handshake.ErrCookie}
	notAllowed  = Dial{Err: handshake.ErrNotAllowed}
)

func TestNodeIsFirstOnlyIfNoListedNodeIsRunning(t *testing.T) {
	const twin, other = "shop@b", "rabbit@b"
	responding := func(name string) []Sighting { return []Sighting{{Name: name, PortResponds: true}} }
	openHost := missing("gone@b", Dial{IsByHost: true, Err: &epmd.Error{Reason: epmd.ReasonTimeout}})
	for name, tt := range map[string]struct {
		evidence Evidence
		network
		isFirst       bool
		holdups       []string
		wantHandshake bool
	}{
		"no other node is listed":   {evidence: Evidence{IsDiscovered: true}, isFirst: true},
		"discovery is failing":      {},
		"a listed node is down":     {evidence: missing(twin, Dial{IsNamed: true, Err: timeout.Err}), isFirst: true},
		"it hasn't been dialed yet": {evidence: missing(other, Dial{}), holdups: []string{other}},
		"its DNS query fails":       {evidence: missing(twin, Dial{IsNamed: true, Err: &net.DNSError{IsTimeout: true}}), holdups: []string{twin}},
		"the search fails":          {evidence: missing(twin, timeout), err: errors.New("no sockets")},
		"it refuses the Go node":    {evidence: missing(twin, wrongCookie), holdups: []string{twin}},
		"it is listed by name, and refuses": {
			evidence: missing(other, Dial{IsNamed: true, Err: notAllowed.Err}), holdups: []string{other},
		},
		"only the search finds it":   {evidence: missing(twin, timeout), running: responding(twin), holdups: []string{twin}},
		"it is only registered":      {evidence: missing(twin, timeout), running: []Sighting{{Name: twin}}, holdups: []string{twin}},
		"it is on an unqueried host": {evidence: openHost, running: responding(twin), holdups: []string{twin}},
		"its host has been queried": {
			evidence: missing("gone@b", Dial{IsByHost: true, Err: &epmd.Error{Reason: epmd.ReasonNotFound}}), running: responding(twin), isFirst: true,
		},
		"it is excluded": {
			evidence: Evidence{IsDiscovered: true, Hosts: []string{"b"}, OwnName: func(string) string { return "" }},
			running:  responding(twin), isFirst: true,
		},

		"a stranger is unreachable": {evidence: missing(other, timeout), running: []Sighting{{Name: other}}, isFirst: true},
		"a stranger has another cookie": {
			evidence: missing(other, wrongCookie), running: responding(other), isFirst: true,
		},
		"the booting node has that cookie": {
			evidence: missing(other, wrongCookie),
			running:  []Sighting{{Name: other, PortResponds: true, HasOtherCookie: true}}, accepts: map[string]bool{other: true},
			holdups: []string{other}, wantHandshake: true,
		},
		"a stranger's allow list has neither node": {
			evidence: missing(other, notAllowed), running: responding(other), accepts: map[string]bool{other: false},
			isFirst: true, wantHandshake: true,
		},
		"a stranger's allow list has the booting node": {
			evidence: missing(other, notAllowed), running: responding(other), accepts: map[string]bool{other: true},
			holdups: []string{other}, wantHandshake: true,
		},
		"a stranger on an unqueried host rejects it": {
			evidence: openHost, running: responding(other), accepts: map[string]bool{other: false}, isFirst: true, wantHandshake: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := tt.settle(newWaiter(), tt.evidence, time.Minute)
			require.Equal(t, tt.isFirst, v.IsFirst)
			require.Equal(t, tt.holdups, v.Holdups)
			require.Equal(t, map[bool]int{true: 1}[tt.wantHandshake], tt.handshakes)
			require.LessOrEqual(t, tt.searches, 60)
		})
	}
}

func TestStrangerThatTimesOutCountsUntilItRejectsOrStops(t *testing.T) {
	const paused = "store@b"
	for _, end := range []func(*network){
		func(n *network) { n.accepts = map[string]bool{paused: false} },
		func(n *network) { n.running = nil },
	} {
		n := &network{running: []Sighting{{Name: paused, PortResponds: true}}}
		w := newWaiter()
		require.Equal(t, []string{paused}, n.settle(w, missing(paused, timeout), 10*time.Second).Holdups)
		end(n)
		require.True(t, n.settle(w, missing(paused, timeout), 15*time.Second).IsFirst)
	}
}

func TestSearchCountsOnlyWhileItIsCurrent(t *testing.T) {
	w := newWaiter()
	e := missing("shop@b", timeout)
	v := w.Judge(e, epoch)
	require.False(t, v.IsFirst)
	require.True(t, v.BlocksPeers, "its search may still find a node")
	require.Nil(t, w.Judge(e, epoch).Request, "one request is in progress")

	w.Done(*v.Request, Findings{}, nil, epoch)
	require.Equal(t, Verdict{IsFirst: true}, w.Judge(e, epoch))

	longer := e
	longer.Hosts = []string{"c"}
	v = w.Judge(longer, epoch)
	require.False(t, v.IsFirst)
	require.Equal(t, Search{"shop@b": true, "c": true}, v.Request.Search)
	require.False(t, w.Judge(e, epoch.Add(ResultsLast)).IsFirst)
}

// Beside a host that drops packets, both the dial and the search take seconds.
func TestSearchAddsNoDelayToSlowDial(t *testing.T) {
	const searchTime, dialTime = 3500 * time.Millisecond, 14 * time.Second
	w := newWaiter()
	var running *Request
	var doneAt time.Time
	for now := epoch; now.Before(epoch.Add(dialTime)); now = now.Add(100 * time.Millisecond) {
		if running != nil && !now.Before(doneAt) {
			w.Done(*running, Findings{}, nil, now)
			running = nil
		}
		v := w.Judge(missing("shop@b", Dial{}), now)
		require.False(t, v.IsFirst)
		require.Equal(t, []string{"shop@b"}, v.Dials)
		if v.Request != nil {
			running, doneAt = v.Request, now.Add(searchTime)
		}
	}
	require.True(t, w.Judge(missing("shop@b", timeout), epoch.Add(dialTime)).IsFirst)
}

// The engine logs only the first failure of a series.
func TestOnlyRequestAfterFailureIsRetry(t *testing.T) {
	w, e, now := newWaiter(), missing("shop@b", timeout), epoch
	failure := errors.New("no sockets")
	var isRetry []bool
	for _, err := range []error{failure, failure, nil, failure} {
		q := w.Judge(e, now).Request
		require.NotNil(t, q)
		isRetry = append(isRetry, q.IsRetry)
		w.Done(*q, Findings{}, err, now)
		now = now.Add(ResultsLast)
	}
	require.Equal(t, []bool{false, true, true, false}, isRetry)
}
