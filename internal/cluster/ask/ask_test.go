package ask

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/form"
	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// A request ends at its deadline or when it is canceled, and leaves no call behind.
func TestRequestToHungNodesEnds(t *testing.T) {
	for _, c := range []struct {
		name          string
		timeout, want time.Duration
	}{
		{"deadline", time.Hour, 19 * time.Second},
		{"canceled", time.Second, time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var inProgress atomic.Int32
				hang := func(ctx context.Context, _, _, _ string, _ any, _ ...any) error {
					inProgress.Add(1)
					defer inProgress.Add(-1)
					<-ctx.Done()
					return ctx.Err()
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				_, err := Asker{RPC: hang, Self: "go@h"}.Ask(ctx, &form.Probe{From: "a@h", To: []string{"b@h", "c@h"}, Patient: true})
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.Equal(t, c.want, time.Since(began))
				require.Zero(t, inProgress.Load())
			})
		})
	}
}
