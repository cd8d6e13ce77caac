package gossip

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupsAreLeftWhenInterfaceIsNoLongerUsed(t *testing.T) {
	s := local(t, freePort(t), "a@h")
	n, err := s.open(t.Context())
	require.NoError(t, err)
	defer n.close()
	joined := n.destinations
	require.Len(t, joined, 2)
	join := func(d destination) error {
		return n.conn.JoinGroup(&net.Interface{Index: d.index, Name: d.name}, net.UDPAddrFromAddrPort(d.to))
	}

	n.refresh()
	for _, d := range joined {
		require.Error(t, join(d), "the socket is still a member of %v", d)
	}

	n.wanted = []string{"vanished0"}
	n.refresh()
	for _, d := range joined {
		require.NoError(t, join(d), "the socket has left %v", d)
	}
}
