// Package mark tells the Go members of a cluster from its other hidden nodes.
//
// The members are the visible nodes, and the Go nodes that are hidden only from Erlang. A Go node learns that about its own peers from
// the handshake; see [gonode/dist.Flags.IsMember]. An Erlang node doesn't keep those flags, so such a Go node leaves a mark on each of
// its Erlang peers: a waiting process with the name gonode_member:NODE.
//
// Programs read the marks with members.erl of package evaluate, and so does [List]. The Erlang library has gonode_events_peers.
package mark

import (
	"context"
	"embed"
	"slices"

	"gonode/etf"
	"gonode/internal/otp/evaluate"
)

const prefix = "gonode_member:"

//go:embed *.erl syntax
var programs embed.FS

// Set marks the Go node self as a member on the Erlang node that call reaches. The mark lasts as long as their connection.
func Set(ctx context.Context, call evaluate.Call, self string) error {
	inputs := map[string]any{"Self": etf.Atom(self), "Name": etf.Atom(prefix + self)}
	return evaluate.Program{Files: programs, Name: "mark.erl"}.Run(ctx, call, inputs, nil)
}

// List returns the Go members among the hidden peers of the Erlang node that call reaches.
func List(ctx context.Context, call evaluate.Call) (members []string, err error) {
	err = evaluate.Program{Files: programs, Name: "marked.erl"}.Run(ctx, call, nil, &members)
	return members, err
}

// Reveal moves the Go members from an Erlang node's hidden peers to its visible ones. If [List] fails, the peers in previous, which
// were members the last time, stay members.
func Reveal(ctx context.Context, call evaluate.Call, visible, hidden, previous []string) (members, others []string) {
	marked, err := List(ctx, call)
	if err != nil {
		marked = previous
	}
	members = slices.Clone(visible)
	for _, name := range hidden {
		if slices.Contains(marked, name) {
			members = append(members, name)
		} else {
			others = append(others, name)
		}
	}
	return members, others
}
