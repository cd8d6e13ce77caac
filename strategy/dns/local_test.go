package dns

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

func TestSelfDefaultsToNameOfLocalNode(t *testing.T) {
	server := dnstest.Start(t, "srv.test. 30 IN SRV 0 1 9100 one.test.", "app.test. 30 IN A 10.1.0.1", "app.test. 30 IN AAAA fd00::1")
	srv := []Query{{Name: "srv.test.", Type: TypeSRV, UsePort: true}}
	dualStack := []Query{{Name: "app.test.", Basename: "app"}}
	for name, c := range map[string]struct {
		s          Strategy
		node, want string
	}{
		"guessed basename":      {Strategy{Queries: srv}, "go@h", "go@one.test=one.test:9100"},
		"guess on the own host": {Strategy{Queries: srv}, "go@one.test", "go-9100@one.test=one.test:9100"},
		"address family":        {Strategy{Queries: dualStack, oneFamily: true}, "go@fd00::9", "app@fd00::1"},
		"Self takes precedence": {Strategy{Queries: srv, Self: "other@h"}, "go@h", "other@one.test=one.test:9100"},
		"no node":               {Strategy{Queries: srv}, "", "node@one.test=one.test:9100"},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.s
			s.Server = server.Addr()
			r := strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
				return s.Run(strategy.WithLocal(ctx, strategy.Local{Name: c.node}), out)
			}))
			require.Equal(t, c.want, r.Text())
			require.Equal(t, c.s.Self, s.Self, "Run must not modify the strategy")
		})
	}
}
