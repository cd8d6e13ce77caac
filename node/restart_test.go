package node

import (
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// Ergo numbers the processes of each run in the same way, and these runs start within a second of each other.
func TestStoredIdentifiersBelongToOneRun(t *testing.T) {
	type identifiers struct {
		PID gen.PID
		Ref gen.Ref
	}
	for _, mode := range []epmd.Mode{epmd.Embedded, epmd.None} {
		t.Run(mode.String(), func(t *testing.T) {
			port := freeport.Get()
			var earlier []identifiers
			for range 3 {
				n := start(t, "a@127.0.0.1", port, func(cfg *Config) { cfg.EPMD = mode })
				box, err := n.Mailbox("")
				require.NoError(t, err)
				data, err := etf.Marshal(identifiers{PID: box.PID(), Ref: n.Runtime().MakeRef()})
				require.NoError(t, err)
				var stored identifiers
				require.NoError(t, etf.Unmarshal(data, &stored))

				for _, old := range earlier {
					require.NotEqual(t, old.Ref, stored.Ref)
					_ = box.Send(t.Context(), old.PID, gen.Atom("stale")) // it only matters that nothing arrives
				}
				require.NoError(t, box.Send(t.Context(), stored.PID, gen.Atom("current")))
				require.Equal(t, gen.Atom("current"), nextMessage(t, box).Body)

				earlier = append(earlier, stored)
				require.NoError(t, shutdown(n))
			}
		})
	}
}

func TestErgoUptimeDoesNotDependOnCreation(t *testing.T) {
	began := time.Now().Unix()
	runtime := start(t, "a@127.0.0.1", freeport.Get()).Runtime()
	info, err := runtime.Info()
	require.NoError(t, err)
	for _, uptime := range []int64{info.Uptime, runtime.Uptime()} {
		require.GreaterOrEqual(t, uptime, int64(0))
		require.LessOrEqual(t, uptime, time.Now().Unix()-began)
	}
}
