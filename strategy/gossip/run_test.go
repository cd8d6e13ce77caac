package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

// fakeLink replaces the network in synctest bubbles, where real sockets can't be used.
type fakeLink struct {
	t      *testing.T
	cancel context.CancelCauseFunc
	heard  chan Packet
	sets   chan strategy.Set
	done   chan error
	log    *logged
	pauses chan func() // the next heartbeat runs this first, which blocks the strategy as a pause of its machine would

	mu   sync.Mutex
	sent []sent
	err  error // returned by send
}

type sent struct {
	at     time.Time
	packet []byte
}

type logged struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logged) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

func (a *fakeLink) refresh() {
	select {
	case pause := <-a.pauses:
		pause()
	default:
	}
}

func (a *fakeLink) inspect(*Packet) {}
func (a *fakeLink) String() string  { return "the air" }

func (a *fakeLink) send(packet []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent = append(a.sent, sent{time.Now(), packet})
	return a.err
}

// startRun runs s on a fakeLink. If receive is true, the node sets go to fakeLink.sets. Otherwise they go to a channel
// that is never read.
func startRun(t *testing.T, s *Strategy, receive bool) *fakeLink {
	a := &fakeLink{
		t:      t,
		heard:  make(chan Packet),
		sets:   make(chan strategy.Set, 1000),
		done:   make(chan error, 1),
		log:    &logged{},
		pauses: make(chan func(), 1),
	}
	s.Logger = slog.New(slog.NewTextHandler(a.log, nil))
	ctx, cancel := context.WithCancelCause(t.Context())
	a.cancel = cancel
	out := a.sets
	if !receive {
		out = make(chan strategy.Set)
	}
	go func() { a.done <- newRun(s, a).loop(ctx, out, a.heard) }() // exits when stop is called
	synctest.Wait()
	return a
}

// stop cancels the run and returns its error.
func (a *fakeLink) stop() error {
	a.cancel(errors.New("enough"))
	return <-a.done
}

func (a *fakeLink) deliver(kind Kind, node string) {
	a.heard <- Packet{At: time.Now(), From: netip.MustParseAddrPort("192.0.2.7:45892"), Kind: kind, Node: node}
	synctest.Wait()
}

// next returns the next set as text, or "nothing" if there is none.
func (a *fakeLink) next() string {
	select {
	case set := <-a.sets:
		var names []string
		for _, n := range set.Nodes {
			names = append(names, n.Name)
		}
		if set.Partial != nil {
			names = append(names, fmt.Sprintf("partial(%v)", set.Partial))
		}
		return strings.Join(names, " ")
	default:
		return "nothing"
	}
}

func (a *fakeLink) times() (at []time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.sent {
		at = append(at, s.at)
	}
	return at
}

// The first heartbeat is sent immediately, and each later one after a random delay between 1 ms and
// the interval.
func TestHeartbeatTiming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		a := startRun(t, &Strategy{Self: "a@h"}, true)
		require.Equal(t, []time.Time{begin}, a.times())
		time.Sleep(1000 * time.Second)
		synctest.Wait()
		at := a.times()
		require.InDelta(t, 400, len(at), 100, "every 2.5 s on average")
		var short, long int
		for i, next := range at[1:] {
			gap := next.Sub(at[i])
			require.Greater(t, gap, time.Duration(0))
			require.LessOrEqual(t, gap, DefaultInterval)
			if gap < time.Second {
				short++
			}
			if gap > 4*time.Second {
				long++
			}
		}
		require.Greater(t, short, 20)
		require.Greater(t, long, 20)
		require.EqualError(t, a.stop(), "enough")
	})
}

// A strategy sends a goodbye packet when it stops, and can be run again.
func TestSendsGoodbyeOnStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Strategy{Self: "a@h"}
		for range 3 {
			a := startRun(t, s, true)
			require.EqualError(t, a.stop(), "enough")
			kind, node, drop := newCodec("").decode(a.sent[len(a.sent)-1].packet)
			require.Empty(t, drop)
			require.Equal(t, Goodbye, kind)
			require.Equal(t, "a@h", node)
		}
	})
}

func TestSendsNoPacketsWithoutLocalNodeName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{}, true)
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h", a.next())
		time.Sleep(time.Minute)
		require.EqualError(t, a.stop(), "enough")
		require.Empty(t, a.sent)
	})
}

func TestSendsNodeSetWhenMembersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Strategy{Self: "a@h"}
		a := startRun(t, s, true)
		require.Equal(t, "nothing", a.next())
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h", a.next(), "at once")
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "nothing", a.next(), "the set is unchanged")
		a.deliver(Heartbeat, "c@h")
		require.Equal(t, "b@h c@h", a.next())
		a.deliver(Goodbye, "b@h")
		require.Equal(t, "c@h", a.next())
		require.Equal(t, 1, s.Stats().Nodes)
		time.Sleep(4*DefaultInterval + DefaultInterval)
		synctest.Wait()
		require.Equal(t, "", a.next(), "c was not heard for four intervals")
		a.deliver(Goodbye, "b@h")
		require.Equal(t, "nothing", a.next())
		require.EqualError(t, a.stop(), "enough")
	})
}

// An empty set is sent after the first interval if no heartbeats have been received.
func TestSendsEmptySetAfterFirstInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{Self: "a@h"}, true)
		time.Sleep(DefaultInterval - time.Millisecond)
		synctest.Wait()
		require.Equal(t, "nothing", a.next())
		time.Sleep(DefaultInterval + time.Millisecond)
		synctest.Wait()
		require.Equal(t, "", a.next())
		time.Sleep(time.Minute)
		require.Equal(t, "nothing", a.next(), "once")
		require.EqualError(t, a.stop(), "enough")
	})
}

// Packets are still read and sent while the caller isn't reading from the output channel.
func TestSlowReceiverDoesNotBlockPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{Self: "a@h"}, false)
		for i := range 100 {
			a.deliver(Heartbeat, fmt.Sprintf("n%d@h", i))
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Greater(t, len(a.times()), 10)
		require.EqualError(t, a.stop(), "enough")
	})
}

// While sending heartbeats fails, the node sets are marked as partial, so that the engine keeps the known nodes.
func TestNodeSetIsPartialAfterSendError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{Self: "a@h"}, true)
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h", a.next())
		a.mu.Lock()
		a.err = errors.New("unplugged")
		a.mu.Unlock()
		time.Sleep(DefaultInterval)
		synctest.Wait()
		require.Equal(t, "b@h partial(unplugged)", a.next())
		time.Sleep(5 * DefaultInterval)
		synctest.Wait()
		require.Equal(t, "partial(unplugged)", a.next(), "the engine keeps b@h: the set is partial")
		time.Sleep(time.Minute)
		require.Zero(t, a.log.count("level=WARN"), "the engine warns about the error")
		a.mu.Lock()
		a.err = nil
		a.mu.Unlock()
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h partial(unplugged)", a.next())
		time.Sleep(DefaultInterval)
		synctest.Wait()
		require.Equal(t, "b@h", a.next())
		require.EqualError(t, a.stop(), "enough")
	})
}

// Once all other nodes have stopped, the lack of heartbeats is logged, but not as a warning.
func TestNoWarningAfterOthersLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Strategy{Self: "a@h"}
		a := startRun(t, s, true)
		a.deliver(Heartbeat, "b@h")
		s.countDrop(DropOwn)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		require.Equal(t, 1, a.log.count("no gossip heartbeats"))
		require.Zero(t, a.log.count("level=WARN"))
		require.EqualError(t, a.stop(), "enough")
	})
}

// After 30 seconds without heartbeats, one warning is logged with the likely cause.
func TestWarnsWhenNoHeartbeatsArrive(t *testing.T) {
	for name, c := range map[string]struct {
		came Drop
		want string
	}{
		"silence":       {"", "doesn't even receive its own packets"},
		"own":           {DropOwn, "check that the other nodes run with the same port and group"},
		"secret":        {DropSecret, "use the same secret on all nodes"},
		"plain":         {DropPlain, "use the same secret on all nodes"},
		"another group": {DropElsewhere, "the same group"},
		"our name":      {DropClaimed, "rename one of them"},
		"noise":         {DropUnknown, "check whether another program uses the port"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &Strategy{Self: "a@h"}
				a := startRun(t, s, true)
				if c.came != "" {
					s.countDrop(c.came)
				}
				time.Sleep(30*time.Second - time.Millisecond)
				synctest.Wait()
				require.Zero(t, a.log.count("no gossip heartbeats"))
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				require.Equal(t, 1, a.log.count("no gossip heartbeats"), "once")
				require.Equal(t, 1, a.log.count(c.want), a.log.b.String())
				require.Equal(t, 1, a.log.count("sending_to=\"the air\""))
				if c.came != "" {
					require.Equal(t, 1, a.log.count("1 "+string(c.came)))
				}
				a.deliver(Heartbeat, "b@h")
				require.Equal(t, 1, a.log.count("heartbeats again"))
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				require.Equal(t, 2, a.log.count("no gossip heartbeats"), "the next silence is logged too")
				if c.came != "" {
					require.Equal(t, 1, a.log.count(`dropped=""`), "only what was dropped since then is listed")
				}
				require.EqualError(t, a.stop(), "enough")
			})
		})
	}
}

func TestPauseIsNotTakenForSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{Self: "a@h"}, true)
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h", a.next())
		for range 3 {
			a.pauses <- func() { time.Sleep(time.Minute) }
			time.Sleep(DefaultInterval + time.Minute)
			synctest.Wait()
			require.Equal(t, "nothing", a.next())
			a.deliver(Heartbeat, "b@h")
		}
		require.Zero(t, a.log.count("no gossip heartbeats"))

		time.Sleep(5 * DefaultInterval)
		synctest.Wait()
		require.Equal(t, "", a.next(), "earlier pauses don't delay the expiry")
		require.EqualError(t, a.stop(), "enough")
	})
}

func TestSilentNodeExpiresAlthoughPausesRecur(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startRun(t, &Strategy{Self: "a@h"}, true)
		a.deliver(Heartbeat, "b@h")
		require.Equal(t, "b@h", a.next())
		for range 5 {
			a.pauses <- func() { time.Sleep(time.Minute) }
			time.Sleep(DefaultInterval + time.Minute)
			synctest.Wait()
		}
		require.Equal(t, "", a.next())
		require.EqualError(t, a.stop(), "enough")
	})
}
