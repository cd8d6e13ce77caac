package node_test

import (
	"iter"
	"slices"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// forwardCall makes router forward the call of a process on another node, which isn't connected to n. It returns the reply.
func forwardCall(t *testing.T, n *node.Node, router *nodetest.Peer, caller *node.Mailbox, name gen.Atom, request any) any {
	t.Helper()
	call := etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{caller.PID(), gen.Atom("tag")}, request}
	require.NoError(t, router.Node.Send(t.Context(), gen.ProcessID{Name: name, Node: gen.Atom(n.Name())}, call))
	reply, err := caller.Receive(t.Context())
	require.NoError(t, err)
	return reply.Body.(etf.Tuple)[1]
}

// mailboxOn starts a node with a mailbox. The node has no connections.
func mailboxOn(t *testing.T, name string) *node.Mailbox {
	t.Helper()
	box, err := nodetest.Start(t, func(c *node.Config) { c.Name = name }).Mailbox("")
	require.NoError(t, err)
	return box
}

func TestForwardedCallNeedsThePermissionOfItsRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, router := nodetest.Pair(t, func(c *node.Config) {
			c.Permissions = []node.Permission{
				{Nodes: []string{"peer*"}, Functions: []string{"prices:get"}},
				{Nodes: []string{"admin@*"}, Functions: []string{"prices:set"}},
			}
		})
		require.NoError(t, node.ServeMethods(n, "prices", node.Methods{"get": func() int { return 7 }, "set": func() {}}))
		admin := mailboxOn(t, "admin@127.0.0.1")

		require.Equal(t, "{ok,7}", etf.Format(forwardCall(t, n, router, admin, "prices", gen.Atom("get"))))
		refusal := etf.Format(forwardCall(t, n, router, admin, "prices", gen.Atom("set")))
		require.Contains(t, refusal, router.Name()+" has no permission")
	})
}

func TestForwardedCallOpensStreamForItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, router := nodetest.Pair(t)
		one := func() iter.Seq[int] { return slices.Values([]int{1}) }
		require.NoError(t, node.ServeMethods(n, "numbers", node.Methods{"one": one}))
		reader := mailboxOn(t, "reader@127.0.0.1")

		var stream gen.PID
		require.NoError(t, etf.Convert(forwardCall(t, n, router, reader, "numbers", gen.Atom("one")), etf.OK(&stream)))
		var items []int
		require.NoError(t, reader.Call(t.Context(), stream, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, etf.OK(&items)))
		require.Equal(t, []int{1}, items)
	})
}

func TestForwardedRPCNeedsThePermissionOfItsRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, router := nodetest.Pair(t, func(c *node.Config) { c.Permissions = []node.Permission{{Nodes: []string{"admin@*"}}} })
		require.NoError(t, n.Export("prices", "reset", func() {}))
		admin := mailboxOn(t, "admin@127.0.0.1")

		request := etf.Tuple{gen.Atom("call"), gen.Atom("prices"), gen.Atom("reset"), etf.List{}, admin.PID()}
		require.Contains(t, etf.Format(forwardCall(t, n, router, admin, "rex", request)), "not_allowed")
	})
}
