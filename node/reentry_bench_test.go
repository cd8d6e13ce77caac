package node_test

import (
	"context"
	"fmt"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/node/nodetest"
)

// BenchmarkCastToBusyService casts from a function to a local service that is still handling an earlier cast. The number of
// workers should make little difference.
func BenchmarkCastToBusyService(b *testing.B) {
	const audit = gen.Atom("audit")
	const batch = 1000 // fits into the service's queue
	for _, workers := range []int{1, 100} {
		b.Run(fmt.Sprint("workers=", workers), func(b *testing.B) {
			n := nodetest.Start(b)
			busy, proceed := make(chan struct{}), make(chan struct{})
			require.NoError(b, node.ServeMethods(n, string(audit), node.Methods{
				"flush":  func() { busy <- struct{}{}; <-proceed },
				"record": func() {},
			}, node.Workers(workers)))
			require.NoError(b, node.ServeMethods(n, "orders", node.Methods{"import": func(ctx context.Context) {
				for range batch {
					if err := n.Cast(ctx, audit, gen.Atom("record")); err != nil {
						b.Error(err)
					}
				}
			}}))
			for b.Loop() {
				require.NoError(b, n.Cast(b.Context(), audit, gen.Atom("flush")))
				<-busy
				require.NoError(b, n.Call(b.Context(), gen.Atom("orders"), gen.Atom("import"), nil))
				proceed <- struct{}{}
				require.NoError(b, n.Call(b.Context(), audit, gen.Atom("record"), nil))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/cast")
		})
	}
}
