package serve

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/node"
)

// Each caller has many requests in flight, with and without an alias. Small replies overtake the large ones of other callers.
func TestRepliesOfAnySizeReachEachCallerInOrder(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "24" {
			return // the release has no aliases
		}
		b := c.Beam("a")
		g := c.GoNode("go")
		blob := func(_ context.Context, size int) ([]byte, error) { return make([]byte, size), nil }
		require.NoError(t, node.Serve(g, "blob", blob, node.Workers(1), node.Queue(1000)))
		harness.Connect(t, g, b)
		harness.Eval(t, b, "[true]", `
			Request = fun(_) ->
				Tag = case rand:uniform(2) of 1 -> make_ref(); 2 -> [alias | alias()] end,
				Size = case rand:uniform(10) of 1 -> rand:uniform(4000000); _ -> 1 end,
				{blob, '%s'} ! {'$gen_call', {self(), Tag}, Size},
				erlang:yield(),
				Tag
			end,
			Caller = fun(I) ->
				rand:seed(exsss, %d + I),
				Tags = lists:map(Request, lists:seq(1, 30)),
				Tags =:= [receive {Tag, {ok, _}} -> Tag end || _ <- Tags]
			end,
			Callers = [erpc:send_request(node(), erlang, apply, [Caller, [I]]) || I <- lists:seq(1, 8)],
			lists:usort([erpc:receive_response(C) || C <- Callers])`, g.Name(), harness.Seed(t))
	})
}
