package node_test

import (
	"context"
	"fmt"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// BenchmarkMonitorsEnd stops many processes that monitor the same target. The time per process must not grow with the
// number of processes. To check that, compare:
//
//	go test -run '^$' -bench MonitorsEnd -benchtime 2000x ./node
//	go test -run '^$' -bench MonitorsEnd -benchtime 50000x ./node
func BenchmarkMonitorsEnd(b *testing.B) {
	n := nodetest.Start(b)
	target, err := n.Mailbox("")
	require.NoError(b, err)
	boxes := make([]*node.Mailbox, b.N)
	for i := range boxes {
		boxes[i], err = n.Mailbox("")
		require.NoError(b, err)
		_, err = boxes[i].Monitor(b.Context(), target.PID())
		require.NoError(b, err)
	}
	b.ResetTimer()
	for _, box := range boxes {
		box.Close()
	}
	for _, box := range boxes {
		_, err := box.Receive(b.Context())
		require.ErrorIs(b, err, node.ErrMailboxClosed)
	}
}

// BenchmarkCalls calls a service and an exported function on another node in the same process.
func BenchmarkCalls(b *testing.B) {
	caller, called := nodetest.Start(b), nodetest.Start(b)
	double := func(_ context.Context, n int) (int, error) { return 2 * n, nil }
	require.NoError(b, node.Serve(called, "double", double))
	require.NoError(b, called.Export("m", "double", double))
	service := gen.ProcessID{Name: "double", Node: gen.Atom(called.Name())}
	for name, call := range map[string]func() error{
		"service":  func() error { return caller.Call(b.Context(), service, 1, etf.OK(new(int))) },
		"function": func() error { return caller.RPC(b.Context(), called.Name(), "m", "double", new(int), 1) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				require.NoError(b, call())
			}
		})
	}
}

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
