package epmd

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

func TestSelfDefaultsToNodeName(t *testing.T) {
	files := make(map[string][]string)
	for _, host := range []string{"db.shop.test", "10.0.0.2"} {
		path := filepath.Join(t.TempDir(), ".hosts.erlang")
		require.NoError(t, os.WriteFile(path, []byte("'"+host+"'."), 0o600))
		files[host] = []string{path}
	}
	for name, c := range map[string]struct {
		s          Strategy
		node, want string
	}{
		"local":                   {Strategy{Local: true}, "go@web", "shop@web"},
		"Self takes precedence":   {Strategy{Local: true, Self: "go@other"}, "go@web", "shop@other"},
		"short name":              {Strategy{HostsFiles: files["db.shop.test"]}, "go@web", "shop@db"},
		"long name":               {Strategy{HostsFiles: files["db.shop.test"]}, "go@web.shop.test", "shop@db.shop.test"},
		"address with short name": {Strategy{HostsFiles: files["10.0.0.2"]}, "go@web", "shop@10.0.0.2"},
		"address with short Self": {Strategy{HostsFiles: files["10.0.0.2"], Self: "go@web"}, "", "shop@10.0.0.2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.s.Client = &fakeHosts{names: map[string]string{"127.0.0.1": "shop", "db.shop.test": "shop", "10.0.0.2": "shop"}}
				s := c.s
				r := strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
					return s.Run(strategy.WithLocal(ctx, strategy.Local{Name: c.node}), out)
				}))
				require.Equal(t, c.want, r.Text())
				require.NoError(t, s.Check())
				require.Equal(t, c.s, s, "Run must not modify the strategy")
			})
		})
	}
}

func TestWarnsWithoutNodesAndHosts(t *testing.T) {
	for _, c := range []struct {
		s        Strategy
		warnings int
	}{
		{Strategy{}, 1},
		{Strategy{Hosts: []string{""}}, 1}, // from splitting an empty environment variable
		{Strategy{Hosts: []string{"a@h"}}, 0},
		{Strategy{Nodes: []string{"a@h"}}, 0},
	} {
		var log strings.Builder
		ctx := strategy.WithLocal(t.Context(), strategy.Local{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		out := make(chan strategy.Set, 2)
		require.NoError(t, c.s.Run(ctx, out))
		require.Equal(t, c.warnings, strings.Count(log.String(), "set Nodes, Hosts"), "%+v", c.s)
		require.NoError(t, c.s.Run(t.Context(), out), "without a node")
	}
}

func TestWarnsAboutIntervalWithoutAUnit(t *testing.T) {
	var log strings.Builder
	ctx := strategy.WithLocal(t.Context(), strategy.Local{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	s := Strategy{Nodes: []string{"a@h"}, Interval: 5000}
	require.NoError(t, s.Run(ctx, make(chan strategy.Set, 1)))
	require.Contains(t, log.String(), `field="Interval of a strategy" value=5µs`)
}
