package cluster

import (
	"context"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/internal/otp/evaluate"
)

// evaluateOnNewNode starts an Erlang node, runs a program there as the product would, and returns the result as text.
func evaluateOnNewNode(t *testing.T, c *harness.Cluster, text string) string {
	a, g := c.Beam("a"), c.GoNode("go")
	call := func(ctx context.Context, module, function string, result any, args ...any) error {
		return g.RPC(ctx, a.Name(), module, function, result, args...)
	}
	program := evaluate.Program{Name: "test.erl", Files: fstest.MapFS{"test.erl": {Data: []byte(text)}}}
	var result any
	require.NoError(t, program.Run(harness.Context(t), call, nil, &result))
	return etf.Format(result)
}

// The results arrive at about the same time as the timeouts, which crashes the VM if Within uses receive ... after. Other
// messages precede each result, so that a caller is often preempted while it matches one. The number of callers varies,
// because the crash depends on the load. No timer may leave a message in a caller's mailbox.
func TestNodeSurvivesResultsThatRaceTheirTimeouts(t *testing.T) {
	const program = `%% Uses: reach.erl - Within
		Caller = fun() ->
			Self = self(),
			Within(5, fun() ->
				timer:sleep(erlang:phash2(Self, 5)),
				lists:zipwith(fun erlang:send/2, lists:duplicate(300, Self), lists:duplicate(300, other))
			end),
			{messages, Messages} = process_info(self(), messages),
			exit({messages, lists:usort(Messages) -- [other]})
		end,
		Race = fun(Count) ->
			Callers = [spawn_monitor(Caller) || _ <- lists:seq(1, Count)],
			[receive {'DOWN', Monitor, _, _, Reason} -> Reason end || {_, Monitor} <- Callers]
		end,
		lists:usort(lists:flatmap(Race, lists:seq(2, 50, 2))).`
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		require.Equal(t, "[{messages,[]}]", evaluateOnNewNode(t, c, program))
	})
}

// The function that the program passes to Await arranges the mailbox before it receives, which fixes the order of events.
func TestAwaitPrefersMessagesAndRemovesItsTimer(t *testing.T) {
	const program = `%% Uses: await.erl - Await
		ReceiveReply = fun(Expired) -> receive reply -> reply; Expired -> Expired end end,
		%% Waits for the timer, and then puts the reply before or behind its message.
		Arranged = fun(Order) ->
			put(order, Order),
			fun(Expired) ->
				case erase(order) of
					reply_first -> receive Expired -> self() ! reply, self() ! Expired end;
					timer_first -> receive Expired -> self() ! Expired, self() ! reply end;
					undefined -> ok
				end,
				ReceiveReply(Expired)
			end
		end,
		AwaitEarlierReply = fun(Timeout) -> self() ! reply, Await(Timeout, ReceiveReply) end,
		self() ! unrelated,
		[
			Await(0, ReceiveReply),
			AwaitEarlierReply(0),
			AwaitEarlierReply(infinity),
			Await(0, Arranged(reply_first)),
			Await(0, Arranged(timer_first)),
			Await(1, ReceiveReply),
			process_info(self(), messages)
		].`
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		const want = "[timeout,{ok,reply},{ok,reply},{ok,reply},{ok,reply},timeout,{messages,[unrelated]}]"
		require.Equal(t, want, evaluateOnNewNode(t, c, program))
	})
}
