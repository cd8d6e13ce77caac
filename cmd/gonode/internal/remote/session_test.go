package remote

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/node"
)

// While the target monitors a process of the command, the command's shutdown waits for the target, even if that hangs.
func TestEvaluationLeavesNoProcessOnTheCommandsNode(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{Name: "a@127.0.0.1", Cookie: "secret", EPMD: epmd.None})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Shutdown(context.Background())) }()
	before, err := n.Runtime().ProcessList()
	require.NoError(t, err)

	_, _, err = Target{From: n, Name: "absent@127.0.0.1"}.Eval(t.Context(), "ok")
	require.Error(t, err)
	after, err := n.Runtime().ProcessList()
	require.NoError(t, err)
	require.ElementsMatch(t, before, after)
}

func TestSlowCallIsNotBlamedOnNetwork(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{Name: "a@127.0.0.1", Cookie: "secret", EPMD: epmd.None})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Shutdown(context.Background())) }()
	var stderr bytes.Buffer
	a := &cli.App{Stderr: &stderr, LookupEnv: func(string) (string, bool) { return "", false }}
	a.Log.To = &stderr
	f := Flags{Cookie: cli.CookieFlags{Cookie: "secret"}, Listens: n.Addr().(*net.TCPAddr).Port}
	err = f.With(t.Context(), a, "a@127.0.0.1", 3*time.Second, func(ctx context.Context, _ Target) error {
		<-ctx.Done() // simulates a call that gets no reply
		return ctx.Err()
	})
	require.Equal(t, cli.ExitTimeout, cli.ExitCode(err))
	a.Report(err)
	a.Log.Flush()
	require.Contains(t, stderr.String(), "a@127.0.0.1 is connected")
	require.False(t, strings.Contains(stderr.String(), "firewall"))
}
