package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

func discard(file io.Reader) (int64, error) { return io.Copy(io.Discard, file) }

func TestOpenUploadsHoldNoWorkerByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{"size(file)": discard, "ping": func() {}}))
		var uploads []gen.PID
		for range 120 {
			uploads = append(uploads, openUpload(elixir, "size"))
		}
		elixir.Call("imports", `:ping`).Returns(`:ok`)
		synctest.Wait()
		require.Equal(t, len(uploads), n.Stats().Services["imports"].Running)
		for _, pid := range uploads {
			elixir.Call(pid, `:eof`).Returns(`{:ok, 0}`)
		}
	})
}

func TestWorkersLimitsOpenUploads(t *testing.T) {
	for _, workers := range []int{2, 100} { // 100 is also the default
		synctest.Test(t, func(t *testing.T) {
			n, elixir := nodetest.Pair(t)
			require.NoError(t, node.ServeMethods(n, "imports", node.Methods{"size(file)": discard}, node.Workers(workers)))
			var last gen.PID
			for range workers {
				last = openUpload(elixir, "size")
			}
			next := elixir.Async("imports", `{:size, :upload}`)
			synctest.Wait()
			require.Equal(t, workers, n.Stats().Services["imports"].Running)
			require.Equal(t, 1, n.Stats().Services["imports"].Waiting)
			elixir.Call(last, `:eof`).Returns(`{:ok, 0}`)
			next.Await().Returns(`{:upload, _, _}`)
		})
	}
}

func TestFunctionWithOwnWorkersDelaysNoOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		report := node.Method{Func: func(ctx context.Context) { <-ctx.Done() }, Workers: 1}
		require.NoError(t, node.ServeMethods(n, "jobs", node.Methods{"report": report, "ping": func() {}}, node.Workers(2)))
		var reports []*nodetest.Task
		for range 3 {
			reports = append(reports, elixir.Async("jobs", `:report`))
		}
		synctest.Wait()
		require.Equal(t, 2, n.Stats().Services["jobs"].Waiting)
		elixir.Call("jobs", `:ping`, time.Second).Returns(`:ok`)
		for _, report := range reports {
			report.Await().Exits(`:timeout`)
		}
	})
}

// Here, an exclusive worker means either a function's dedicated worker or the only worker of a service.
func TestUploadHoldsExclusiveWorkerUntilItReturns(t *testing.T) {
	for name, workers := range map[string]struct{ service, function int }{"of the service": {1, 0}, "of the function": {100, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, elixir := nodetest.Pair(t)
				state := map[string]int{}
				count := func(file io.Reader) (map[string]int, error) {
					state["calls"]++
					_, err := file.Read(make([]byte, 1))
					return state, err
				}
				methods := node.Methods{"count(file)": node.Method{Func: count, Workers: workers.function}}
				require.NoError(t, node.ServeMethods(n, "imports", methods, node.Workers(workers.service)))

				first := openUpload(elixir, "count")
				elixir.Call("imports", `{:count, "x"}`).Exits(`:timeout`)
				elixir.Send(first, `{:item, "x"}`)
				elixir.Call("imports", `{:count, "x"}`).Returns(`{:ok, %{"calls" => 2}}`)
				elixir.Call(first, `:more`).Returns(`{:ok, %{"calls" => 1}}`)
			})
		})
	}
}

func TestStreamIsClosedIfCallerTimesOutWhileOpeningIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		var started atomic.Int32
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{
			"size(file)": func(file io.Reader) (int64, error) { started.Add(1); return discard(file) },
			"lines":      func() iter.Seq[[]byte] { started.Add(1); return endless },
		}))
		running := func() int {
			time.Sleep(time.Hour)
			return n.Stats().Services["imports"].Running
		}
		elixir.Delay(200 * time.Millisecond)
		requests := []string{`{:size, :upload}`, `:lines`}
		for _, request := range requests {
			elixir.Call("imports", request, 300*time.Millisecond).Exits(`:timeout`)
		}
		require.Zero(t, running())
		require.EqualValues(t, 2, started.Load())

		for _, request := range requests {
			elixir.Call("imports", request, 401*time.Millisecond).Returns(`_`)
		}
		require.Equal(t, 2, running(), "a caller that has the pid may take its time")
	})
}

// smallNode starts a node with a memory limit of 64 MiB.
func smallNode(t *testing.T) (*node.Node, *nodetest.Peer) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
	return nodetest.Pair(t)
}

// openUntilRefused returns the pids of as many streams or uploads as the node accepts.
func openUntilRefused(t *testing.T, elixir *nodetest.Peer, request string) (pids []gen.PID) {
	for {
		var reply etf.Tuple
		elixir.Call("files", request, time.Minute).Store(&reply)
		pid, ok := reply[1].(gen.PID)
		if !ok {
			require.Equal(t, gen.Atom("overloaded"), reply[1])
			require.Greater(t, len(pids), 100)
			return pids
		}
		pids = append(pids, pid)
	}
}

func TestAcceptedDownloadsFinishWhenMemoryIsScarce(t *testing.T) {
	n, elixir := smallNode(t)
	file := make([]byte, 96<<10)
	require.NoError(t, node.ServeMethods(n, "files", node.Methods{"download": func() io.Reader { return bytes.NewReader(file) }}))
	pids := openUntilRefused(t, elixir, `:download`)
	sizes := make([]int, len(pids))
	for sizes[0] < len(file) { // read round-robin, so that all streams need their buffers at the same time
		for i, pid := range pids {
			for goal := min(sizes[i]+32<<10, len(file)); sizes[i] < goal; {
				var chunks [][]byte
				elixir.Call(pid, `{:next, :infinity}`, time.Minute).Store(etf.OK(&chunks))
				sizes[i] += len(bytes.Join(chunks, nil))
			}
		}
	}
}

func TestStreamsGiveWayToFullQueues(t *testing.T) {
	streamsBeside := func(fullMailboxes int) int {
		n, elixir := smallNode(t)
		require.NoError(t, node.ServeMethods(n, "files", node.Methods{
			"download":   func() io.Reader { return bytes.NewReader([]byte("text")) },
			"size(text)": func(text []byte) int { return len(text) },
		}))
		for range fullMailboxes {
			box, err := n.Mailbox("")
			require.NoError(t, err)
			for range 16 {
				require.NoError(t, n.Send(t.Context(), box.PID(), make([]byte, 1<<20)))
			}
		}
		pids := openUntilRefused(t, elixir, `:download`)
		elixir.Call("files", etf.Tuple{gen.Atom("size"), make([]byte, 1<<20)}, time.Minute).Returns(`{:ok, 1048576}`)
		elixir.Call(pids[0], `{:next, :infinity}`, time.Minute).Returns(`{:ok, ["text"]}`)
		return len(pids)
	}
	alone := streamsBeside(0)
	require.Equal(t, alone, streamsBeside(1), "one full queue leaves enough")
	require.Less(t, streamsBeside(4), alone*9/10)
}

func TestAcceptedUploadsFinishWhenMemoryIsScarce(t *testing.T) {
	n, elixir := smallNode(t)
	require.NoError(t, node.ServeMethods(n, "files", node.Methods{"size(file)": discard}))
	pids := openUntilRefused(t, elixir, `{:size, :upload}`)
	chunk := etf.Tuple{gen.Atom("item"), make([]byte, 64<<10)} // the chunk size that the generated module uses
	for _, pid := range pids {
		elixir.Send(pid, chunk)
	}
	for _, pid := range pids {
		elixir.Call(pid, `:eof`, time.Minute).Returns(`{:ok, 65536}`)
	}
}

// If a closed stream's function is slow to return, only one new stream may wait for its slot. Otherwise, waiting streams
// could occupy all workers.
func TestStreamsBeyondLimitAreRefusedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t, func(c *node.Config) { c.MaxStreams = 1 })
		cleanUp := sync.OnceFunc(func() { time.Sleep(2 * time.Second) })
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{
			"wait(file)": func(ctx context.Context, _ io.Reader) { <-ctx.Done(); cleanUp() },
			"ping":       func() {},
		}, node.Workers(3)))
		require.NoError(t, elixir.Node.Exit(gen.PID{}, openUpload(elixir, "wait"), gen.Atom("shutdown")))
		successor := elixir.Async("imports", `{:wait, :upload}`)
		synctest.Wait()
		elixir.Call("imports", `{:wait, :upload}`, time.Second).Returns(`{:error, :overloaded}`)
		elixir.Call("imports", `:ping`, time.Second).Returns(`:ok`)
		successor.Await().Returns(`{:upload, _, _}`)
	})
}

func TestUploadAcceptsBatchesOfItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, elixir, _ := serveImports(t)
		for _, c := range []struct {
			messages []string
			want     string
		}{
			{[]string{`{:items, [1, 2]}`, `{:item, 3}`, `{:items, []}`, `{:items, [4000]}`}, `{:ok, 4006}`},
			{[]string{`{:items, [1]}`, `{:items, [2, :three]}`}, `{:error, {:badarg, "sum: numbers[2]: :three doesn't fit int"}}`},
			{[]string{`{:items, 1}`}, `{:error, {:badarg, "the items in {items, Items} must be a list"}}`},
		} {
			pid := openUpload(elixir, "sum")
			elixir.Call(pid, `:more`).Returns(`{:more, _}`)
			for _, message := range c.messages {
				elixir.Send(pid, message)
			}
			elixir.Call(pid, `:eof`).Returns(c.want)
		}
	})
}

// The function returns before the caller sends eof, so its outcome is encoded in advance.
func TestEarlyUploadResultIsKeptUntilCallerAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{
			"none(file)":        func(io.Reader) {},
			"error(file)":       func(io.Reader) error { return errors.New("no") },
			"reason(file)":      func(io.Reader) error { return &etf.Error{Reason: gen.Atom("full")} },
			"unencodable(file)": func(io.Reader) any { return func() {} },
		}))
		for function, want := range map[string]string{
			"none": `:ok`, "error": `{:error, "no"}`, "reason": `{:error, :full}`, "unencodable": `{:error, _}`,
		} {
			pid := openUpload(elixir, function)
			synctest.Wait()
			elixir.Call(pid, `:eof`).Returns(want)
		}
	})
}
