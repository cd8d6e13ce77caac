package hosts

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/strategy"
)

// emptyHost is a Client for hosts without nodes.
type emptyHost struct{}

func (emptyHost) Names(context.Context, string) ([]epmd.Node, error) { return nil, nil }

func TestWarnsOnceIfNodeUsesAnotherEPMDPort(t *testing.T) {
	guess := strategy.Node{Name: "node@one", Basename: "*"}
	for name, c := range map[string]struct {
		found                    strategy.Node
		port, nodePort, warnings int
	}{
		"another port":      {found: guess, nodePort: 5000, warnings: 1},
		"default port":      {found: guess, nodePort: epmd.DefaultPort},
		"node without epmd": {found: guess},
		"explicit port":     {found: guess, port: epmd.DefaultPort, nodePort: 5000},
		"exact basename":    {found: strategy.Node{Name: "shop@one", Basename: "shop"}, nodePort: 5000},
		"known address":     {found: strategy.Node{Name: "node@one", Basename: "*", Address: "one:9100"}, nodePort: 5000},
	} {
		var log strings.Builder
		local := strategy.Local{EPMDPort: c.nodePort, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		s := Named{Client: emptyHost{}, Port: c.port, Interval: DefaultInterval}
		s.Find = func(_ context.Context, out chan<- strategy.Set) error {
			for _, nodes := range [][]strategy.Node{nil, {c.found}, nil, {c.found}} {
				out <- strategy.Set{Nodes: nodes}
			}
			return nil
		}
		require.NoError(t, s.Run(strategy.WithLocal(t.Context(), local), make(chan strategy.Set, 10)))
		require.Equal(t, c.warnings, strings.Count(log.String(), "EPMDPort"), name)
	}
}
