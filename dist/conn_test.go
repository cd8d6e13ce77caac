package dist

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist/internal/conntest"
	"gonode/etf"
)

func TestConnSendsInBothDirections(t *testing.T) {
	for _, f := range flagSets() {
		a, b := connect(t, f, Config{fragmentSize: 1000})
		for i := range uint64(3) {
			require.NoError(t, a.Send(ctx, message(1, i, blob(int(i)*2000))))
			require.NoError(t, b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(i), Message: int64(i)}))
		}
		for i := range uint64(3) {
			s := <-b.got
			require.Equal(t, pidB(i), s.To)
			require.Equal(t, blob(int(i)*2000), s.Message)
			require.Equal(t, int64(i), (<-a.got).Message)
		}
		a.Close(nil)
		err := <-b.ended
		require.Equal(t, ReasonConnectionClosed, Reason(err))
		require.ErrorIs(t, err, io.EOF)
		err = <-a.ended
		require.ErrorIs(t, err, ErrDisconnect)
		require.Equal(t, ReasonDisconnect, Reason(err))
	}
}

func TestConcurrentSendersKeepTheirOrder(t *testing.T) {
	a, b := connect(t, Visible, Config{fragmentSize: 500, SendLimit: 10_000})
	const senders, each = 8, 500
	var wg sync.WaitGroup
	for n := range uint64(senders) {
		wg.Go(func() {
			for i := range each {
				size := 0
				if i%50 == 0 {
					size = 5000
				}
				m := etf.Tuple{int64(i), gen.Atom(fmt.Sprintf("a%d", i)), blob(size)}
				if err := a.Send(ctx, message(n+1, 1, m)); err != nil {
					panic(err)
				}
			}
		})
	}
	next := make(map[uint64]int64)
	for range senders * each {
		s := <-b.got
		require.Equal(t, next[s.From.ID], s.Message.(etf.Tuple)[0])
		next[s.From.ID]++
	}
	wg.Wait()
	st := a.Stats()
	require.Equal(t, uint64(senders*each), st.SignalsOut)
	require.Equal(t, uint64(senders*each), b.Stats().SignalsIn)
	require.Equal(t, "b@h", string(a.Peer().Name))
	require.Equal(t, "a@h", string(a.dialect.Self.Name))
	require.Equal(t, Visible, a.Flags())
}

// bubble runs f in a synctest bubble, passing it the two ends of a pipe: a Conn with Serve running, and a plain net.Conn.
func bubble(t *testing.T, cfg Config, f func(a *served, peer net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		r, _ := helloPair(Visible)
		a := serve(na, r, cfg)
		f(a, nb)
		a.Abort(nil)
		_ = nb.Close()
		synctest.Wait()
	})
}

// discard reads nc until EOF. The returned channel receives the number of bytes read.
func discard(nc net.Conn) <-chan int64 {
	n := make(chan int64, 1)
	go func() { // exits when nc is closed
		k, _ := io.Copy(io.Discard, nc)
		n <- k
	}()
	return n
}

func TestSilentPeerCausesTickTimeout(t *testing.T) {
	for _, ticking := range []time.Duration{0, 100 * time.Millisecond} { // when the peer sends its only tick; 0 means never
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		bubble(t, Config{TickTime: 8 * time.Second, Logger: logger}, func(a *served, peer net.Conn) {
			n := discard(peer)
			start := time.Now()
			if ticking > 0 {
				time.Sleep(ticking)
				_, err := peer.Write([]byte{0, 0, 0, 0})
				require.NoError(t, err)
			}
			err := <-a.ended
			took := time.Since(start)
			require.Equal(t, ReasonTickTimeout, Reason(err))
			require.GreaterOrEqual(t, took, 8*time.Second+ticking)
			require.LessOrEqual(t, took, 9*time.Second)
			require.GreaterOrEqual(t, <-n/4, int64(3))
			require.Equal(t, err, a.Err())
			require.Equal(t, 5, strings.Count(log.String(), "no data or ticks received"))
			require.Contains(t, log.String(), "for=3s")
			require.Contains(t, log.String(), "for=7s")
		})
	}
}

func TestTicksKeepIdleConnectionAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		ra, rb := helloPair(Hidden)
		a, b := serve(na, ra, Config{TickTime: 4 * time.Second}), serve(nb, rb, Config{TickTime: 4 * time.Second})
		time.Sleep(100*time.Second + time.Millisecond)
		require.NoError(t, a.Err())
		require.NoError(t, b.Err())
		require.EqualValues(t, 100, a.Stats().TicksOut)
		require.EqualValues(t, 100, b.Stats().TicksIn)
		require.Zero(t, b.Stats().SignalsIn)
		a.Close(nil)
		<-a.ended
		<-b.ended
	})
}

// A new tick time takes effect immediately, for both sending and receiving.
func TestSetTickTime(t *testing.T) {
	bubble(t, Config{TickTime: time.Minute}, func(a *served, peer net.Conn) {
		n := discard(peer)
		time.Sleep(time.Second)
		a.SetTickTime(0) // ignored
		a.SetTickTime(8 * time.Second)
		start := time.Now()
		synctest.Wait()
		require.EqualValues(t, 1, a.Stats().TicksOut)
		_, err := peer.Write([]byte{0, 0, 0, 0}) // send a tick, so that the read deadline is reset with the new tick time
		require.NoError(t, err)
		require.Equal(t, ReasonTickTimeout, Reason(<-a.ended))
		require.Less(t, time.Since(start), 10*time.Second)
		require.GreaterOrEqual(t, <-n/4, int64(4))
	})
}

// No tick is sent while other data is being sent, except to a hidden node from which nothing has been received.
func TestTicksAreSentOnlyWhenIdle(t *testing.T) {
	for _, tc := range []struct {
		flags Flags
		ticks uint64
	}{{Visible, 0}, {Hidden, 3}} {
		synctest.Test(t, func(t *testing.T) {
			na, nb := net.Pipe()
			r, _ := helloPair(tc.flags)
			a := serve(na, r, Config{TickTime: 40 * time.Second})
			discard(nb)
			for range 30 {
				time.Sleep(time.Second)
				require.NoError(t, a.Send(ctx, message(1, 2, gen.Atom("x"))))
			}
			synctest.Wait()
			require.Equal(t, tc.ticks, a.Stats().TicksOut)
			a.Abort(nil)
			_ = nb.Close()
			<-a.ended
		})
	}
}

// The connection doesn't time out while the handler is running, or while a frame is arriving byte by byte.
func TestBusyHandlerOrSlowFrameIsNotATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		r, _ := helloPair(Visible)
		a := NewConn(na, r, Config{TickTime: 4 * time.Second})
		discard(nb)
		ended := make(chan error, 1)
		go func() { // exits when the connection closes
			ended <- a.Serve(func(*Signal) error { time.Sleep(time.Minute); return nil })
		}()
		h := newHalf(t, Visible, Config{})
		require.NoError(t, h.add(&Signal{Kind: KindSend, From: pidA(1), To: pidB(1), Message: blob(30)}))
		for _, c := range h.wire() {
			_, err := nb.Write([]byte{c})
			require.NoError(t, err)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(55 * time.Second)
		require.NoError(t, a.Err())
		require.EqualValues(t, 1, a.Stats().SignalsIn)
		require.Equal(t, ReasonTickTimeout, Reason(<-ended))
		_ = nb.Close()
	})
}

func TestTicksCanBeDisabled(t *testing.T) {
	bubble(t, Config{TickTime: -1}, func(a *served, peer net.Conn) {
		n := discard(peer)
		time.Sleep(24 * time.Hour)
		require.NoError(t, a.Err())
		require.False(t, a.Receiving())
		a.Abort(nil)
		require.Zero(t, <-n)
		<-a.ended
	})
}

func TestFullQueueBlocksSendButNotPost(t *testing.T) {
	bubble(t, Config{SendLimit: 1000, TickTime: -1}, func(a *served, peer net.Conn) {
		for a.Stats().Pending < 1000 {
			require.NoError(t, a.Send(ctx, message(1, 2, blob(100))))
		}
		tctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		before := a.Stats()
		require.ErrorIs(t, a.Send(tctx, message(1, 2, blob(100))), context.DeadlineExceeded)
		require.Equal(t, before, a.Stats())
		require.NoError(t, a.Post(message(1, 2, gen.Atom("posted")))) // does not block

		sent := make(chan error, 1)
		go func() { sent <- a.Send(ctx, message(1, 2, gen.Atom("waited"))) }() // exits before the test returns
		synctest.Wait()
		require.Empty(t, sent)
		discard(peer)
		require.NoError(t, <-sent)
		synctest.Wait()
		require.Zero(t, a.Stats().Pending)
	})
}

// Send blocks once Config.SendLimit bytes are queued, and not one byte earlier.
func TestSendBlocksAtSendLimit(t *testing.T) {
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	queue := func(limit int) (size int, second error) {
		nc, _ := net.Pipe()
		c := NewConn(nc, helloOf(Visible), Config{SendLimit: limit}) // nothing is written before Serve
		defer c.Abort(nil)
		s := &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: blob(100)}
		require.NoError(t, c.Send(canceled, s))
		size = c.Stats().Pending
		return size, c.Send(canceled, s)
	}
	size, _ := queue(1)
	_, err := queue(size)
	require.ErrorIs(t, err, context.Canceled)
	_, err = queue(size + 1)
	require.NoError(t, err)
}

// slow is a value that takes a second to encode. It is encoded as a binary of 1000 bytes.
type slow struct{}

func (slow) MarshalETF() (any, error) {
	<-time.After(time.Second) // on synctest's fake clock
	return make([]byte, 1000), nil
}

// When the queue has room again, the blocked senders must not all add their messages at once and exceed the limit.
func TestUnblockedSendersRespectSendLimit(t *testing.T) {
	const senders = 10
	waits := make(chan int, senders)
	for name, send := range map[string]func(*served) error{
		"Send": func(a *served) error { return a.Send(ctx, message(1, 2, slow{})) },
		"SendEncoded": func(a *served) error {
			return a.SendEncoded(ctx, message(1, 2, slow{}), func(size int) { waits <- size })
		},
	} {
		bubble(t, Config{SendLimit: 1000, TickTime: -1}, func(a *served, peer net.Conn) {
			require.NoError(t, a.Send(ctx, message(1, 2, slow{})))
			sent := make(chan error, senders)
			for range senders {
				go func() { sent <- send(a) }() // exits before the test returns
			}
			time.Sleep(time.Minute)
			require.Empty(t, sent)
			for range 5 {
				_, err := io.ReadFull(peer, make([]byte, 1000))
				require.NoError(t, err)
				time.Sleep(time.Minute)
				require.Less(t, a.Stats().Pending, 2500, name)
			}
			discard(peer)
			for range senders {
				require.NoError(t, <-sent)
			}
		})
	}
	require.Len(t, waits, senders, "each is called once")
	require.InDelta(t, 1000, <-waits, 100)
}

func TestAbortReleasesBlockedSenders(t *testing.T) {
	bubble(t, Config{SendLimit: 10, TickTime: -1}, func(a *served, peer net.Conn) {
		require.NoError(t, a.Send(ctx, message(1, 2, blob(100))))
		sent := make(chan error, 3)
		for range 3 {
			go func() { sent <- a.Send(ctx, message(1, 2, blob(100))) }() // exits when the connection closes
		}
		synctest.Wait()
		cause := errors.New("shutting down")
		a.Abort(cause)
		for range 3 {
			err := <-sent
			require.ErrorIs(t, err, ErrClosed)
			require.ErrorIs(t, err, cause)
		}
		require.ErrorIs(t, <-a.ended, cause)
		require.ErrorIs(t, a.Post(message(1, 2, blob(1))), ErrClosed)
	})
}

func TestPostClosesConnectionAboveLimit(t *testing.T) {
	const size = 158 // the encoded size of the first message
	for limit, want := range map[int]error{size: nil, size - 1: ErrOverload} {
		bubble(t, Config{postLimit: limit, TickTime: -1}, func(a *served, _ net.Conn) {
			require.NoError(t, a.Post(message(1, 2, blob(100))))
			require.Equal(t, size, a.Stats().Pending)
			err := a.Post(message(1, 2, blob(100)))
			require.ErrorIs(t, err, want)
			if want != nil {
				require.ErrorIs(t, err, ErrClosed)
				require.ErrorIs(t, <-a.ended, want)
			}
		})
	}
}

// The queue may grow larger for a peer that reads slowly than for one that has stopped reading.
func TestSlowPeerGetsLargerQueueThanStalledPeer(t *testing.T) {
	bubble(t, Config{SendLimit: 100, postLimit: 1000, Budget: &Budget{Limit: 1 << 30}, TickTime: 8 * time.Minute},
		func(a *served, peer net.Conn) {
			time.Sleep(time.Minute) // idle time must not count as a stall
			require.NoError(t, a.Send(ctx, message(1, 2, blob(10*maxWrite))))
			buffer := make([]byte, 2*maxWrite)
			for range 4 {
				require.NoError(t, a.Post(message(3, 2, blob(10))))
				time.Sleep(stallTime / 2)
				_, err := io.ReadFull(peer, buffer)
				require.NoError(t, err)
			}
			time.Sleep(2 * time.Minute) // wait for the next periodic check of the queue
			require.ErrorIs(t, <-a.ended, ErrOverload)
		})
}

func TestCloseFlushesQueue(t *testing.T) {
	na, nb := conntest.TCP(t)
	ra, rb := helloPair(Visible)
	a := serve(na, ra, Config{SendLimit: 64 << 20, closeTime: waitTimeout})
	require.Eventually(t, func() bool { a.mu.Lock(); defer a.mu.Unlock(); return a.served }, waitTimeout, time.Millisecond)
	for range 100 {
		require.NoError(t, a.Send(ctx, message(1, 2, blob(100_000))))
	}
	go a.Close(nil) // Close may be called repeatedly and concurrently
	a.Close(errors.New("second"))
	b := serve(nb, rb, Config{})
	require.ErrorIs(t, <-b.ended, io.EOF)
	require.Len(t, b.got, 100)
	<-a.done
	<-a.ended
}

// The peer can read everything that was written before Close, even if the peer itself is still sending.
func TestPeerCanReadAfterClose(t *testing.T) {
	na, nb := conntest.TCP(t)
	r, _ := helloPair(Visible)
	a := serve(na, r, Config{closeTime: waitTimeout})
	require.NoError(t, a.Send(ctx, message(1, 2, blob(200_000))))
	a.Close(nil)
	require.Eventually(t, func() bool { return a.Stats().Pending == 0 }, waitTimeout, time.Millisecond)
	for range 2 {
		_, err := nb.Write(make([]byte, lenBytes))
		require.NoError(t, err)
	}
	written, err := io.ReadAll(nb)
	require.NoError(t, err)
	require.EqualValues(t, a.Stats().BytesOut, len(written))
	require.NoError(t, nb.Close())
	<-a.ended
}

func TestCloseTimesOutIfPeerDoesNotRead(t *testing.T) {
	bubble(t, Config{TickTime: -1, closeTime: 3 * time.Second}, func(a *served, _ net.Conn) {
		require.NoError(t, a.Send(ctx, message(1, 2, blob(100)))) // the peer doesn't read it
		synctest.Wait()
		start := time.Now()
		a.Close(&ConnError{Reason: "shutdown", Err: errors.New("node stops")})
		require.ErrorIs(t, a.Send(ctx, message(1, 2, blob(100))), ErrClosed)
		require.Equal(t, gen.Atom("shutdown"), Reason(<-a.ended))
		require.Equal(t, 3*time.Second, time.Since(start))
		<-a.done
	})
}

// Serve writes the queued signals even if Close was called first. If Serve is never called, the socket is still closed.
func TestCloseMayBeCalledBeforeServe(t *testing.T) {
	for _, isServed := range []bool{true, false} {
		bubble(t, Config{}, func(a *served, peer net.Conn) {
			c := NewConn(peer, helloOf(Visible), Config{closeTime: time.Second})
			sig := &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: gen.Atom("last words")}
			require.NoError(t, c.Send(ctx, sig))
			c.Close(nil)
			if isServed {
				require.ErrorIs(t, c.Serve(nil), ErrDisconnect)
				require.Equal(t, gen.Atom("last words"), (<-a.got).Message)
			}
			<-c.done
			require.ErrorIs(t, <-a.ended, io.EOF)
			if !isServed {
				require.ErrorIs(t, c.Serve(nil), ErrDisconnect)
			}
			require.NotErrorIs(t, c.Serve(nil), ErrDisconnect, "it may be called once")
		})
	}
}

// Signals that have not been handled when Close is called are discarded, and the connection still ends on both sides.
func TestCloseDiscardsIncomingSignals(t *testing.T) {
	na, nb := conntest.TCP(t)
	r, rb := helloPair(Visible)
	c := NewConn(na, r, Config{})
	b := serve(nb, rb, Config{})
	for range 10 {
		require.NoError(t, b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: blob(10)}))
	}
	n := 0
	err := c.Serve(func(*Signal) error { n++; c.Close(nil); return nil })
	require.ErrorIs(t, err, ErrDisconnect)
	require.Equal(t, 1, n)
	<-b.ended
}

func TestHandlerErrorClosesConnection(t *testing.T) {
	na, nb := conntest.TCP(t)
	r, rb := helloPair(Visible)
	c := NewConn(na, r, Config{})
	b := serve(nb, rb, Config{})
	require.NoError(t, b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: blob(10)}))
	bad := errors.New("bad signal")
	err := c.Serve(func(*Signal) error { return bad })
	require.ErrorIs(t, err, bad)
	require.Equal(t, ReasonDisconnect, Reason(err))
	require.Equal(t, "connection to b@h: bad signal", err.Error())
	<-b.ended
}

func TestHandlerPanicClosesConnection(t *testing.T) {
	na, nb := conntest.TCP(t)
	r, rb := helloPair(Visible)
	c := NewConn(na, r, Config{})
	b := serve(nb, rb, Config{})
	require.NoError(t, b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: blob(10)}))
	require.Panics(t, func() { _ = c.Serve(func(*Signal) error { panic("x") }) })
	<-b.ended
	<-c.done
}

// Signals that the peer sent before it disconnected are handled, even if writes are already failing.
func TestSignalsAreHandledAfterWriteFails(t *testing.T) {
	bubble(t, Config{TickTime: -1}, func(a *served, peer net.Conn) {
		c := NewConn(&readOnly{Conn: peer}, helloOf(Visible), Config{TickTime: -1})
		ended := make(chan error, 1)
		got := make(chan any, 1)
		go func() { // exits when the connection closes
			ended <- c.Serve(func(s *Signal) error { got <- s.Message; return nil })
		}()
		require.NoError(t, c.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: blob(1)}))
		synctest.Wait()
		require.ErrorIs(t, c.Err(), errReadOnly)
		require.NoError(t, a.Send(ctx, message(1, 2, gen.Atom("last words"))))
		require.Equal(t, gen.Atom("last words"), <-got)
		a.Abort(nil)
		require.ErrorIs(t, <-ended, errReadOnly)
		<-a.ended
	})
}

func helloOf(f Flags) Result { _, b := helloPair(f); return b }

var errReadOnly = errors.New("broken pipe")

// readOnly is a connection whose writes fail.
type readOnly struct{ net.Conn }

func (*readOnly) Write([]byte) (int, error) { return 0, errReadOnly }

func TestMalformedInputClosesConnection(t *testing.T) {
	for name, b := range map[string]string{
		"http":               "GET / HTTP/1.1\r\n\r\n",
		"too large":          "\xff\xff\xff\xff",
		"incompatible frame": "\x00\x00\x00\x04p\x83a\x01",
		"op 5":               "\x00\x00\x00\x07\x83D\x00h\x01a\x05",
		"one byte":           "\x00\x00\x00\x01\x83",
	} {
		bubble(t, Config{MaxFrame: 1 << 20}, func(a *served, peer net.Conn) {
			go func() { _, _ = io.WriteString(peer, b) }() // exits when the connection closes
			err := <-a.ended
			require.ErrorIs(t, err, errFrame, name)
			require.Equal(t, ReasonConnectionClosed, Reason(err))
		})
	}
}

func TestEOFWithinFrameIsReported(t *testing.T) {
	bubble(t, Config{}, func(a *served, peer net.Conn) {
		_, err := peer.Write([]byte{0, 0, 0, 9, 1})
		require.NoError(t, err)
		_ = peer.Close()
		require.ErrorContains(t, <-a.ended, "in the middle of a frame")
	})
}

// The buffer grows as a frame's data arrives, not when its length prefix is read.
func TestFrameBufferGrowsOnlyAsDataArrives(t *testing.T) {
	f := newFrameBuffer(64, 128<<20)
	f.got(copy(f.space(), []byte{7, 255, 255, 255}))
	total := 4
	for range 1000 {
		_, ok, err := f.next()
		require.NoError(t, err)
		require.False(t, ok)
		n := min(100, len(f.space()))
		f.got(n)
		total += n
		require.LessOrEqual(t, len(f.buf), max(64, 2*total))
	}
}

// A receive buffer larger than 1 MiB is released once its frame has been handled.
func TestFrameBufferShrinks(t *testing.T) {
	for size, room := range map[int]int{1<<20 - lenBytes: 1 << 20, 1 << 20: 64} {
		f := newFrameBuffer(64, 128<<20)
		for data := append(binary.BigEndian.AppendUint32(nil, uint32(size)), make([]byte, size)...); len(data) > 0; {
			n := copy(f.space(), data)
			f.got(n)
			data = data[n:]
		}
		frame, whole, err := f.next()
		require.NoError(t, err)
		require.True(t, whole)
		require.Len(t, frame, size)
		require.Len(t, f.space(), room)
	}
}

func TestFrameBufferReassemblesPartialReads(t *testing.T) {
	var wire []byte
	for i := range 300 {
		wire = append(wire, 0, 0, byte(i>>8), byte(i))
		wire = append(wire, blob(i)...)
	}
	for _, step := range []int{1, 3, 7, 64, 1000} {
		f := newFrameBuffer(64, 1<<20)
		next := 0
		for b := wire; len(b) > 0; {
			n := copy(f.space(), b[:min(step, len(b))])
			f.got(n)
			b = b[n:]
			for {
				frame, ok, err := f.next()
				require.NoError(t, err)
				if !ok {
					break
				}
				require.Equal(t, blob(next), append([]byte{}, frame...))
				next++
			}
		}
		require.Equal(t, 300, next)
		require.False(t, f.partial())
	}
}
