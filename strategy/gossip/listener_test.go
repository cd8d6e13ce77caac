package gossip

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

func TestWarnsIfVisibleNodeOnlyListens(t *testing.T) {
	for _, c := range []struct {
		self     string
		hidden   bool
		warnings int
	}{
		{warnings: 1},
		{hidden: true},
		{self: "a@h"},
	} {
		var log strings.Builder
		node := strategy.Local{Name: "a@h", Hidden: c.hidden, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		s := local(t, freePort(t), c.self)
		r := strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			return s.Run(strategy.WithLocal(ctx, node), out)
		}))
		r.Next()
		r.Stop()
		require.Equal(t, c.warnings, strings.Count(log.String(), "set Self"), "%+v", c)
		require.Equal(t, c.self == "", s.Stats().Sent == 0, "%+v", c)
	}
}
