package node_test

import (
	"bytes"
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

// lastBatch reads 14 batches from a stream with a pause after each, and returns the size of the last one in KiB.
func lastBatch(elixir *nodetest.Peer, stream gen.PID, pause time.Duration) int {
	var chunks [][]byte
	for range 14 {
		elixir.Call(stream, `{:next, :infinity}`).Store(etf.OK(&chunks))
		time.Sleep(pause)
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
		require.Equal(t, 64, lastBatch(elixir, stream, 50*time.Millisecond))
		require.Equal(t, 1024, lastBatch(elixir, stream, 0))
		require.Equal(t, 64, lastBatch(elixir, stream, time.Second))
		require.Equal(t, 64, lastBatch(elixir, openFile(elixir, `:iterator`), 0))
	})
}

func TestLargeWindowsShareAnAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := smallNode(t)
		distantFiles(t, n, elixir)
		first := openFile(elixir, `:reader`)
		require.Equal(t, 1024, lastBatch(elixir, first, 0))
		second := openFile(elixir, `:reader`)
		require.Equal(t, 128, lastBatch(elixir, second, 0))
		require.NoError(t, elixir.Node.Exit(gen.PID{}, first, gen.Atom("shutdown")))
		require.Equal(t, 1024, lastBatch(elixir, second, 0))
	})
}
