package protocol

import (
	"context"
	"net"
	"slices"
	"strconv"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
)

// protocol lists the operations of the distribution protocol.
var protocol = []struct {
	code        byte
	name        string
	byErlang    bool // an Erlang node sends it to a Go node
	byGo        bool // a Go node sends it to an Erlang node
	first, last int  // the range of Erlang releases that support it; 0 means no limit
}{
	{code: 1, name: "LINK", byErlang: true, byGo: true},
	{code: 2, name: "SEND", byErlang: true, byGo: true},
	{code: 3, name: "EXIT", byErlang: true, byGo: true},
	{code: 4, name: "UNLINK", byErlang: true, byGo: true, last: 25},
	{code: 6, name: "REG_SEND", byErlang: true, byGo: true},
	{code: 7, name: "GROUP_LEADER", byErlang: true},
	{code: 8, name: "EXIT2", byErlang: true, byGo: true},
	{code: 12, name: "SEND_TT", byErlang: true, byGo: true},
	{code: 13, name: "EXIT_TT", byErlang: true},
	{code: 16, name: "REG_SEND_TT", byErlang: true, byGo: true},
	{code: 18, name: "EXIT2_TT"},
	{code: 19, name: "MONITOR_P", byErlang: true, byGo: true},
	{code: 20, name: "DEMONITOR_P", byErlang: true, byGo: true},
	{code: 21, name: "MONITOR_P_EXIT", byErlang: true, byGo: true},
	{code: 22, name: "SEND_SENDER", byErlang: true, byGo: true},
	{code: 23, name: "SEND_SENDER_TT", byErlang: true, byGo: true},
	{code: 24, name: "PAYLOAD_EXIT", byErlang: true, byGo: true},
	{code: 25, name: "PAYLOAD_EXIT_TT", byErlang: true},
	{code: 26, name: "PAYLOAD_EXIT2", byErlang: true, byGo: true},
	{code: 27, name: "PAYLOAD_EXIT2_TT"},
	{code: 28, name: "PAYLOAD_MONITOR_P_EXIT", byErlang: true, byGo: true},
	{code: 29, name: "SPAWN_REQUEST", byErlang: true, byGo: true},
	{code: 30, name: "SPAWN_REQUEST_TT", byErlang: true, byGo: true},
	{code: 31, name: "SPAWN_REPLY", byErlang: true, byGo: true},
	{code: 32, name: "SPAWN_REPLY_TT", byErlang: true, byGo: true},
	{code: 33, name: "ALIAS_SEND", byErlang: true, byGo: true, first: 24},
	{code: 34, name: "ALIAS_SEND_TT", byErlang: true, byGo: true, first: 24},
	{code: 35, name: "UNLINK_ID", byErlang: true, byGo: true, first: 24},
	{code: 36, name: "UNLINK_ID_ACK", byErlang: true, byGo: true, first: 24},
	{code: 37, name: "ALTACT_SIG_SEND", byErlang: true, byGo: true, first: 28},
}

// The test checks which operations of the distribution protocol Erlang nodes and Go nodes send, and that both accept every
// operation. It uses a rawNode for the operations that neither of them sends.
func TestEveryDistributionOperationIsAccepted(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		release, err := strconv.Atoi(c.Release)
		require.NoError(t, err)
		b := c.Beam("b")
		harness.Eval(t, b, "true", "gonode_protocol:target(target)")
		var fromErlang, fromGo, rawToErlang, rawToGo, ignored operations

		newest := dist.Visible &^ (dist.FlagDistHdrAtomCache | dist.FlagFragments) // see operations.add
		oldest := newest &^ (dist.FlagExitPayload | dist.FlagSendSender | dist.FlagAltactSig | dist.FlagUnlinkID)
		for name, flags := range map[string]dist.Flags{"newest": newest, "oldest": oldest} {
			toErlang := flags
			if release >= 26 {
				toErlang |= dist.FlagUnlinkID // mandatory
			}
			address := tap(t, b.DistPort(t), &fromGo, &fromErlang)
			g := c.GoNode(name, harness.Quietly, func(cfg *node.Config) {
				cfg.Flags, cfg.MeshInterval = toErlang, -1
				cfg.Resolve = func(context.Context, string) (string, error) { return address, nil }
			})
			harness.Connect(t, g, b)
			spawnTarget(t, g)
			for _, label := range []string{"none", "17"} {
				requireReceived(t, label, b.EvalTerm(t, "gonode_protocol:signals({target, '"+g.Name()+"'}, "+label+")"))
			}
			requireReceived(t, "none", signalsFromGo(t, g, b, gen.Atom("none")))
			requireReceivedExits(t, "17", "none", signalsFromGo(t, g, b, 17)) // exit signals of Go processes have no token

			rawName := name + "_raw@127.0.0.1"
			address = tap(t, b.DistPort(t), &rawToErlang, &ignored)
			signalsFromRawNode(t, newRawNode(t, rawName, b.Name(), address, toErlang))
			harness.Eval(t, b, "true", "{_, Leader} = process_info(whereis(target), group_leader), node(Leader) =:= '%s'", rawName)
			harness.Eval(t, b, "true", "node(spawn('%s', m, f, [])) =:= '%[1]s'", rawName)

			address = tap(t, g.Addr().(*net.TCPAddr).Port, &rawToGo, &ignored)
			signalsFromRawNode(t, newRawNode(t, rawName, g.Name(), address, flags))
			signalsToRawNode(t, g, rawName)
		}
		for _, o := range protocol {
			known := o.first <= release && (o.last == 0 || release <= o.last)
			require.Equal(t, o.byErlang && known, fromErlang.has(t, o.code), "an Erlang node sends %s", o.name)
			require.Equal(t, o.byGo && known, fromGo.has(t, o.code), "a Go node sends %s", o.name)
			require.Equal(t, known, fromGo.has(t, o.code) || rawToErlang.has(t, o.code), "an Erlang node accepts %s", o.name)
			require.True(t, fromErlang.has(t, o.code) || rawToGo.has(t, o.code), "a Go node accepts %s", o.name)
		}
		harness.RequireQuiet(t, b)
	})
}

// signalsFromRawNode makes a rawNode send all kinds of signals to the target on its peer, with and without a trace
// token.
func signalsFromRawNode(t *testing.T, s *rawNode) {
	t.Helper()
	requireReceived(t, "none", s.signals("target", gen.Atom("none")))
	requireReceived(t, "17", s.signals("target", 17))
}

// signalsToRawNode makes a Go node send requests to a rawNode, so that the Go node receives the signals that only occur
// as responses.
func signalsToRawNode(t *testing.T, g *node.Node, rawName string) {
	t.Helper()
	m, err := g.Mailbox("")
	require.NoError(t, err)
	pid := gen.PID{Node: gen.Atom(rawName), ID: 1, Creation: rawNodeCreation}
	require.NoError(t, m.Link(harness.Context(t), pid))
	require.NoError(t, m.Unlink(pid))
	require.NoError(t, g.RPC(harness.Context(t), rawName, "m", "f", nil)) // a round trip ensures that the unlink was acknowledged
}

// requireReceived requires that received contains one signal of each kind, all with the given trace label.
func requireReceived(t *testing.T, label string, received any) {
	t.Helper()
	requireReceivedExits(t, label, label, received)
}

// requireReceivedExits is like requireReceived, with a different label for exit signals.
func requireReceivedExits(t *testing.T, label, exits string, received any) {
	t.Helper()
	got := []string{}
	for _, message := range received.(etf.List) {
		got = append(got, etf.Format(message))
	}
	want := []string{"{linked," + exits + "}", "{exit2," + exits + "}"}
	for _, kind := range []string{"pid", "name", "alias"} {
		want = append(want, "{"+kind+","+label+"}")
	}
	require.ElementsMatch(t, want, got)
}

// spawnTarget starts an actor called target, which does what gonode_protocol:target/1 does.
func spawnTarget(t *testing.T, g *node.Node) {
	t.Helper()
	require.NoError(t, g.Export("lists", "max", func(list []int) int { return slices.Max(list) }))
	received := etf.List{}
	harness.Spawn(t, g, "target", &harness.Actor{
		OnInit: func(a *harness.Actor) { a.SetTrapExit(true) },
		OnMessage: func(_ *harness.Actor, message any) error {
			received = append(received, harness.SignalIn(message))
			return nil
		},
		OnCall: func(a *harness.Actor, _ gen.PID, _ gen.Ref, request any) (any, error) {
			switch request {
			case gen.Atom("pid"):
				return a.PID(), nil
			case gen.Atom("alias"):
				alias, err := a.CreateAlias()
				return gen.Ref(alias), err
			}
			answer := received
			received = etf.List{}
			return answer, nil
		},
	})
}

// signalsFromGo sends the signals of gonode_protocol:signals/2 to the target on b, except those that a Go node can't send.
func signalsFromGo(t *testing.T, g *node.Node, b *beam.Node, label any) any {
	t.Helper()
	ctx := harness.Context(t)
	if label != gen.Atom("none") {
		ctx = node.WithTraceLabel(ctx, label)
	}
	m, err := g.Mailbox("")
	require.NoError(t, err)
	target := gen.ProcessID{Name: "target", Node: gen.Atom(b.Name())}
	var pid gen.PID
	var alias any
	require.NoError(t, m.Call(ctx, target, gen.Atom("pid"), &pid))
	require.NoError(t, m.Call(ctx, target, gen.Atom("alias"), &alias))
	message := func(kind gen.Atom) any { return etf.Tuple{kind, label} }
	exit := func(kind gen.Atom) any { return etf.Tuple{kind, gen.Atom("none")} }
	require.NoError(t, m.Send(ctx, pid, message("pid")))
	require.NoError(t, m.Send(ctx, target, message("name")))
	require.NoError(t, m.Send(ctx, harness.AliasOf(alias), message("alias")))
	require.NoError(t, m.Link(ctx, pid))
	require.NoError(t, m.Unlink(pid))
	require.NoError(t, m.Exit(pid, exit("exit2")))
	require.NoError(t, g.RPC(ctx, b.Name(), "lists", "max", nil, []int{1, 2}))
	require.NoError(t, m.Link(ctx, pid))
	m.CloseWith(&node.ExitReason{Term: exit("linked")})
	var received any
	require.NoError(t, g.Call(ctx, target, gen.Atom("heard"), &received))
	return received
}
