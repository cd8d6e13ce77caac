package main

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/internal/daemon/admin"
	"gonode/internal/daemon/service"
	"gonode/node"
)

// If the node has too few members, "gonode wait" times out and "gonode members" prints a note.
func TestWaitAndMembersCommandsReportThatNodeIsNotReady(t *testing.T) {
	n, err := node.Start(t.Context(), node.Config{
		Name: "lone@127.0.0.1", Cookie: "secret", EPMD: epmd.None, MinMembers: 2, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	defer service.Leave(n, service.ShutdownTime)
	s := admin.New(n, admin.Config{Listen: []string{"127.0.0.1:0"}})
	require.NoError(t, s.Start())
	defer s.Shutdown(context.Background())
	at := s.Addrs()[0].String()

	var stdout, stderr bytes.Buffer
	a := &cli.App{Strategies: strategies(), Stdout: &stdout, Stderr: &stderr, LookupEnv: vars{"GONODE_HTTP": at}.lookup}
	// Retry with a longer timeout, because on a busy machine the command may time out before the node first responds.
	for timeout := 100 * time.Millisecond; ; timeout *= 4 {
		stderr.Reset()
		require.Equal(t, cli.ExitCondition, a.Execute(t.Context(), root(a), []string{"wait", "--timeout", timeout.String()}))
		require.Regexp(t, `(?m)^gonode: wait for \S+: not ready after `+timeout.String()+": ", stderr.String())
		if strings.Contains(stderr.String(), "0 of 2 members") {
			break
		}
		require.Less(t, timeout, patience, stderr.String())
	}
	stderr.Reset()
	require.Equal(t, cli.ExitOK, a.Execute(t.Context(), root(a), []string{"members", "-o", "name"}))
	require.Equal(t, "lone@127.0.0.1\n", stdout.String())
	require.Regexp(t, `^gonode: lone@127\.0\.0\.1 is not ready: `, stderr.String())
}
