package node_test

import (
	"bytes"
	"context"
	"io"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// distantFiles serves a large file, as a reader and as an iterator, to a peer with a round trip time of 40 ms.
func distantFiles(t *testing.T, n *node.Node, elixir *nodetest.Peer) {
	file := make([]byte, 16<<20)
	require.NoError(t, node.ServeMethods(n, "files", node.Methods{
		"reader":   func() io.Reader { return bytes.NewReader(file) },
		"iterator": func() iter.Seq[[]byte] { return slices.Chunk(file, 64<<10) },
	}))
	elixir.Delay(20 * time.Millisecond)
}

// lastBatch reads 14 batches from a stream, calls consume after each, and returns the size of the last one in KiB.
func lastBatch(elixir *nodetest.Peer, stream gen.PID, consume func()) int {
	var chunks [][]byte
	for range 14 {
		elixir.Call(stream, `{:next, :infinity}`).Store(etf.OK(&chunks))
		consume()
	}
	return len(bytes.Join(chunks, nil)) >> 10
}

func openFile(elixir *nodetest.Peer, request string) (stream gen.PID) {
	elixir.Call("files", request).Store(etf.OK(&stream))
	return stream
}

func TestWindowGrowsOnlyWhileConsumerKeepsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		distantFiles(t, n, elixir)
		stream := openFile(elixir, `:reader`)
		require.Equal(t, 64, lastBatch(elixir, stream, func() { time.Sleep(50 * time.Millisecond) }))
		require.Equal(t, 1024, lastBatch(elixir, stream, func() {}))
		require.Equal(t, 64, lastBatch(elixir, stream, func() { time.Sleep(time.Second) }))
		require.Equal(t, 64, lastBatch(elixir, openFile(elixir, `:iterator`), func() {}))
	})
}

// To a download that begins on a full link, the queue of the others looks like a longer delay.
func TestDownloadsShareTheRoundTripOfTheirConnection(t *testing.T) {
	for _, request := range []string{`:reader`, `:iterator`} {
		synctest.Test(t, func(t *testing.T) {
			n, elixir := nodetest.Pair(t)
			distantFiles(t, n, elixir)
			first := openFile(elixir, request)
			elixir.Call(first, `{:next, :infinity}`).Store(etf.OK(nil))
			elixir.Delay(100 * time.Millisecond)
			second := openFile(elixir, `:reader`)
			require.Equal(t, 64, lastBatch(elixir, second, func() {}), request)

			// Without other downloads, the delay can only be distance.
			for _, stream := range []gen.PID{first, second} {
				require.NoError(t, elixir.Node.Exit(gen.PID{}, stream, gen.Atom("shutdown")))
			}
			require.Equal(t, 1024, lastBatch(elixir, openFile(elixir, `:reader`), func() {}), request)
		})
	}
}

// A request that crosses a reply arrives right after that reply was sent, however distant the consumer is.
func TestCrossingRequestsDoNotSlowOtherDownloads(t *testing.T) {
	const next = `{:next, 1}`
	for name, cross := range map[string]func(elixir *nodetest.Peer, jobs gen.PID, items chan<- int){
		"several workers": func(elixir *nodetest.Peer, jobs gen.PID, items chan<- int) {
			items <- 1
			elixir.Async(jobs, next)
			time.Sleep(time.Millisecond)
			elixir.Async(jobs, next)
		},
		"a timeout": func(elixir *nodetest.Peer, jobs gen.PID, items chan<- int) {
			time.AfterFunc(119*time.Millisecond, func() { items <- 1 })
			elixir.Call(jobs, next, 100*time.Millisecond).Exits(`:timeout`)
			time.AfterFunc(50*time.Millisecond, func() { items <- 2 })
			elixir.Call(jobs, next).Store(etf.OK(nil))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, elixir := nodetest.Pair(t)
			distantFiles(t, n, elixir)
			items := make(chan int, 2)
			require.NoError(t, node.ServeMethods(n, "queue", node.Methods{"jobs": func(ctx context.Context) iter.Seq[int] {
				return func(yield func(int) bool) {
					for {
						select {
						case item := <-items:
							yield(item)
						case <-ctx.Done():
							return
						}
					}
				}
			}}))
			var jobs gen.PID
			elixir.Call("queue", `:jobs`).Store(etf.OK(&jobs))
			cross(elixir, jobs, items)
			require.Equal(t, 1024, lastBatch(elixir, openFile(elixir, `:reader`), func() {}), name)
			require.NoError(t, elixir.Node.Exit(gen.PID{}, jobs, gen.Atom("shutdown")))
			time.Sleep(time.Second) // lets the waiting worker see the exit
		})
	}
}

func TestLargeWindowsShareAnAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := smallNode(t)
		distantFiles(t, n, elixir)
		first := openFile(elixir, `:reader`)
		require.Equal(t, 1024, lastBatch(elixir, first, func() {}))
		second := openFile(elixir, `:reader`)
		require.Equal(t, 128, lastBatch(elixir, second, func() {}))
		require.NoError(t, elixir.Node.Exit(gen.PID{}, first, gen.Atom("shutdown")))
		require.Equal(t, 1024, lastBatch(elixir, second, func() {}))
	})
}

func TestWindowStaysSmallForNodeWithLowMaxFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		distantFiles(t, n, elixir)
		consumer := nodetest.Start(t, func(c *node.Config) { c.MaxFrame = 256 << 10 })
		var stream gen.PID
		files := gen.ProcessID{Name: "files", Node: gen.Atom(n.Name())}
		require.NoError(t, consumer.Call(t.Context(), files, gen.Atom("reader"), etf.OK(&stream)))
		for range 20 {
			time.Sleep(10 * time.Millisecond)
			require.NoError(t, consumer.Call(t.Context(), stream, etf.Tuple{gen.Atom("next"), 1000}, etf.OK(nil)))
		}
	})
}
