package survey

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/internal/inspect/health"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestNodeWithoutRPCIsNeverAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := nodetest.Start(t)
		s := New(Config{Node: from})
		check := func() string {
			for range health.Confirmations {
				s.pulse(t.Context())
				c, _, _ := s.Cluster()
				require.Empty(t, health.Find(c))
				time.Sleep(pulseInterval)
			}
			c, _, _ := s.Cluster()
			c.Self = from.Name()
			checked := health.ExtentOf(c).Checked
			return checked
		}
		for range health.ManyRestarts + 1 {
			python := nodetest.Start(t, func(c *node.Config) { c.Flags = dist.Visible &^ dist.FlagSpawn })
			require.NoError(t, from.Connect(t.Context(), python.Name()))
			synctest.Wait()
			require.Equal(t, "1 node isn't an Erlang node, and wasn't checked.", check())
			require.NoError(t, python.Shutdown(t.Context()))
			synctest.Wait()
			check()
		}
	})
}
