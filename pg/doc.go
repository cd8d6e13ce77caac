// Package pg lets Go processes join the process groups of Erlang's pg module (OTP 23 and later):
//
//	groups, err := pg.Open(n, "pg")
//	err = groups.Join("workers", box.PID())
//	pids := groups.Members("workers")
//
// On any connected Erlang node that runs the same scope, pg:get_members(<<"workers">>) returns the same
// members.
//
// A process leaves its groups when it exits or its node disconnects. Membership is eventually consistent:
// each node keeps its own copy, so two nodes may briefly see different members.
//
// # Scopes that start late
//
// A scope finds the scopes that are running when it opens, or when their nodes connect. An Erlang scope that starts later
// announces itself only to nodes(), which lists a Go node only if [gonode/node.Config.Visible] is set. Other Go nodes poll for it.
// The interval is 1/150 of the time since the node connected or its previous scope exited, but between 10 ms and a second. So a
// scope that starts 10 seconds after the connection is found within 67 ms and a round trip, and any scope within a second and a
// round trip. A hidden Erlang node is polled once a second.
//
// Until then, the two nodes don't see each other's members, and Phoenix.PubSub broadcasts don't pass between them. Afterwards,
// joins and leaves arrive without delay.
package pg
