//go:build unix

package node

import (
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

// By default, Ergo would install its own handlers for SIGINT and SIGTERM.
func TestNodeDoesNotHandleOSSignals(t *testing.T) {
	a := start(t, "a@127.0.0.1", freeport.Get())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	defer signal.Stop(signals)
	for range 2 { // send two signals, because Ergo would reset all handlers after the first
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
		require.Equal(t, syscall.SIGTERM, receive(t, signals))
	}
	require.True(t, a.Runtime().IsAlive())
}
