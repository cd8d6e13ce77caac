package ergo

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

// This simulates a version of Ergo that logs a different message at startup.
func TestStartWarnsIfErgoInstallsItsSignalHandler(t *testing.T) {
	var log bytes.Buffer
	r, err := start("a@127.0.0.1", 4, slog.New(slog.NewTextHandler(&log, nil)), "not logged")
	require.NoError(t, err)
	defer r.Node.StopForce()
	require.True(t, r.IsAlive())
	require.Contains(t, log.String(), "level=WARN")
	require.Contains(t, log.String(), "SIGTERM")
}
