package node

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/internal/testkit/freeport"
)

func TestAllowRestrictsConnectionsInBothDirections(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	var log syncLog
	shop := start(t, "shop@127.0.0.1", port, func(cfg *Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		cfg.Allow = func(_ context.Context, peer string) bool { return peer == "web@127.0.0.1" }
	})
	web, staging := start(t, "web@127.0.0.1", port), start(t, "staging@127.0.0.1", port)
	require.ErrorIs(t, staging.Connect(testContext(t), shop.Name()), handshake.ErrNotAllowed)
	require.ErrorIs(t, shop.Connect(testContext(t), staging.Name()), errNotAllowed)
	require.NoError(t, web.Connect(testContext(t), shop.Name()))
	require.Eventually(t, func() bool { return log.count(`not allowed" peer=staging@127.0.0.1`) == 1 }, patience, time.Millisecond)
}
