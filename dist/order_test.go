package dist

import (
	"context"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// replyTo returns a reply from a process on a@h to the alias of a caller on b@h.
func replyTo(from, caller uint64, m any) *Signal {
	s := message(from, caller, m)
	s.Reply = true
	s.Outcome = true
	s.Target = ToAlias
	s.ToAlias = refB(caller)
	return s
}

// randomSignal returns a signal between two processes, of a random kind and with a random form of address. Most are replies.
func randomSignal(rnd *rand.Rand, from, to uint64, m any) *Signal {
	s := message(from, to, m)
	switch rnd.IntN(20) {
	case 0:
	case 1:
		s.To, s.Target, s.ToName = gen.PID{}, ToName, gen.Atom('a'+rune(to))
	case 2:
		s.To, s.Target, s.ToAlias = gen.PID{}, ToAlias, refB(rnd.Uint64N(1000))
	case 3:
		s.Kind = KindExit
	case 4:
		s.Kind = KindExit2
	case 5:
		s.Kind, s.Ref = KindDown, refB(1)
	case 6:
		s.Kind, s.Ref, s.FromName = KindDown, refB(1), "server"
	case 7, 8, 9:
		s.Reply = true
	default:
		s = replyTo(from, to, m)
		s.ToAlias = refB(rnd.Uint64N(1000))
	}
	return s
}

// Of two signals from one process, the later one only arrives first if they are replies to different callers. The result of
// a function, which is a reply or an exit reason, also arrives after what the function has sent as any other process.
func TestSignalsBetweenTwoProcessesStayInOrder(t *testing.T) {
	type sent struct {
		from, to  uint64
		isReply   bool
		isResult  bool // a reply or an exit
		isOutcome bool
	}
	overtaken := 0
	for seed := range uint64(30) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		h := newHalf(t, Visible, Config{fragmentSize: 20_000})
		var all []sent
		var wire []byte
		for i := range int64(60) {
			size := 0
			if rnd.IntN(8) == 0 {
				size = rnd.IntN(2 * maxWrite) // some take several writes
			}
			from, to := 1+rnd.Uint64N(2), 1+rnd.Uint64N(3)
			s := randomSignal(rnd, from, to, etf.Tuple{i, make([]byte, size)})
			isExit := s.Kind == KindExit || s.Kind == KindDown
			isResult := s.Reply || isExit
			s.Outcome = isResult && rnd.IntN(4) > 0
			all = append(all, sent{from: from, to: to, isReply: s.Reply, isResult: isResult, isOutcome: s.Outcome})
			require.NoError(t, h.add(s))
			if rnd.IntN(5) == 0 {
				wire = h.oneWrite(wire)
			}
		}
		got, err := h.receive(append(wire, h.wire()...))
		require.NoError(t, err)
		require.Equal(t, len(all), len(got), "seed %d", seed)

		arrived := make([]bool, len(all))
		for _, s := range got {
			i := s.Message.(etf.Tuple)[0].(int64)
			arrived[i] = true
			for j, earlier := range all[:i] {
				if arrived[j] {
					continue
				}
				require.False(t, all[i].isOutcome && !earlier.isResult, "seed %d: the result %d overtook %d", seed, i, j)
				if earlier.from != all[i].from {
					continue
				}
				overtaken++
				require.NotEqual(t, earlier.to, all[i].to, "seed %d: %d overtook %d", seed, i, j)
				require.True(t, earlier.isReply && all[i].isReply, "seed %d: %d overtook %d", seed, i, j)
			}
		}
	}
	require.NotZero(t, overtaken)
}

// behindLargeReply runs f with a connection whose peer doesn't read a large reply from process 1 to process 2. The context
// expires if f blocks.
func behindLargeReply(t *testing.T, f func(context.Context, *served, net.Conn)) {
	bubble(t, Config{SendLimit: 1000, fragmentSize: 500, TickTime: -1}, func(a *served, peer net.Conn) {
		require.NoError(t, a.Send(ctx, replyTo(1, 2, blob(2*maxWrite))))
		synctest.Wait()
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		f(limited, a, peer)
	})
}

func TestLargeReplyBlocksOnlySignalsThatCannotOvertakeIt(t *testing.T) {
	blocks := context.DeadlineExceeded
	for _, tc := range []struct {
		name   string
		signal *Signal
		want   error
	}{
		{name: "another sender", signal: message(3, 2, 0)},
		{name: "a reply to another caller", signal: replyTo(1, 3, 0)},
		{name: "a reply from another sender", signal: replyTo(3, 2, 0)},
		{name: "a reply to the same caller", signal: replyTo(1, 2, 0), want: blocks},
		{name: "a message from the same sender", signal: message(1, 3, 0), want: blocks},
		{name: "another large message", signal: message(3, 4, blob(600)), want: blocks},
	} {
		behindLargeReply(t, func(ctx context.Context, a *served, _ net.Conn) {
			require.ErrorIs(t, a.Send(ctx, tc.signal), tc.want, tc.name)
			require.ErrorIs(t, a.SendEncoded(ctx, tc.signal, func(int) {}), tc.want, tc.name)
		})
	}
}

// An actor that is blocked in a reply to a frozen node can't answer other nodes.
func TestLargeMessageBlocksResultsOnlyOnceTheyFillTheirRoom(t *testing.T) {
	bubble(t, Config{SendLimit: 1000, fragmentSize: 500, TickTime: -1}, func(a *served, peer net.Conn) {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		require.NoError(t, a.Send(limited, message(1, 2, blob(2*maxWrite))))
		synctest.Wait()
		require.NoError(t, a.Send(limited, message(3, 2, 0)))
		pong := replyTo(6, 5, 0)
		pong.Outcome = false
		require.NoError(t, a.Send(limited, pong))
		require.NoError(t, a.Send(limited, &Signal{Kind: KindExit, From: pidA(7), To: pong.To, Message: 0}))
		require.NoError(t, a.Send(limited, replyTo(4, 5, 0)))
		var err error
		for i := 0; err == nil && i < 100; i++ {
			err = a.Send(limited, replyTo(4, 5, 0))
		}
		require.ErrorIs(t, err, context.DeadlineExceeded)
		discard(peer)
		require.NoError(t, a.Send(ctx, replyTo(4, 5, 0)))
	})
}

func TestResultDoesNotWaitForBatchOfStream(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	batch := replyTo(1, 2, blob(2*maxWrite))
	batch.Outcome = false
	require.NoError(t, h.add(batch))
	require.True(t, h.out.isClear(replyTo(3, 2, 0).route()))
}

func TestResultDoesNotWaitForLaterMessages(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	require.NoError(t, h.add(message(1, 2, blob(maxWrite))))
	require.NoError(t, h.add(replyTo(3, 2, 0)))
	require.NoError(t, h.add(message(4, 2, blob(4*maxWrite))))
	got, err := h.receive(h.wire())
	require.NoError(t, err)
	require.Equal(t, pidA(1), got[0].From)
	require.Equal(t, ToAlias, got[1].Target)
	require.Empty(t, h.out.barriers)
	require.Empty(t, h.out.laneOf)
}

func TestOvertakingSignalsRespectSendLimit(t *testing.T) {
	behindLargeReply(t, func(ctx context.Context, a *served, _ net.Conn) {
		before := a.Stats().Pending
		for range 100 {
			_ = a.Send(ctx, message(3, 4, 0))
		}
		require.InDelta(t, 1000, a.Stats().Pending-before, 100)
	})
}

func TestAwaitRoomWaitsForLargeMessages(t *testing.T) {
	behindLargeReply(t, func(limited context.Context, a *served, peer net.Conn) {
		require.ErrorIs(t, a.AwaitRoom(limited), context.DeadlineExceeded)
		discard(peer)
		require.NoError(t, a.AwaitRoom(ctx))
	})
}

// observed is a large value that sends to its channel when it is encoded.
type observed struct{ encoded chan struct{} }

func (o observed) MarshalETF() (any, error) {
	o.encoded <- struct{}{}
	return blob(600), nil
}

func TestFewBlockedSendersHoldACopy(t *testing.T) {
	behindLargeReply(t, func(ctx context.Context, a *served, peer net.Conn) {
		const senders = 10 * maxBlocked
		value := observed{make(chan struct{}, senders)}
		sent := make(chan error)
		for i := range uint64(senders) {
			go func() { sent <- a.Send(ctx, message(10+i, 2, value)) }() // exits before the test returns
			synctest.Wait()
		}
		require.Len(t, value.encoded, maxBlocked)
		discard(peer)
		for range senders {
			require.NoError(t, <-sent)
		}
	})
}

// gated is a value whose encoding doesn't finish until the channel open is closed.
type gated struct {
	began chan struct{}
	open  chan struct{}
}

func (g gated) MarshalETF() (any, error) {
	g.began <- struct{}{}
	<-g.open
	return 0, nil
}

func TestFewSendersEncodeAtOnceWhileQueueIsFull(t *testing.T) {
	behindLargeReply(t, func(ctx context.Context, a *served, _ net.Conn) {
		const senders = 3 * maxBlocked
		value := gated{began: make(chan struct{}, senders), open: make(chan struct{})}
		sent := make(chan error, senders)
		for i := range uint64(senders) {
			go func() { sent <- a.Send(ctx, message(10+i, 2, value)) }() // exits before the test returns
		}
		synctest.Wait()
		encoding := len(value.began)
		close(value.open)
		for range senders {
			require.NoError(t, <-sent, "small signals don't wait for the peer")
		}
		require.Equal(t, maxBlocked, encoding)
	})
}

func TestSmallMessagesDoNotStarveALargeOne(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	require.NoError(t, h.add(message(1, 2, blob(2*maxWrite))))
	for range 3 {
		for h.out.pendingFrames() < 2*maxWrite {
			require.NoError(t, h.add(message(3, 4, blob(50_000))))
		}
		h.oneWrite(nil)
	}
	require.Zero(t, h.out.pending())
}
