package cluster

import (
	"fmt"
	"slices"
	"testing"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// nonStrict turns prevent_overlapping_partitions off, and gives connection attempts more time than the tests need.
func nonStrict(o *beam.Options) {
	o.Args = slices.Concat(o.Args, []string{"-kernel", "prevent_overlapping_partitions", "false", "-kernel", "net_setuptime", "60"})
}

// A new node's packets to one member are dropped for a while, so it joins without that member. It still learns the member's names.
func TestNonStrictNodeJoinsWithoutBlockedMember(t *testing.T) {
	eachReleaseOnHosts(t, needs.Erlang(t), func(t *testing.T, on network) {
		h := newFormHosts(t, on, 3, 3, func(h *formHosts) string {
			h.change = nonStrict
			return ""
		})
		start := h.stopLast()
		h.cut(1, 3)

		harness.EvalWithin(t, start(), fmt.Sprintf("['%s']", h.names[1]), "nodes()")
		h.heal(1, 3)
		h.awaitSizes(3)
		h.settle()
		requireSteady(t, h.nodes)
	})
}
