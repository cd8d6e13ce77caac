package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/phoenix"
)

func TestSyncWaitsForMembersOfErlangNodes(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		g := c.GoNode("go", harness.Quietly)
		a, hung, bare := c.Beam("a"), c.Beam("hung", harness.Hidden), c.Beam("bare")
		harness.StartPG(t, a)
		harness.Eval(t, a, "ok", "pg:join(web, gonode_test:recorder(web))")
		harness.Connect(t, g, a, hung, bare)
		require.NoError(t, hung.Stop())
		defer hung.Cont()

		scope := openPG(t, g)
		require.NoError(t, scope.Sync(harness.Context(t)))
		require.Len(t, scope.Members(etf.Atom("web")), 1)
		harness.RequireQuiet(t, a)
		harness.RequireQuiet(t, bare)
	})
}

// Erlang doesn't announce a new scope to a Go node that isn't visible.
func TestPubSubAndPresenceThatStartAfterConnectionAreFound(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		g := c.GoNode("go", harness.Quietly)
		a := c.Beam("a")
		app, err := phoenix.Open(g)
		require.NoError(t, err)
		ps := app.PubSub("MyApp.PubSub")
		sub := ps.Subscribe(t.Context(), "room:42")
		harness.Connect(t, g, a)
		tracked := make(chan any, 1)
		go func() { // exits with the test, at the latest
			entry, err := app.Presence("MyAppWeb.Presence").Track(t.Context(), "room:7", "geo", struct{}{})
			if err == nil {
				t.Cleanup(entry.Close)
			}
			tracked <- err
		}()

		harness.StartPubSub(t, a, "2.2", 1)
		harness.Eval(t, a, "true", "is_pid('Elixir.MyAppWeb.Presence':start())")
		require.NoError(t, ps.Wait(harness.Context(t)))
		awaitSubscriber(t, a, g.Name())
		harness.Eval(t, a, "ok", `gonode_phoenix:stream(%s, <<"room:42">>, 1, 3)`, harness.PubSub)
		requireStream(t, sub, 1, 3)
		require.Nil(t, harness.Receive(t, tracked))
		harness.Eval(t, a, "1", `map_size('Elixir.MyAppWeb.Presence':list(<<"room:7">>))`)
		harness.RequireQuiet(t, a)
	})
}
