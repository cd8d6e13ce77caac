package node_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// price is a stream item whose encoding contains atoms.
type price struct {
	SKU   string
	Cents int
}

// prices provides functions that return iterators. When an endless iterator is canceled, it sends the cause to ended.
type prices struct{ ended chan error }

func (p prices) export(n int) iter.Seq2[price, error] {
	return func(yield func(price, error) bool) {
		for i := range n {
			if !yield(price{fmt.Sprint("tea", i), i}, nil) {
				return
			}
		}
	}
}

// forever yields items until its context is canceled.
func (p prices) forever(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; yield(i); i++ {
		}
		<-ctx.Done()
		p.ended <- context.Cause(ctx)
	}
}

// wait yields an item, and then blocks until its context is canceled.
func (p prices) wait(ctx context.Context) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		yield(1, nil)
		<-ctx.Done()
		yield(0, ctx.Err())
		p.ended <- ctx.Err()
	}
}

// lines yields the lines of text, reusing one buffer for all of them.
func (p prices) lines(text string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for s := bufio.NewScanner(strings.NewReader(text)); s.Scan(); {
			if !yield(s.Bytes()) {
				return
			}
		}
	}
}

func (p prices) methods() node.Methods {
	return node.Methods{
		"export(n)":   p.export,
		"forever":     p.forever,
		"wait":        p.wait,
		"lines(text)": p.lines,
		"open(shop)": func(shop string) (iter.Seq[int], error) {
			return nil, errors.New("no such shop")
		},
		"none": func() iter.Seq[int] { return nil },
		"fail(n)": func(n int) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				for i := range n {
					yield(i, nil)
				}
				yield(0, &etf.Error{Reason: gen.Atom("sold_out")})
			}
		},
		"crash": func() iter.Seq[int] {
			return func(yield func(int) bool) { yield(1); panic("on fire") }
		},
		"odd": func() iter.Seq[any] {
			return func(yield func(any) bool) { yield(1); yield(make(chan int)) }
		},
		"short": func() string { return "quick" },
	}
}

func servePrices(t *testing.T, opts ...node.ServeOption) (*node.Node, *nodetest.Peer, prices) {
	t.Helper()
	n, elixir := nodetest.Pair(t)
	p := prices{make(chan error, 100)}
	require.NoError(t, node.ServeMethods(n, "prices", p.methods(), opts...))
	return n, elixir, p
}

func TestStreamDeliversItemsAndErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, _ := servePrices(t)
		elixir.Stream("prices", `{:export, 2}`).Returns(`[%{sku: "tea0", cents: 0}, %{sku: "tea1", cents: 1}]`)
		elixir.Stream("prices", `{:export, 0}`).Returns(`[]`)
		elixir.Stream("prices", `:none`).Returns(`[]`)
		elixir.Stream("prices", `:forever`, 3).Returns(`[0, 1, 2]`)
		elixir.Stream("prices", `{:lines, "one\ntwo\nthree"}`).Returns(`["one", "two", "three"]`)
		elixir.Stream("prices", `{:open, "paris"}`).Returns(`{:error, "no such shop"}`)
		elixir.Stream("prices", `{:fail, 3}`).Returns(`{:error, :sold_out}`)
		elixir.Stream("prices", `:odd`).Returns(`{:error, _}`)
		elixir.Stream("prices", `:crash`).Exits(`{{:panic, "on fire"}, _}`)
		elixir.Stream("prices", `{:export, "all"}`).Returns(`{:error, {:badarg, _}}`)

		var all []price
		elixir.Stream("prices", `{:export, 50000}`).Store(&all)
		require.Len(t, all, 50_000)
		require.Equal(t, price{"tea49999", 49_999}, all[49_999])
		require.Eventually(t, func() bool { return n.Stats().Services["prices"].Running == 0 }, time.Minute, time.Millisecond)
	})
}

// The reader may be local or remote, and need not be the process that opened the stream.
func TestAnyProcessCanReadAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, _ := servePrices(t)
		here, err := n.Mailbox("reader")
		require.NoError(t, err)
		there, err := elixir.Node.Mailbox("reader")
		require.NoError(t, err)
		service := gen.ProcessID{Name: "prices", Node: gen.Atom(n.Name())}
		for _, opener := range []*node.Mailbox{here, there} {
			for name, reader := range map[string]*node.Mailbox{n.Name(): here, elixir.Name(): there} {
				var opened gen.PID
				require.NoError(t, opener.Call(t.Context(), service, etf.Tuple{gen.Atom("export"), 3}, etf.OK(&opened)))
				require.NoError(t, opener.Send(t.Context(), gen.ProcessID{Name: "reader", Node: gen.Atom(name)}, opened))
				message, err := reader.Receive(t.Context())
				require.NoError(t, err)
				pid := message.Body // the pid as the reader's node sees it
				var all []price
				for {
					var next any
					require.NoError(t, reader.Call(t.Context(), pid, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, &next))
					if next == gen.Atom("eof") {
						break
					}
					var items []price
					require.NoError(t, etf.Convert(next, etf.OK(&items)))
					all = append(all, items...)
				}
				require.Equal(t, []price{{"tea0", 0}, {"tea1", 1}, {"tea2", 2}}, all)
			}
		}
	})
}

// Closing a stream, in whatever way, doesn't count as a failed call.
func TestClosingStreamCancelsItsFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, p := servePrices(t)
		box, err := elixir.Node.Mailbox("")
		require.NoError(t, err)
		service := gen.ProcessID{Name: "prices", Node: gen.Atom(n.Name())}
		for name, end := range map[string]func(pid gen.PID){
			"closed":       func(pid gen.PID) { box.Exit(pid, gen.Atom("shutdown")) },
			"killed":       func(pid gen.PID) { box.Exit(pid, gen.Atom("kill")) },
			"disconnected": func(gen.PID) { elixir.Disconnect() },
		} {
			for _, function := range []gen.Atom{"forever", "wait"} {
				var pid gen.PID
				require.NoError(t, box.Call(t.Context(), service, function, etf.OK(&pid)), name)
				var items []int
				require.NoError(t, box.Call(t.Context(), pid, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, etf.OK(&items)), name)
				require.NotEmpty(t, items)
				end(pid)
				require.ErrorIs(t, <-p.ended, context.Canceled, name)
				if name == "disconnected" {
					elixir.Reconnect()
				}
			}
		}
		require.Eventually(t, func() bool {
			all := n.Stats().Services
			return all["prices:forever"].Results["ok"]+all["prices:wait"].Results["ok"] == 6 && all["prices"].Running == 0
		}, time.Minute, time.Millisecond, "%+v", n.Stats().Services)
	})
}

// There must be no reply even if the request arrives before the stream's process has exited.
func TestRequestAfterEOFGetsNoReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, elixir, _ := servePrices(t)
		for range 1000 {
			var pid gen.PID
			elixir.Call("prices", `:none`).Store(etf.OK(&pid))
			elixir.Call(pid, `{:next, :infinity}`).Returns(`:eof`)
			elixir.Call(pid, `{:next, :infinity}`).Exits(`_`)
		}
	})
}

func TestTimedOutReadLosesNoItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		items := make(chan int)
		require.NoError(t, node.ServeMethods(n, "prices", node.Methods{"watch": func(context.Context) iter.Seq[int] {
			return func(yield func(int) bool) {
				for i := range items {
					yield(i)
				}
			}
		}}))
		var pid gen.PID
		elixir.Call("prices", `:watch`).Store(etf.OK(&pid))
		elixir.Call(pid, `{:next, :infinity}`, time.Millisecond).Exits(`:timeout`)
		elixir.Call(pid, `:other`).Returns(`{:error, {:badarg, _}}`) // this round trip ensures that the node has seen the timeout
		items <- 1
		elixir.Call(pid, `:next`).Returns(`{:error, {:badarg, "a stream only answers {next, Max}"}}`)
		elixir.Call(pid, `{:next, :infinity}`).Returns(`{:ok, [1]}`)
		close(items)
		elixir.Call(pid, `{:next, :infinity}`).Returns(`:eof`)
	})
}

// The iterators must also block instead of running far ahead of their readers.
func TestOpenStreamsHoldNoSharedWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, p := servePrices(t, node.Workers(2))
		for range 20 {
			elixir.Call("prices", `:forever`).Returns(`{:ok, _}`)
		}
		elixir.Call("prices", `:short`).Returns(`{:ok, "quick"}`)
		// Poll, because the short call may still count as running for a moment after its reply has arrived.
		require.Eventually(t, func() bool { return n.Stats().Services["prices"].Running == 20 }, time.Minute, time.Millisecond)
		require.Empty(t, p.ended)
	})
}

func TestSingleWorkerServiceCannotReturnStreams(t *testing.T) {
	n, p := nodetest.Start(t), prices{}
	require.ErrorContains(t, node.ServeMethods(n, "state", p.methods(), node.Workers(1)), "return a slice")
}

func TestMaxStreamsLimitsOpenStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t, func(c *node.Config) { c.MaxStreams = 2 })
		p := prices{make(chan error, 100)}
		require.NoError(t, node.ServeMethods(n, "prices", p.methods()))
		var first gen.PID
		elixir.Call("prices", `:forever`).Store(etf.OK(&first))
		elixir.Call("prices", `{:export, 1}`).Returns(`{:ok, _}`)
		elixir.Call("prices", `{:export, 1}`).Returns(`{:error, :overloaded}`)
		elixir.Call("prices", `:short`).Returns(`{:ok, "quick"}`)
		elixir.Node.Exit(gen.PID{}, first, gen.Atom("shutdown"))
		<-p.ended
		require.Eventually(t, func() bool { return n.Stats().Services["prices"].Running == 1 }, time.Minute, time.Millisecond)
		elixir.Call("prices", `{:export, 1}`).Returns(`{:ok, _}`)
	})
}

// The reader of the endless stream receives an error that explains why it stopped.
func TestDrainFinishesShortStreamsAndInterruptsEndlessOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "clock", node.Methods{"ticks(n)": func(ctx context.Context, n int) iter.Seq[int] {
			return func(yield func(int) bool) {
				for i := 0; i < n && ctx.Err() == nil && yield(i); i++ {
					time.Sleep(time.Second)
				}
			}
		}}))
		results := make(chan *nodetest.Result, 2)
		go func() { results <- elixir.Stream("clock", `{:ticks, 3}`) }()
		go func() { results <- elixir.Stream("clock", `{:ticks, 1000000}`) }()
		synctest.Wait()
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		require.NoError(t, n.Drain(ctx))
		require.Less(t, time.Since(begin), 7*time.Second)
		(<-results).Returns(`[0, 1, 2]`)
		(<-results).Returns(`{:error, "the node is leaving the cluster"}`)
	})
}

func TestCastToStreamingFunctionIsRejected(t *testing.T) {
	synctest.Test(t, testStreamCast)
}

func testStreamCast(t *testing.T) {
	var log strings.Builder
	n, elixir := nodetest.Pair(t, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	p := prices{make(chan error, 100)}
	require.NoError(t, node.ServeMethods(n, "prices", p.methods()))
	elixir.Cast("prices", `:forever`)
	elixir.Call("prices", `:short`).Returns(`{:ok, "quick"}`)
	synctest.Wait()
	require.Contains(t, log.String(), "forever returns a stream, so it can't be called with a cast")
	require.Empty(t, p.ended)
}

// A reader that has no request pending learns of the shutdown from its monitor.
func TestBusyReaderDoesNotDelayDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, _ := servePrices(t)
		var waiting, busy gen.PID
		elixir.Call("prices", `:wait`).Store(etf.OK(&waiting))
		elixir.Call(waiting, `{:next, :infinity}`).Returns(`{:ok, [1]}`)
		next := elixir.Async(waiting, `{:next, 10}`, time.Minute)
		elixir.Call("prices", `:forever`).Store(etf.OK(&busy))
		monitor := elixir.Monitor(busy)

		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		require.NoError(t, n.Drain(ctx))
		require.Less(t, time.Since(begin), 3*time.Second)
		next.Await().Returns(`:shutdown`)
		monitor.Await().Exits(`:shutdown`)
	})
}

// A call that was accepted before Drain may open its stream after StreamDrainTime has elapsed.
func TestStreamOpenedLateInDrainIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t, func(c *node.Config) { c.DrainTime, c.StreamDrainTime = time.Minute, time.Second })
		require.NoError(t, node.ServeMethods(n, "news", node.Methods{"subscribe": func(ctx context.Context) iter.Seq[int] {
			time.Sleep(2 * time.Second)
			return func(func(int) bool) { <-ctx.Done() }
		}}))
		result := make(chan *nodetest.Result)
		go func() { result <- elixir.Stream("news", `:subscribe`) }()
		synctest.Wait()
		begin := time.Now()
		require.NoError(t, n.Drain(t.Context()))
		require.Less(t, time.Since(begin), 3*time.Second)
		(<-result).Returns(`{:error, "the node is leaving the cluster"}`)
	})
}

func TestDrainInterruptsStreamsOnTime(t *testing.T) {
	const second = time.Second
	for name, test := range map[string]struct{ drainTime, streamDrainTime, deadline, want time.Duration }{
		"DrainTime":                {drainTime: 10 * second, want: 10 * second},
		"StreamDrainTime":          {drainTime: 10 * second, streamDrainTime: 3 * second, want: 3 * second},
		"only StreamDrainTime":     {streamDrainTime: 3 * second, want: 3 * second},
		"longer StreamDrainTime":   {drainTime: 10 * second, streamDrainTime: time.Minute, want: 10 * second},
		"later deadline":           {drainTime: 10 * second, deadline: time.Minute, want: 10 * second},
		"a second before deadline": {drainTime: 10 * second, deadline: 8 * second, want: 7 * second},
		"a quarter of the time":    {deadline: 8 * second, want: 2 * second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, elixir := nodetest.Pair(t, func(c *node.Config) { c.DrainTime, c.StreamDrainTime = test.drainTime, test.streamDrainTime })
				interrupted := make(chan time.Time, 1)
				require.NoError(t, node.ServeMethods(n, "news", node.Methods{"subscribe": func(ctx context.Context) iter.Seq[int] {
					return func(func(int) bool) { <-ctx.Done(); interrupted <- time.Now() }
				}}))
				result := make(chan *nodetest.Result, 1)
				go func() { result <- elixir.Stream("news", `:subscribe`) }()
				synctest.Wait()
				ctx, began := t.Context(), time.Now()
				if test.deadline != 0 {
					limited, cancel := context.WithTimeout(ctx, test.deadline)
					defer cancel()
					ctx = limited
				}
				require.NoError(t, n.Drain(ctx))
				require.Equal(t, test.want, (<-interrupted).Sub(began))
				(<-result).Returns(`{:error, "the node is leaving the cluster"}`)
			})
		})
	}
}
