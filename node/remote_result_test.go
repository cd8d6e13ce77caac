package node_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestResultIsCheckedBeforeAnythingIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := nodetest.Pair(t)
		var runs atomic.Int32
		deleteAll := func() int32 { return runs.Add(1) }
		require.NoError(t, n.Export("shop", "delete", func() etf.Tuple { return etf.Tuple{etf.Atom("ok"), deleteAll()} }))
		require.NoError(t, node.ServeMethods(n, "shop", node.Methods{"delete": deleteAll}))
		box, err := n.Mailbox("")
		require.NoError(t, err)

		shop, request := etf.Atom("shop"), etf.Atom("delete")
		for name, call := range map[string]func(result any) error{
			"Node.RPC":     func(result any) error { return n.RPC(t.Context(), n.Name(), "shop", "delete", result) },
			"Node.Call":    func(result any) error { return n.Call(t.Context(), shop, request, result) },
			"Mailbox.Call": func(result any) error { return box.Call(t.Context(), shop, request, result) },
		} {
			runs.Store(0)
			for _, result := range []any{
				7, "order", []any{7}, map[string]int{}, struct{}{}, (*int)(nil),
				etf.OK(7), etf.OK((*int)(nil)), etf.OK(etf.FromJSON(7)), etf.FromJSON(nil),
				etf.DisallowUnknownFields(7), etf.DisallowMisspelledFields(7), etf.WithErlangSyntax(etf.OK(7)),
			} {
				require.ErrorContains(t, call(result), "pass a non-nil pointer", "%s with %#v", name, result)
				require.Zero(t, runs.Load(), "%s with %#v", name, result)
			}
			for _, result := range []any{
				nil, new(any), new(etf.Raw), etf.OK(nil), etf.OK(new(int)), etf.DisallowUnknownFields(etf.OK(nil)),
			} {
				require.NoError(t, call(result), "%s with %#v", name, result)
			}
		}
	})
}
