package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/node"
)

func TestExitCode(t *testing.T) {
	at := func(stage node.Stage, err error) error {
		return fmt.Errorf("ping: %w", &node.ConnectError{Node: "a@h", Stage: stage, Err: err})
	}
	port := func(reason epmd.Reason) error { return &epmd.Error{Op: "look up a", Addr: "h:4369", Reason: reason} }
	shake := func(kind error) error {
		return at(node.StageHandshake, &handshake.Error{Peer: "a@h", Step: "read the ack", Kind: kind})
	}
	_, _, badName := dist.ParseName("a")
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	tests := []struct {
		want int
		err  error
	}{
		{ExitOK, nil},
		{ExitFailure, errors.New("x")},
		{ExitFailure, ErrInterrupted},
		{ExitFailure, context.Canceled},
		{ExitFailure, node.ErrNotANode},
		{ExitFailure, shake(handshake.ErrMalformed)},
		{ExitFailure, port(epmd.ReasonListen)},
		{ExitFailure, at(node.StageHandshake, io.ErrShortWrite)},
		{ExitUsage, Usagef("x")},
		{ExitUsage, fmt.Errorf("run: %w", Usagef("x"))},
		{ExitUsage, badName},
		{ExitUsage, at(node.StageName, dist.CompareNames("a@h", "b@127.0.0.1"))},
		{ExitUnreachable, at(node.StageAddress, port(epmd.ReasonNotFound))},
		{ExitUnreachable, at(node.StageAddress, port(epmd.ReasonNoServer))},
		{ExitUnreachable, at(node.StageAddress, port(epmd.ReasonResolve))},
		{ExitUnreachable, at(node.StageConnect, refused)},
		{ExitUnreachable, port(epmd.ReasonUnreachable)},
		{ExitUnreachable, refused},
		{ExitRefused, port(epmd.ReasonTaken)},
		{ExitRefused, port(epmd.ReasonRefused)},
		{ExitRefused, shake(handshake.ErrCookie)},
		{ExitRefused, shake(handshake.ErrFlags)},
		{ExitRefused, shake(handshake.ErrNotAllowed)},
		{ExitRefused, shake(handshake.ErrName)},
		{ExitRefused, shake(handshake.ErrHangup)},
		{ExitUnreachable, fmt.Errorf("x: %w", WithCode(ExitUnreachable, errors.New("x")))},
		{ExitUnreachable, fmt.Errorf("call: %w", gen.ErrNoConnection)},
		{ExitException, fmt.Errorf("call: %w", &node.Exception{Class: "error", Reason: "undef"})},
		{ExitTimeout, shake(handshake.ErrTimeout)},
		{ExitTimeout, at(node.StageAddress, port(epmd.ReasonTimeout))},
		{ExitTimeout, at(node.StageConnect, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded})},
		{ExitTimeout, fmt.Errorf("ping: %w", context.DeadlineExceeded)},
	}
	for _, tt := range tests {
		require.Equal(t, tt.want, ExitCode(tt.err), "%v", tt.err)
	}
}

// TestExecutePrintsErrorAndHint checks the exit code and the complete output for each kind of error.
func TestExecutePrintsErrorAndHint(t *testing.T) {
	lookup := &epmd.Error{Op: "look up a", Addr: "h:4369", Reason: epmd.ReasonNotFound, Err: epmd.ErrNotFound}
	shake := func(kind error) error {
		return fmt.Errorf("ping a@h: %w", &node.ConnectError{Node: "a@h", Address: "h:1", Stage: node.StageHandshake,
			Err: &handshake.Error{Peer: "a@h", Step: "receive name", Kind: kind, Hint: "upgrade it"}})
	}
	for _, tt := range []struct {
		err  error
		code int
		text string
	}{
		{nil, 0, ""},
		{fmt.Errorf("print: %w", &os.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE}), 0, ""},
		{&net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}, 1, "gonode: write tcp: broken pipe\n"},
		{&ReportedError{Err: context.DeadlineExceeded}, 5, ""},
		{errors.New("x"), 1, "gonode: x\n"},
		{Usagef("x"), 2, "gonode: x\nhint: see ping --help\n"},
		{WithHint(Usagef("x"), "use %s", "y"), 2, "gonode: x\nhint: use y\n"},
		{lookup, 3, "gonode: epmd at h:4369: no node is registered under that name\nhint: start the node, or check its name and ERL_EPMD_PORT\n"},
		{shake(handshake.ErrFlags), 4, "gonode: ping a@h: " + handshake.ErrFlags.Error() + "\nhint: upgrade it\n"},
		{shake(handshake.ErrCookie), 4, "gonode: ping a@h: cookie mismatch\nhint: " + cookieAdvice + "\n"},
		{fmt.Errorf("listen: %w", syscall.EADDRINUSE), 1, "gonode: listen: address already in use\nhint: " + portAdvice + "\n"},
	} {
		var stderr bytes.Buffer
		a := &App{Stderr: &stderr}
		root := &cobra.Command{
			Use:           "ping",
			SilenceErrors: true,
			SilenceUsage:  true,
			RunE:          func(*cobra.Command, []string) error { return tt.err },
		}
		require.Equal(t, tt.code, a.Execute(t.Context(), root, nil))
		require.Equal(t, tt.text, stderr.String())
	}
}
