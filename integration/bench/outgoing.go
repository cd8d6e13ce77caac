package main

// outgoingTable compares the calls that a peer makes: Node.Call with gen_server:call, and Node.RPC with erpc:call.
func outgoingTable(o options) *table {
	const module = "gonode_bench_outgoing:"
	return newTable("calls from the peer to an Erlang node", o.beamAndGo(""), []workload{
		{module + "outgoing_call", 4000, "1 caller of a gen_server", "k/s", 1, 1},
		{module + "outgoing_call_by_64", 300, "64 callers of a gen_server", "k/s", 64, 1},
		{module + "outgoing_rpc", 4000, "1 caller of a function", "k/s", 1, 1},
		{module + "outgoing_rpc_by_64", 300, "64 callers of a function", "k/s", 64, 1},
	})
}
