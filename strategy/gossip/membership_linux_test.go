package gossip

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReceivesMoreGroupsThanOneSocketCanJoin(t *testing.T) {
	const sockets, limit = 3, 20 // limit is the default of net.ipv4.igmp_max_memberships
	s := local(t, freePort(t), "")
	for group := netip.MustParseAddr("239.77.0.1"); len(s.Groups) < sockets*limit; group = group.Next() {
		s.Groups = append(s.Groups, group)
	}
	n, err := s.open(t.Context())
	require.NoError(t, err)
	defer n.close()
	requireAllGroups := func() {
		require.Len(t, n.destinations, len(s.Groups))
		require.LessOrEqual(t, len(n.members), sockets, "each socket is filled before the next is opened")
		for _, d := range n.destinations {
			require.NoError(t, n.sendTo(d, newCodec("").encode(Heartbeat, "a@h")))
			require.Equal(t, d.to.Addr(), (<-n.packets).To)
		}
	}
	requireAllGroups()

	// Other groups only fit into the same sockets if the previous ones have been left.
	n.wanted = []string{"vanished0"}
	n.refresh()
	for i := range s.Groups {
		s.Groups[i] = netip.AddrFrom4([4]byte{239, 78, 0, byte(i + 1)})
	}
	n.wanted = []string{"127.0.0.1"}
	n.refresh()
	requireAllGroups()

	n.close()
	for _, socket := range n.members {
		require.ErrorIs(t, socket.Close(), net.ErrClosed)
	}
}
