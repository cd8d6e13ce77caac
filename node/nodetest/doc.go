// Package nodetest provides utilities for testing services without Erlang. It starts nodes that are connected in
// memory, and a peer that calls them the way Elixir does:
//
//	func TestGreeter(t *testing.T) {
//		n, peer := nodetest.Pair(t)
//		if err := start(n); err != nil { // the program's own setup code
//			t.Fatal(err)
//		}
//		peer.Call("greeter", `"Ada"`).Returns(`{:ok, "Hello, Ada"}`)
//		peer.Call("greeter", `""`).Returns(`{:error, "who?"}`)
//	}
//
// A Go string is parsed as an Elixir term, so an Elixir string needs its own quotes. The [Peer] can also stream, upload,
// cast and monitor. [CheckModule] fails a test if the service's Elixir module is out of date.
//
// Nodes write to the test's log and shut down when the test finishes. Tests can run in parallel.
//
// # Faults
//
// A [Task] is a call that runs in the background. Use one to test what happens when the caller exits or disconnects
// before the reply arrives:
//
//	task := peer.Async("slow", `%{id: 7}`)
//	<-started // the function is running
//	task.End()
//	<-canceled // its context has been canceled
//
// [Peer.Disconnect], [Peer.Suspend] and [Peer.Delay] simulate network failures.
//
// # Time
//
// The package works with testing/synctest, so timeouts take no real time. There is one restriction, because Ergo
// reuses its timers: if tests start Ergo actors, or have actors make calls, keep the tests that use synctest in a
// separate package from those that do not.
//
// # Erlang
//
// [Erlang] starts a real Erlang node as the peer, which is used in the same way. [NewCluster] runs several Erlang and Go nodes,
// which can connect to each other, and can be stopped, killed and restarted. [Cluster.Split] and [Cluster.Heal] simulate a netsplit
// between them. Erlang and Cluster.Start skip the test if Erlang is not installed.
package nodetest
