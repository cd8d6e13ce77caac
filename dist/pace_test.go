package dist

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The connection sends ticks often enough for a peer with a shorter tick time. It returns to its own rate if the peer's
// ticks slow down again, since the fast ticks may only have been a burst after a network delay.
func TestAdaptsToPeerWithShorterTickTime(t *testing.T) {
	bubble(t, Config{TickTime: time.Minute}, func(a *served, peer net.Conn) {
		discard(peer)
		tick := func(n int, every time.Duration) uint64 {
			before := a.Stats().TicksOut
			for range n {
				time.Sleep(every)
				_, err := peer.Write(make([]byte, 4))
				require.NoError(t, err)
			}
			synctest.Wait()
			return a.Stats().TicksOut - before
		}
		require.NotZero(t, tick(2, time.Second), "before the peer, whose tick time is 4 s, gives up after 3 s")
		require.GreaterOrEqual(t, tick(20, time.Second), uint64(9))
		tick(2, 15*time.Second)
		require.LessOrEqual(t, tick(20, 15*time.Second), uint64(21))
		a.Abort(nil)
		<-a.ended
	})
}

// An Erlang node ticks four times in its tick time, and closes a connection that is silent for all of it.
func TestPeerWithShorterTickTimeIsNeverKeptWaiting(t *testing.T) {
	for _, tc := range []struct {
		name     string
		tickTime time.Duration
		isBusy   bool // the peer sends data between its ticks, as it does to a silent hidden node
	}{
		{name: "4 s", tickTime: 4 * time.Second},
		{name: "10 s", tickTime: 10 * time.Second},
		{name: "20 s", tickTime: 20 * time.Second},
		{name: "30 s", tickTime: 30 * time.Second},
		{name: "10 s and busy", tickTime: 10 * time.Second, isBusy: true},
	} {
		bubble(t, Config{TickTime: time.Minute}, func(a *served, peer net.Conn) {
			discard(peer)
			h := newHalf(t, Visible, Config{})
			var written uint64
			silent := 0
			for i := range 100 {
				time.Sleep(time.Millisecond)
				if i%7 == 0 {
					require.NoError(t, a.Send(ctx, message(1, 2, 0)))
				}
				time.Sleep(tc.tickTime/4 - time.Millisecond)
				synctest.Wait()
				silent++
				if now := a.Stats().BytesOut; now > written {
					written, silent = now, 0
				}
				require.Less(t, silent, 3, "%s: interval %d", tc.name, i)
				if tc.isBusy {
					require.NoError(t, h.add(message(1, 2, 0)))
				}
				h.out.addTick()
				_, err := peer.Write(h.wire())
				require.NoError(t, err)
			}
		})
	}
}

// A busy peer skips its ticks, so the time between two of them says nothing about its tick time.
func TestBusyPeerWithShorterTickTimeKeepsGettingTicks(t *testing.T) {
	const tickTime = 4 * time.Second
	bubble(t, Config{TickTime: time.Minute}, func(a *served, peer net.Conn) {
		discard(peer)
		h := newHalf(t, Visible, Config{})
		var written uint64
		var heard time.Time
		for i := range 400 { // ten steps for each of the peer's tick intervals
			time.Sleep(tickTime / 40)
			if i%10 == 0 {
				if isIdle := i < 30 || i == 250; isIdle {
					h.out.addTick()
				} else {
					require.NoError(t, h.add(message(1, 2, 0)))
				}
				_, err := peer.Write(h.wire())
				require.NoError(t, err)
			}
			if i%70 == 51 {
				require.NoError(t, a.Send(ctx, message(1, 2, 0)))
			}
			synctest.Wait()
			if now := a.Stats().BytesOut; now > written {
				written, heard = now, time.Now()
			}
			if i >= 30 {
				require.Less(t, time.Since(heard), tickTime*3/4, "step %d", i)
			}
		}
	})
}

func TestLongerTickTimeDoesNotMakeTicksRarer(t *testing.T) {
	bubble(t, Config{TickTime: time.Minute}, func(a *served, peer net.Conn) {
		discard(peer)
		a.SetTickTime(5 * time.Minute)
		time.Sleep(4*time.Minute + time.Second)
		require.NoError(t, a.Err())
		require.EqualValues(t, 1+16, a.Stats().TicksOut)
	})
}

// Each end adapts to the other's ticks, which must not keep both ticking fast.
func TestTwoConnectionsSettleAfterBurstOfTicks(t *testing.T) {
	for _, tickTime := range []time.Duration{8 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			na, nb := net.Pipe()
			ra, rb := helloPair(Visible)
			a, b := serve(na, ra, Config{TickTime: time.Minute}), serve(nb, rb, Config{TickTime: tickTime})
			for range 2 {
				b.tickNow()
				synctest.Wait()
			}
			time.Sleep(5 * time.Minute)
			before := a.Stats().TicksOut + b.Stats().TicksOut
			time.Sleep(10 * tickTime)
			ticks := a.Stats().TicksOut + b.Stats().TicksOut - before
			a.Close(nil)
			require.ErrorIs(t, <-a.ended, ErrDisconnect)
			<-b.ended
			require.LessOrEqual(t, ticks, uint64(2*10*tickChecks+2))
		})
	}
}
