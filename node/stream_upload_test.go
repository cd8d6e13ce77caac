package node_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// imports provides functions that take uploads. Read errors are sent to the failures channel.
type imports struct{ failures chan error }

func (m imports) size(file io.Reader) (int64, error) {
	n, err := io.Copy(io.Discard, file)
	if err != nil {
		m.failures <- err
	}
	return n, err
}

func (m imports) methods() node.Methods {
	return node.Methods{
		"size(file)": m.size,
		"careless(file)": func(file io.Reader) int64 {
			n, _ := m.size(file)
			return n
		},
		"same(file, want)": func(file io.ReadCloser, want []byte) error {
			return errors.Join(iotest.TestReader(file, want), file.Close())
		},
		"line(prefix, file)": func(prefix string, file io.Reader) (string, error) {
			line, err := bufio.NewReader(file).ReadString('\n')
			return prefix + line, err
		},
		"sum(numbers)": func(numbers iter.Seq2[int, error]) (sum int, _ error) {
			for n, err := range numbers {
				if err != nil {
					return 0, err
				}
				sum += n
			}
			return sum, nil
		},
		"valid(rows)": func(rows iter.Seq2[price, error]) (valid []string) {
			for row, err := range rows {
				if err == nil {
					valid = append(valid, row.SKU)
				}
			}
			return valid
		},
		"crash(file)": func(io.Reader) { panic("on fire") },
	}
}

func serveImports(t *testing.T, change ...func(*node.Config)) (*node.Node, *nodetest.Peer, imports) {
	t.Helper()
	n, elixir := nodetest.Pair(t, change...)
	m := imports{make(chan error, 100)}
	require.NoError(t, node.ServeMethods(n, "imports", m.methods()))
	return n, elixir, m
}

// openUpload opens an upload from the peer's own process.
func openUpload(elixir *nodetest.Peer, function string) gen.PID {
	var opened struct {
		_    struct{} `etf:"tuple=upload"`
		PID  gen.PID
		Room int
	}
	elixir.Call("imports", "{:"+function+", :upload}").Store(&opened)
	return opened.PID
}

func endless(yield func([]byte) bool) {
	for yield([]byte("line\n")) {
	}
}

func TestUploadCanBeReceivedAsReaderOrIterator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, elixir, _ := serveImports(t, func(c *node.Config) { c.MaxStreams = 1 })
		elixir.Upload("imports", `{:size, :upload}`, make([]byte, 5<<20)).Returns(`{:ok, 5242880}`)
		elixir.Upload("imports", `{:size, :upload}`, `[]`).Returns(`{:ok, 0}`)
		elixir.Upload("imports", `{:same, :upload, "one two"}`, `["on", "", ["e", 32], "two"]`).Returns(`:ok`)
		elixir.Upload("imports", `{:line, "> ", :upload}`, endless).Returns(`{:ok, "> line\n"}`)
		elixir.Upload("imports", `{:sum, :upload}`, slices.Repeat([]int{2}, 5000)).Returns(`{:ok, 10000}`)
		elixir.Upload("imports", `{:crash, :upload}`, endless).Exits(`{{:panic, "on fire"}, _}`)
	})
}

func TestOnlyIteratorsCanSkipInvalidUploadItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, elixir, _ := serveImports(t, func(c *node.Config) { c.MaxStreams = 1 })
		// A function that takes an iterator may skip an item of the wrong type. With an io.Reader, such an item fails the call
		// even if the function ignores the error.
		elixir.Upload("imports", `{:sum, :upload}`, `[1, :two]`).Returns(`{:error, {:badarg, "sum: numbers[1]: :two doesn't fit int"}}`)
		elixir.Upload("imports", `{:valid, :upload}`, `[%{sku: "tea"}, 7, %{sku: "rice"}]`).Returns(`{:ok, ["tea", "rice"]}`)
		elixir.Upload("imports", `{:careless, :upload}`, `["one", 2.0, "three"]`).Returns(`{:error, {:badarg, _}}`)
	})
}

func TestUploadDataMayBePassedInOrdinaryCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, _ := serveImports(t)
		elixir.Call("imports", `{:size, "hello"}`).Returns(`{:ok, 5}`)
		elixir.Call("imports", `{:sum, [1, 2, 3]}`).Returns(`{:ok, 6}`)
		elixir.Call("imports", `{:sum, []}`).Returns(`{:ok, 0}`)
		elixir.Call("imports", `{:sum, 7}`).
			Returns(`{:error, {:badarg, "sum: numbers must be a list, or the atom upload to send it as a stream"}}`)

		var size int
		require.NoError(t, n.Call(t.Context(), gen.Atom("imports"), etf.Tuple{gen.Atom("size"), []byte("four")}, etf.OK(&size)))
		require.Equal(t, 4, size)
		err := n.Call(t.Context(), gen.Atom("imports"), etf.Tuple{gen.Atom("size"), &io.LimitedReader{}}, etf.OK(&size))
		require.ErrorContains(t, err, "file must be a binary")
	})
}

func TestAbortedUploadGivesErrorInsteadOfEOF(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cancel atomic.Pointer[context.CancelFunc]
		n, elixir, m := serveImports(t, func(c *node.Config) {
			c.MaxFrame, c.MaxStreams = 1<<20, 1
			c.Middleware = []node.Middleware{func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
				ctx, stop := context.WithCancel(ctx)
				defer stop()
				cancel.Store(&stop)
				return next(ctx)
			}}
		})
		for _, c := range []struct {
			cut   func(pid gen.PID)
			reply string // empty if the caller exits
		}{
			{func(pid gen.PID) { elixir.Node.Exit(gen.PID{}, pid, gen.Atom("normal")) }, ""},
			{func(pid gen.PID) { elixir.Node.Exit(gen.PID{}, pid, gen.Atom("kill")) }, ""},
			{func(gen.PID) { elixir.Disconnect(); elixir.Reconnect() }, ""},
			{func(gen.PID) { (*cancel.Load())() }, `{:error, "context canceled"}`},
			{func(pid gen.PID) { elixir.Send(pid, `"no item"`) }, `{:error, {:badarg, _}}`},
			{func(pid gen.PID) { elixir.Send(pid, etf.Tuple{gen.Atom("item"), make([]byte, 2<<20)}) }, `{:error, {:badarg, _}}`},
			{func(pid gen.PID) { // a sender that ignores the window
				for range 3 {
					elixir.Send(pid, etf.Tuple{gen.Atom("item"), make([]byte, 64<<10)})
				}
			}, `{:error, {:badarg, _}}`},
			{func(gen.PID) {
				service, err := n.Whereis(t.Context(), n.Name(), "imports")
				require.NoError(t, err)
				require.NoError(t, n.Exit(gen.PID{}, service, gen.Atom("kill")))
			}, `{:error, "the service imports has stopped: killed"}`},
		} {
			pid := openUpload(elixir, "careless")
			elixir.Send(pid, `{:item, "some"}`)
			c.cut(pid)
			err := <-m.failures
			require.NotErrorIs(t, err, io.EOF)
			require.NotErrorIs(t, err, io.ErrUnexpectedEOF)
			if c.reply == "" {
				elixir.Call(pid, `:eof`).Exits(`_`)
			} else {
				elixir.Call(pid, `:eof`).Returns(c.reply)
			}
		}
	})
}

func TestUploadSenderCannotGetFarAheadOfReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		var sent, ahead atomic.Int64
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{"slow(file)": func(io.Reader) {
			time.Sleep(time.Second)
			ahead.Store(sent.Load())
		}}))
		elixir.Upload("imports", `{:slow, :upload}`, func(yield func([]byte) bool) {
			for sent.Add(1000); yield(make([]byte, 1000)); sent.Add(1000) {
			}
		}).Returns(`:ok`)
		require.InDelta(t, 32<<10, ahead.Load(), 10<<10)
	})
}

func TestDrainInterruptsOnlyIncompleteUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "imports", node.Methods{"store(file)": func(ctx context.Context, file io.Reader) error {
			if _, err := io.Copy(io.Discard, file); err != nil {
				return err
			}
			time.Sleep(10 * time.Second)
			return ctx.Err()
		}}))
		complete, arriving := openUpload(elixir, "store"), openUpload(elixir, "store")
		result := elixir.Async(complete, `:eof`, time.Minute)
		synctest.Wait()
		go func() {
			time.Sleep(5*time.Second + time.Millisecond)
			elixir.Call(arriving, `:more`).Returns(`:shutdown`)
		}()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		require.NoError(t, n.Drain(ctx))
		result.Await().Returns(`:ok`)
	})
}

// closer is an io.ReadCloser with a custom Close function.
type closer struct {
	io.Reader
	close func() error
}

func (c closer) Close() error { return c.close() }

func TestReturnedReaderIsStreamedAndThenClosedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		closed := make(chan string, 10)
		data := bytes.Repeat([]byte("0123456789"), 100_000)
		require.NoError(t, node.ServeMethods(n, "files", node.Methods{
			"download(name)": func(name string) io.ReadCloser {
				c := closer{bytes.NewReader(data), func() error { closed <- name; return nil }}
				switch name {
				case "unreadable":
					c.Reader = io.MultiReader(strings.NewReader("some"), iotest.ErrReader(errors.New("bad sector")))
				case "unclosable":
					c.close = func() error { closed <- name; return errors.New("exit status 1") }
				case "idle": // Read blocks until Close is called
					r, _ := io.Pipe()
					c.Reader = io.MultiReader(strings.NewReader("some"), r)
					c.close = func() error { closed <- name; return r.Close() }
				}
				return c
			},
			"none":   func() io.Reader { return nil },
			"buffer": func() *bytes.Buffer { return bytes.NewBufferString("text") },
			"file":   func() (*os.File, error) { return os.Open("missing") },
		}))
		var chunks [][]byte
		elixir.Stream("files", `{:download, "whole"}`).Store(&chunks)
		require.Equal(t, data, bytes.Join(chunks, nil))
		require.Equal(t, "whole", <-closed)
		elixir.Stream("files", `{:download, "part"}`, 1).Returns(`[_]`)
		require.Equal(t, "part", <-closed)
		elixir.Stream("files", `{:download, "idle"}`, 1).Returns(`["some"]`)
		require.Equal(t, "idle", <-closed)
		elixir.Stream("files", `{:download, "unreadable"}`).Returns(`{:error, "bad sector"}`)
		require.Equal(t, "unreadable", <-closed)
		elixir.Stream("files", `{:download, "unclosable"}`).Returns(`{:error, "exit status 1"}`)
		require.Equal(t, "unclosable", <-closed)
		elixir.Stream("files", `:none`).Returns(`[]`)
		elixir.Stream("files", `:buffer`).Returns(`["text"]`)
		elixir.Stream("files", `:file`).Returns(`{:error, _}`)
		require.Eventually(t, func() bool { return n.Stats().Services["files"].Running == 0 }, time.Minute, time.Millisecond)
		require.Empty(t, closed, "a reader is closed only once")
	})
}

func TestInvalidStreamSignaturesAreRejected(t *testing.T) {
	n := nodetest.Start(t)
	const hint = "takes or returns an iter.Seq2[T, error]"
	type rows struct {
		All iter.Seq[int]
		Err func() error
	}
	for _, c := range []struct {
		key   string
		value any
		want  string
	}{
		{"f(a, b)", func(io.Reader, iter.Seq2[int, error]) {}, "a and b are both streams"},
		{"f(a)", func(io.Reader) io.Reader { return nil }, "can't both take and return a stream"},
		{"f(a)", func(iter.Seq[int]) {}, "use iter.Seq2[int, error]"},
		{"f(a)", func(io.ReadSeeker) {}, "an upload can't be a io.ReadSeeker; use io.Reader"},
		{"f(a)", func(iter.Seq2[func(), error]) {}, "a: etf: func() can't be encoded"},
		{"f", func() <-chan int { return nil }, hint},
		{"f", func() (iter.Seq[int], func() error) { return nil, nil }, hint},
		{"f", func() *bufio.Scanner { return nil }, hint},
		{"f", func() rows { return rows{} }, hint},
		{"f", func() iter.Seq2[int, string] { return nil }, hint},
	} {
		require.ErrorContains(t, node.ServeMethods(n, "s", node.Methods{c.key: c.value}), c.want)
	}
	err := node.Serve(n, "s", func(context.Context, int) (iter.Seq[int], error) { return nil, nil })
	require.ErrorContains(t, err, hint)
}

// Serve and Export accept functions that use streams, so that the program starts, but every call fails with an explanation.
func TestStreamsWorkOnlyWithServeMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n, elixir := nodetest.Pair(t, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		require.NoError(t, node.Serve(n, "one", func(context.Context, int) (io.Reader, error) { return &io.LimitedReader{}, nil }))
		require.NoError(t, n.Export("files", "size", imports{}.size))
		const text = `"io.Reader is a stream, which only a function of ServeMethods can take or return"`
		elixir.Call("one", `1`).Returns(`{:error, ` + text + `}`)
		elixir.RPC("files", "size", `"data"`).Exits(`{:exception, {:notsup, ` + text + `}, _}`)
		synctest.Wait()
		require.Equal(t, 2, strings.Count(log.String(), "all calls of a function will fail"))
	})
}
