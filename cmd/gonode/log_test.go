package main

import (
	"context"
	"io"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
	"gonode/internal/daemon/service"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/epmd"
)

// TestNodeRunsWhileStderrIsBlocked checks that a node still accepts connections and shuts down if nothing reads its
// standard error.
func TestNodeRunsWhileStderrIsBlocked(t *testing.T) {
	t.Parallel()
	reader, stderr, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, stderr.SetWriteDeadline(time.Now().Add(10*time.Millisecond)))
	_, err = io.Copy(stderr, neverEnding{})
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the pipe is full")
	require.NoError(t, stderr.SetWriteDeadline(time.Time{}))

	port := freeport.Get()
	a := &cli.App{Strategies: strategies(), Stdout: io.Discard, Stderr: stderr, LookupEnv: vars{}.lookup}
	defer func() {
		reader.Close()
		a.Log.Flush() // can't block, because the read end is closed
		stderr.Close()
	}()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan int, 1)
	go func() { // exits when ctx is done
		ended <- a.Execute(
			ctx, root(a),
			[]string{"run", "--name", "stalled@127.0.0.1", "--cookie", "secret", "--epmd-port", strconv.Itoa(port)},
		)
	}()
	joining, err := node.Start(t.Context(), node.Config{
		Name: "joining@127.0.0.1", Cookie: "secret", EPMDPort: port,
		Topologies: strategy.Sources(&epmd.Strategy{Nodes: []string{"stalled@127.0.0.1"}}),
	})
	require.NoError(t, err)
	defer service.Leave(joining, service.ShutdownTime)
	timed, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, joining.Discovery().WaitMembers(timed, 1))
	stop()
	select {
	case code := <-ended:
		require.Equal(t, cli.ExitOK, code)
	case <-timed.Done():
		require.FailNow(t, "the command did not end")
	}
}

type neverEnding struct{}

func (neverEnding) Read(p []byte) (int, error) { return len(p), nil }
