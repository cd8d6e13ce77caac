package dist

import (
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist/internal/conntest"
	"gonode/etf"
)

const waitTimeout = 30 * time.Second // timeout for events that take milliseconds on an idle machine

// serveReplies serves nc with a handler that replies to each signal with answer. All replies come from the same pid.
func serveReplies(t *testing.T, nc net.Conn, r Result, cfg Config, answer any) *Conn {
	c := NewConn(nc, r, cfg)
	ended := make(chan struct{})
	go func() { // exits during cleanup
		defer close(ended)
		_ = c.Serve(func(s *Signal) error { return c.Send(ctx, message(1, 2, answer)) })
	}()
	t.Cleanup(func() {
		c.Abort(nil)
		<-ended
	})
	return c
}

// Replies aren't lost or reordered if the socket doesn't accept them all at once. The peer starts reading only
// after it has sent all its messages.
func TestNoReplyIsLostWhenSocketBufferIsFull(t *testing.T) {
	for size, requests := range map[int]int{10: 300, 30_000: 300, 200_000: 300, 300_000: 10} {
		na, nb := conntest.TCP(t)
		ra, rb := helloPair(Visible)
		a := serveReplies(t, na, ra, Config{SendLimit: 1 << 30}, blob(size))
		require.Equal(t, runtime.GOOS == "linux", a.socket != nil, "non-blocking writes")

		h := newHalf(t, Visible, Config{})
		for i := range requests {
			require.NoError(t, h.add(message(1, uint64(i), int64(i))))
		}
		_, err := nb.Write(h.wire())
		require.NoError(t, err)
		require.Eventually(t, func() bool { return a.Stats().SignalsOut == uint64(requests) }, waitTimeout, time.Millisecond)

		b := serve(nb, rb, Config{})
		for range requests {
			require.Equal(t, blob(size), (<-b.got).Message)
		}
		b.Abort(nil)
		<-b.ended
	}
}

// No message is lost or reordered while several senders and the receive loop are writing.
func TestConcurrentSendsAndRepliesArriveInOrder(t *testing.T) {
	na, nb := conntest.TCP(t)
	ra, rb := helloPair(Visible)
	a := serveReplies(t, na, ra, Config{}, int64(-1))
	b := serve(nb, rb, Config{})
	const each = 2000
	for n := range uint64(3) {
		go func() { // exits after the last send
			for i := range int64(each) {
				_ = a.Send(ctx, message(n+10, 2, i))
			}
		}()
	}
	go func() { // exits after the last send
		for i := range int64(each) {
			_ = b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: i})
		}
	}()
	next := make(map[uint64]int64)
	for range 4 * each {
		s := <-b.got
		if s.From.ID >= 10 {
			require.Equal(t, next[s.From.ID], s.Message)
		}
		next[s.From.ID]++
	}
	require.Equal(t, map[uint64]int64{1: each, 10: each, 11: each, 12: each}, next)
	b.Abort(nil)
	<-b.ended
}

func TestConnCanBeClosedWhileWritingReplies(t *testing.T) {
	for i := range 50 {
		na, nb := conntest.TCP(t)
		ra, rb := helloPair(Visible)
		a := serveReplies(t, na, ra, Config{}, int64(1))
		b := serve(nb, rb, Config{})
		go func() { // exits when the connection closes
			for b.Send(ctx, &Signal{Kind: KindSend, From: pidB(1), To: pidA(1), Message: int64(0)}) == nil {
			}
		}()
		go func() { // exits when the connection closes
			for range b.got {
			}
		}()
		time.AfterFunc(time.Duration(i)*100*time.Microsecond, func() { a.Close(nil) })
		require.Error(t, <-b.ended)
		<-a.done
		close(b.got)
	}
}

// reentrantTerm is a term whose MarshalETF method uses the connection on which the term is being sent.
type reentrantTerm struct{ c *Conn }

func (m reentrantTerm) MarshalETF() (any, error) {
	m.c.Stats()
	return gen.Atom("called"), m.c.Send(ctx, message(3, 4, gen.Atom("from within")))
}

// TestEncodingHoldsNoLock checks that a term's MarshalETF method may use the connection.
func TestEncodingHoldsNoLock(t *testing.T) {
	a, b := connect(t, Visible, Config{})
	require.NoError(t, a.Send(ctx, message(1, 2, reentrantTerm{a.Conn})))
	require.Equal(t, gen.Atom("from within"), (<-b.got).Message)
	require.Equal(t, gen.Atom("called"), (<-b.got).Message)
}

// A fun that was received in fragments doesn't change when later messages arrive, and can be sent back.
func TestReceivedFunDoesNotAliasBuffer(t *testing.T) {
	h := newHalf(t, Visible, Config{fragmentSize: 1000})
	fun := etf.Fun{Module: "m", Arity: 1, PID: pidB(1)}
	for i := range 200 {
		fun.Free = append(fun.Free, gen.Atom("atom"+strings.Repeat("x", i)))
	}
	got := h.pass(message(1, 2, etf.Tuple{blob(300_000), fun})).Message.(etf.Tuple)[1]
	before := etf.Format(got)
	for range 10 {
		h.pass(message(1, 2, blob(400_000)))
	}
	require.Equal(t, before, etf.Format(got))
	require.Equal(t, before, etf.Format(h.pass(message(1, 2, got)).Message))
}

// TestBuffersShrink checks that a connection doesn't keep large buffers after a burst of messages.
func TestBuffersShrink(t *testing.T) {
	for later := range 2 { // the number of messages to send after the burst
		h := newHalf(t, Visible, Config{})
		for range 10_000 {
			require.NoError(t, h.add(message(1, 2, blob(100))))
		}
		_, err := h.receive(h.wire())
		require.NoError(t, err)
		for range later {
			h.pass(message(1, 2, int64(1)))
		}
		h.out.shrink() // normally called on every tick
		require.LessOrEqual(t, cap(h.out.frames)+cap(h.out.spare), 2*maxKeptBuffer)
	}
}

func TestDeferredSignalLeavesWithTheNextOneOrAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		ra, rb := helloPair(Visible)
		a, b := serve(na, ra, Config{}), serve(nb, rb, Config{})
		post := func(n int64, deferred bool) {
			s := message(1, 2, n)
			s.Deferred = deferred
			require.NoError(t, a.Post(s))
		}
		begin := time.Now()
		requireNext := func(n int64, after time.Duration) {
			require.Equal(t, n, (<-b.got).Message)
			require.Equal(t, after, time.Since(begin))
		}

		post(1, true)
		synctest.Wait()
		require.Zero(t, a.Stats().BytesOut)
		post(2, false)
		requireNext(1, 0)
		requireNext(2, 0)

		for i := range 2 {
			synctest.Wait()
			post(3, true)
			requireNext(3, time.Duration(i+1)*maxDeferral)
		}

		post(4, true)
		a.Close(nil)
		requireNext(4, 2*maxDeferral)
		<-a.ended
		<-b.ended
	})
}
