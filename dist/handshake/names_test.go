package handshake

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCompareNames covers a peer that reports a different name from the one dialed, and checks whether it is considered
// the same node.
func TestCompareNames(t *testing.T) {
	for _, c := range []struct {
		dialed, own string
		isLocal     bool
		same        bool
		hint        string
	}{
		{dialed: "shop@10.0.0.1", own: "shop@h1.internal", same: true,
			hint: "use that name, or start the node with -name shop@10.0.0.1"},
		{dialed: "shop@web1", own: "shop@WEB1", same: true, hint: "start the node with -sname shop@web1"},
		{dialed: "shop@localhost", own: "shop@127.0.0.1", isLocal: true, same: true, hint: "use that name"},
		{dialed: "shop@127.0.0.1", own: "shop@10.0.0.1", isLocal: true, same: true, hint: "use that name"},
		{dialed: "shop@10.0.0.1", own: "shop@127.0.0.1", isLocal: true, same: true, hint: "tasks.SERVICE"},
		{dialed: "shop@10.0.0.1", own: "shop@127.0.0.1",
			hint: "other hosts can't use that name: start the node with -name shop@10.0.0.1"},
		{dialed: "shop@db1.test", own: "shop@localhost", hint: "other hosts can't use that name"},
		{dialed: "shop@10.0.9.9", own: "shop@10.0.0.1", same: true, hint: "a headless service in Kubernetes"},
		{dialed: "shop@10.0.0.1", own: "billing@10.0.0.1", hint: "another node is listening on that port"},
		{dialed: "shop@10.0.0.1", own: "shop", hint: "another node is listening on that port"},
		{dialed: "shop@10.0.0.1", own: "\x1b[2J", hint: "another node is listening on that port"},
	} {
		same, hint := compareNames(c.dialed, c.own, c.isLocal)
		require.Equal(t, c.same, same, "%s %s", c.dialed, c.own)
		require.Contains(t, hint, c.hint)
	}
}
