package await

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
		if v.Search != nil {
			n.searches++
			var found []Sighting
			for _, s := range n.running {
				if v.Search.includes(s.Name) {
					found = append(found, s)
				}
			}
			w.Searched(v.Search, found, n.err, done)
		}
		if v.Handshakes != nil {
			n.handshakes++
			w.Tried(n.accepts, nil, done)
		}
	}
	return v
}

func missing(name string, n Node) Evidence {
	return Evidence{IsDiscovered: true, Missing: map[string]Node{name: n}}
}

func TestNodeIsFirstOnlyIfNoListedNodeIsRunning(t *testing.T) {
	const twin, other = "shop@b", "rabbit@b"
	responding := func(name string) []Sighting { return []Sighting{{Name: name, PortResponds: true}} }
	openHost := Evidence{IsDiscovered: true, Hosts: []string{"b"}}
	for name, tt := range map[string]struct {
		evidence Evidence
		network
		isFirst       bool
		holdups       []string
		wantHandshake bool
	}{
		"no other node is listed":   {evidence: Evidence{IsDiscovered: true}, isFirst: true},
		"discovery is failing":      {},
		"a listed node is down":     {evidence: missing(twin, Node{IsNamed: true}), isFirst: true},
		"it hasn't been dialed yet": {evidence: missing(other, Node{IsUndialed: true}), holdups: []string{other}},
		"its DNS query fails":       {evidence: Evidence{IsDiscovered: true, Unresolved: []string{twin}}, holdups: []string{twin}},
		"the search fails":          {evidence: missing(twin, Node{}), err: errors.New("no sockets")},
		"it refuses the Go node":    {evidence: missing(twin, Node{HasRefused: true, IsIncompatible: true}), holdups: []string{twin}},
		"it is listed by name, and refuses": {
			evidence: missing(other, Node{IsNamed: true, HasRefused: true}), holdups: []string{other},
		},
		"only the search finds it":   {evidence: missing(twin, Node{}), running: responding(twin), holdups: []string{twin}},
		"it is only registered":      {evidence: missing(twin, Node{}), running: []Sighting{{Name: twin}}, holdups: []string{twin}},
		"it is on an unqueried host": {evidence: openHost, running: responding(twin), holdups: []string{twin}},
		"it is excluded": {
			evidence: Evidence{IsDiscovered: true, Hosts: []string{"b"}, Ignored: []string{twin}}, running: responding(twin), isFirst: true,
		},

		"a stranger is unreachable": {evidence: missing(other, Node{}), running: []Sighting{{Name: other}}, isFirst: true},
		"a stranger has another cookie": {
			evidence: missing(other, Node{HasRefused: true, IsIncompatible: true}), running: responding(other), isFirst: true,
		},
		"the booting node has that cookie": {
			evidence: missing(other, Node{HasRefused: true, IsIncompatible: true}),
			running:  []Sighting{{Name: other, PortResponds: true, HasOtherCookie: true}}, accepts: map[string]bool{other: true},
			holdups: []string{other}, wantHandshake: true,
		},
		"a stranger's allow list has neither node": {
			evidence: missing(other, Node{HasRefused: true}), running: responding(other), accepts: map[string]bool{other: false},
			isFirst: true, wantHandshake: true,
		},
		"a stranger's allow list has the booting node": {
			evidence: missing(other, Node{HasRefused: true}), running: responding(other), accepts: map[string]bool{other: true},
			holdups: []string{other}, wantHandshake: true,
		},
		"a stranger on an unqueried host rejects it": {
			evidence: openHost, running: responding(other), accepts: map[string]bool{other: false}, isFirst: true, wantHandshake: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := tt.settle(&Waiter{Name: "shop@a"}, tt.evidence, time.Minute)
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
		w := &Waiter{Name: "shop@a"}
		require.Equal(t, []string{paused}, n.settle(w, missing(paused, Node{}), 10*time.Second).Holdups)
		end(n)
		require.True(t, n.settle(w, missing(paused, Node{}), 15*time.Second).IsFirst)
	}
}

func TestSearchCountsOnlyWhileItIsCurrent(t *testing.T) {
	w := &Waiter{Name: "shop@a"}
	e := missing("shop@b", Node{})
	v := w.Judge(e, epoch)
	require.False(t, v.IsFirst)
	require.True(t, w.Objects(epoch), "its search may still find a node")
	require.Nil(t, w.Judge(e, epoch).Search, "one request is in progress")

	w.Searched(v.Search, nil, nil, epoch)
	require.True(t, w.Judge(e, epoch).IsFirst)
	require.False(t, w.Objects(epoch))
	require.Zero(t, w.UnsureUntil())

	longer := Evidence{IsDiscovered: true, Missing: e.Missing, Hosts: []string{"c"}}
	v = w.Judge(longer, epoch)
	require.False(t, v.IsFirst)
	require.Equal(t, Search{"shop@b": true, "c": true}, v.Search)

	later := epoch.Add(resultsLast)
	require.False(t, w.Objects(later), "it has stopped waiting")
	require.False(t, w.Judge(e, later).IsFirst)
	require.True(t, w.UnsureUntil().After(later))
}

// Beside a host that drops packets, both the dial and the search take seconds.
func TestSearchAddsNoDelayToSlowDial(t *testing.T) {
	const searchTime, dialTime = 3500 * time.Millisecond, 14 * time.Second
	w := &Waiter{Name: "shop@a"}
	var running Search
	var doneAt time.Time
	for now := epoch; now.Before(epoch.Add(dialTime)); now = now.Add(100 * time.Millisecond) {
		if running != nil && !now.Before(doneAt) {
			w.Searched(running, nil, nil, now)
			running = nil
		}
		v := w.Judge(missing("shop@b", Node{IsUndialed: true}), now)
		require.False(t, v.IsFirst)
		if v.Search != nil {
			running, doneAt = v.Search, now.Add(searchTime)
		}
	}
	require.True(t, w.Judge(missing("shop@b", Node{}), epoch.Add(dialTime)).IsFirst)
}

func TestOnlyFirstFailureInSeriesIsNew(t *testing.T) {
	w := &Waiter{Name: "shop@a"}
	failure := errors.New("no sockets")
	var isNew []bool
	for _, err := range []error{failure, failure, nil, failure} {
		isNew = append(isNew, w.Searched(Search{}, nil, err, epoch))
	}
	require.Equal(t, []bool{true, false, false, true}, isNew)
}
