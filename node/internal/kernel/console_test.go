package kernel

import (
	"strings"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/util/memory"
	"gonode/node/internal/process"
)

// blockedWriter is an io.Writer that blocks until it is closed.
type blockedWriter chan struct{}

func (s blockedWriter) Write(text []byte) (int, error) { <-s; return len(text), nil }

func TestConsoleQueueIsBounded(t *testing.T) {
	put := etf.Tuple{gen.Atom("put_chars"), gen.Atom("unicode"), "x"}
	large := etf.Tuple{gen.Atom("setopts"), make([]byte, maxQueueSize)}
	message := func(request etf.Tuple) etf.Tuple {
		return etf.Tuple{gen.Atom("io_request"), gen.PID{}, gen.Atom("x"), request}
	}
	for _, c := range []struct {
		request etf.Tuple
		budget  int
		limit   int
	}{{put, 1 << 30, maxQueue}, {large, 1 << 30, 1}, {put, 15 * process.SizeOf(message(put)), 10}} {
		synctest.Test(t, func(t *testing.T) {
			output := make(blockedWriter)
			budget := memory.NewBudget(memory.Fixed(c.budget))
			console := &console{out: output, account: budget.Account(maxQueueSize)}
			deliver := func(request etf.Tuple) error {
				return console.Deliver(process.Message{Body: message(request)})
			}
			require.NoError(t, deliver(put))
			synctest.Wait() // the first message is now blocked in Write
			for range c.limit {
				require.NoError(t, deliver(c.request))
			}
			require.ErrorIs(t, deliver(c.request), gen.ErrProcessMailboxFull)
			close(output)
			synctest.Wait()
			require.NoError(t, deliver(c.request))
			synctest.Wait()
			require.Zero(t, budget.Used())
		})
	}
}

func TestConsoleHandlesIORequestsAndLogEvents(t *testing.T) {
	var output strings.Builder
	c := &console{out: &output}
	for _, test := range []struct{ request, want string }{
		{`{put_chars, unicode, ["a", [<<"b">>]]}`, "ok"},
		{`{put_chars, latin1, <<255>>}`, "ok"},
		{`{put_chars, unicode, os, cmd, ["x"]}`, "{error, put_chars}"},
		{`{put_chars, unicode, {no, text}}`, "{error, put_chars}"},
		{`{requests, []}`, "ok"},
		{`{requests, [{put_chars, unicode, "c"}, {get_line, unicode, "> "}]}`, "eof"},
		{`getopts`, "{error, request}"},
		{`{setopts, []}`, "{error, enotsup}"},
	} {
		requireTerm(t, test.want, c.handleIO(&process.Message{}, parse(t, test.request)))
	}
	c.log(&process.Message{}, parse(t, `{log, warning, <<"disk left">>, #{}}`).(etf.Tuple))
	require.Equal(t, "ab\xffc[warning] <<\"disk left\">>\n", output.String())
}

func TestConsolePrintsMessageOfVMWithoutCallingItsNode(t *testing.T) {
	var output strings.Builder
	c := &console{out: &output}
	c.log(&process.Message{}, parse(t, `{log, error, "~s~n", ["Too many processes\n"], #{}}`).(etf.Tuple))
	require.Equal(t, "[error] Too many processes\n", output.String())
}
