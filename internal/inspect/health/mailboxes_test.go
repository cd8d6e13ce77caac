package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplainDescribesActivityFromStack(t *testing.T) {
	for stack, want := range map[string]string{
		"prim_inet:recv0/3 Elixir.Shop.Pay:charge/2":                                       "is waiting for data from the network",
		"gen:do_call/4 gen_statem:call_dirty/4 ssl_gen_statem:call/2 Elixir.Shop.Pay:f/1":  "is waiting for data from the network",
		"httpc:handle_answer/5 Elixir.Shop.Pay:charge/2":                                   "is waiting for data from the network",
		"Elixir.DBConnection.Holder:checkout_call/5 Elixir.DBConnection.Holder:checkout/2": "is waiting for a database connection from the pool",
		"Elixir.NimblePool:checkout!/4 Elixir.Finch.HTTP1.Pool:request/6":                  "is waiting for a connection from a pool",
		"Elixir.Finch.HTTP2.Pool:response_waiting_loop/5":                                  "is waiting for data from the network",
		"Elixir.Shop.Stock.Gonode.Call:do_call/3":                                          "is waiting for a reply from another process",
		"gen:do_call/4 gen_server:call/3":                                                  "is waiting for a reply from another process",
		"gen_server:loop/7 proc_lib:init_p/5":                                              "is receiving messages faster than it can handle them",
		"timer:sleep/1":                                                                    "is sleeping",
		"Elixir.Process:sleep/1 Elixir.Shop.Orders:handle_info/2":                          "is sleeping",
		"Elixir.Shop.Orders:sum/1":                                                         "is busy",
		"":                                                                                 "is receiving messages faster than it can handle them",
	} {
		why, fix, _ := explain(Mailbox{Name: "Elixir.Shop.Orders", Stack: strings.Fields(stack)})
		require.Contains(t, why, "Shop.Orders "+want)
		require.NotEmpty(t, fix)
	}
	why, _, _ := explain(Mailbox{Name: "x", Stack: []string{"x:loop/1"}, Waits: true})
	require.Contains(t, why, "ignoring all others")
}

func TestExplainDoesNotBlameCodeThatRunsHungCallback(t *testing.T) {
	for _, tt := range []struct{ stack, want string }{
		{"link:handle_event/4 gen_statem:loop_state_callback/11", "is waiting for a specific message"},
		{"gen:do_call/4 gen_server:call/3 poolboy:transaction/3", "is waiting for a reply from another process"},
		{"gen:do_call/4 gen_server:call/3 poolboy:checkout/3 poolboy:transaction/3", "is waiting for a connection from a pool"},
		{"prim_inet:recv0/3 Elixir.Shop.Pay:charge/2 Elixir.NimblePool:checkout!/4", "is waiting for data from the network"},
		{"gen_statem:loop_receive/3", "is receiving messages faster"},
		{"gen_statem:loop/3", "is receiving messages faster"},
	} {
		why, _, _ := explain(Mailbox{Name: "orders", Stack: strings.Fields(tt.stack), Waits: true})
		require.Contains(t, why, "orders "+tt.want, tt.stack)
	}
}

func TestExplainFollowsCallChain(t *testing.T) {
	calls := []string{"gen:do_call/4", "gen_server:call/3"}
	sleeps := []string{"timer:sleep/1", "pay:charge/1"}
	for want, next := range map[string][]Mailbox{
		"orders is waiting for a reply from pay, which is sleeping instead of handling messages.": {{Name: "pay", Stack: sleeps}},
		"orders is waiting for a reply from stock, which is waiting for a reply from pay, which is sleeping instead of handling messages.": {
			{Name: "stock", Stack: calls}, {Name: "pay", Stack: sleeps},
		},
		"orders is waiting for a reply from pay, which is waiting for data from the network.": {
			{Name: "pay", Stack: []string{"gen:do_call/4", "ssl_gen_statem:call/2"}}, {Name: "<0.173.0>", Stack: []string{"gen_statem:loop/3"}},
		},
		"orders is waiting for a reply from pay on b@h, which hasn't replied.": {{Name: "pay on b@h"}},
		"orders is waiting for a reply from pay, which is waiting for a reply from orders. This is a deadlock.": {
			{Name: "pay", Stack: calls}, {Name: "orders", Stack: calls},
		},
	} {
		why, fix, cause := explain(Mailbox{Name: "orders", Stack: calls, Waits: true, Calls: next})
		require.Equal(t, want, why)
		require.NotEmpty(t, fix)
		if strings.Contains(want, "is sleeping") {
			require.Equal(t, sleeps, cause.Stack)
		}
	}
}

func TestMayBeStuck(t *testing.T) {
	calls := []string{"gen:do_call/4"}
	for _, tt := range []struct {
		mailbox Mailbox
		want    bool
	}{
		{Mailbox{Name: "orders", Messages: 1, Waits: true, Stack: calls}, true},
		{Mailbox{Name: "orders", Messages: 1, Stack: calls}, false},
		{Mailbox{Name: "<0.7.0>", Messages: 2, Waits: true, Stack: calls}, false},
		{Mailbox{Name: "<0.7.0>", Messages: 200, Waits: true, Stack: calls}, true},
		{Mailbox{Name: "shell", Messages: 200, Waits: true, Stack: []string{"shell:get_command1/5"}}, false},
	} {
		require.Equal(t, tt.want, tt.mailbox.mayBeStuck(), tt.mailbox)
	}
}

func TestMailboxesWithSameCauseAreReportedOnce(t *testing.T) {
	calls := []string{"gen:do_call/4"}
	sleeps := []string{"timer:sleep/1"}
	s := Sample{Mailboxes: []Mailbox{
		{Name: "orders", Messages: 300, Waits: true, Stack: calls, Calls: []Mailbox{{Name: "pay"}}},
		{Name: "pay", Messages: 2, Waits: true, Stack: sleeps},
		{Name: "mailer", Messages: 2, Waits: true, Stack: sleeps},
		{Name: "stock", Messages: 1, Waits: true, Stack: sleeps},
		{Name: "logger", Messages: 1},
	}}
	node := healthyNode("a@h", sampled(s, s, s))
	require.Equal(t, []string{
		"orders on a has 300 messages in its mailbox", "mailer on a has 2 messages in its mailbox", "stock on a has 1 message in its mailbox",
	}, texts(Find(Cluster{Nodes: []Node{node}})))
}

func TestDeadlockIsReportedAsSevere(t *testing.T) {
	calls := []string{"gen:do_call/4"}
	chain := []Mailbox{{Name: "pay", Stack: calls}, {Name: "orders", Stack: calls}}
	s := Sample{Mailboxes: []Mailbox{{Name: "orders", Messages: 1, Waits: true, Stack: calls, Calls: chain}}}
	require.Equal(t, []string{"bad mailbox: orders on a has 1 message in its mailbox"}, verdicts(healthyNode("a@h", sampled(s, s, s))))
}

func TestBacklogIsSevereOnlyIfStuckOrCallersFail(t *testing.T) {
	for _, tt := range []struct {
		name            string
		messages        [3]int64
		work            int64 // reductions between two samples
		callers, stayed int64
		want            string
	}{
		{name: "a nightly import", messages: [3]int64{19000, 17000, 15000}, work: 50000, callers: 0, stayed: 0, want: Warn},
		{name: "one caller waits for the import", messages: [3]int64{19000, 17000, 15000}, work: 50000, callers: 1, stayed: 1, want: Warn},
		{name: "casts arrive faster than they are handled", messages: [3]int64{15000, 17000, 19000}, work: 50000, callers: 0, stayed: 0, want: Warn},
		{name: "a timer fires during a long query", messages: [3]int64{1, 1, 1}, work: 0, callers: 0, stayed: 0, want: Warn},
		{name: "a short queue that moves", messages: [3]int64{40, 30, 45}, work: 50000, callers: 45, stayed: 1, want: ""},
		{name: "a throttled batch", messages: [3]int64{15, 15, 15}, work: 50, callers: 16, stayed: 12, want: Warn},
		{name: "no caller is served", messages: [3]int64{15, 15, 15}, work: 0, callers: 16, stayed: 16, want: Bad},
		{name: "a long mailbox is stuck", messages: [3]int64{20000, 20000, 20000}, work: 3, callers: 0, stayed: 0, want: Bad},
		{name: "callers give up", messages: [3]int64{150, 300, 450}, work: 50000, callers: 100, stayed: 70, want: Bad},
		{name: "callers give up, with little traffic", messages: [3]int64{10, 15, 20}, work: 0, callers: 3, stayed: 2, want: Bad},
	} {
		var samples []Sample
		for i, messages := range tt.messages {
			m := Mailbox{Name: "orders", Messages: messages, Reductions: int64(i) * tt.work, Waits: true, Stack: []string{"timer:sleep/1"}}
			s := Sample{Mailboxes: []Mailbox{m}}
			if tt.callers > 0 {
				s.Groups = []WaitingGroup{{Mailbox: Mailbox{Calls: []Mailbox{m}}, Count: tt.callers, Stayed: tt.stayed}}
			}
			samples = append(samples, s)
		}
		var got []string
		for _, p := range Find(Cluster{Nodes: []Node{healthyNode("a@h", sampled(samples...))}}) {
			got = append(got, p.Level)
			require.Equal(t, KindMailbox, p.Kind, tt.name)
			require.Equal(t, tt.name == "a nightly import", strings.Contains(p.Why, "will be gone in about 75 s"), tt.name)
		}
		require.Equal(t, tt.want, strings.Join(got, " "), tt.name)
	}
}
