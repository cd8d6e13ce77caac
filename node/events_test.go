package node

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// Replacing subscribe must not affect the other built-in functions, such as unsubscribe.
func TestExportCanReplaceOneBuiltInEventsFunction(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	require.NoError(t, b.Export("Elixir.Cluster.Events", "subscribe", func(gen.PID) gen.Atom { return "mine" }))
	for function, want := range map[string]gen.Atom{"subscribe": "mine", "unsubscribe": "ok"} {
		var got gen.Atom
		require.NoError(t, a.RPC(testContext(t), b.Name(), "Elixir.Cluster.Events", function, &got, mailbox(t, a, "").PID()))
		require.Equal(t, want, got)
	}
}

// The event server's second name belongs to a forwarding process, which must exit when the server does.
func TestMonitorOnAlternateNameFiresWhenEventServerExits(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	second := gen.ProcessID{Name: "cluster_events", Node: gen.Atom(b.Name())}
	subscriber := mailbox(t, a, "")
	require.NoError(t, a.Call(testContext(t), second, etf.Tuple{gen.Atom("subscribe"), subscriber.PID()}, nil))
	_, err := subscriber.Monitor(testContext(t), second)
	require.NoError(t, err)
	roundTrip(t, a, b)

	server, err := b.Runtime().ProcessPID("Elixir.Cluster.Events")
	require.NoError(t, err)
	require.NoError(t, b.Runtime().Kill(server))
	m := nextMessage(t, subscriber)
	require.IsType(t, Down{}, m.Body)
}
