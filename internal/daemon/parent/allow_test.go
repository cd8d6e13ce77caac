package parent

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node/nodetest"
)

func TestAllowListMatchesNodesNamesAndHosts(t *testing.T) {
	require.True(t, isAllowed("staging@db1", nil))
	entries := []string{"web@db1", "ops@", "db2"}
	for peer, want := range map[string]bool{
		"web@db1": true, "ops@db3": true, "staging@db2": true, "db2": true,
		"web@db3": false, "staging@db1": false, "db2@db1": false, "db1": false, "ops": false,
	} {
		require.Equal(t, want, isAllowed(peer, entries), peer)
	}
}

func TestNeighborsShareASubnet(t *testing.T) {
	subnets := []net.Addr{
		&net.IPNet{IP: net.IPv4(10, 9, 0, 1), Mask: net.CIDRMask(24, 32)},
		&net.IPNet{IP: net.IPv4(10, 8, 0, 1), Mask: net.CIDRMask(24, 32)},
	}
	for _, tt := range []struct {
		peer, dialed string
		want         bool
	}{
		{"10.9.0.7", "", true},
		{"10.8.0.7", "", true},
		{"10.7.0.7", "", false},
		{"10.9.0.7", "10.9.0.1", true},
		{"10.8.0.7", "10.9.0.1", false},
	} {
		dialed, _ := netip.ParseAddr(tt.dialed)
		require.Equal(t, tt.want, isNeighbor(netip.MustParseAddr(tt.peer), dialed, subnets), tt)
	}
}

// connFrom is a connection from an address.
type connFrom struct {
	net.Conn
	address string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.address)} }

func TestCheckIPFollowsTheParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, parent := nodetest.Pair(t)
		var checkIP atomic.Bool
		require.NoError(t, parent.Node.Export("application", "get_env", func(_, _ gen.Atom, _ bool) bool { return checkIP.Load() }))
		l := newAllowList(gen.Atom(parent.Name()))
		l.start(t.Context(), n, nil)
		local, remote := connFrom{address: "127.0.0.1"}, connFrom{address: "203.0.113.7"}
		require.True(t, l.allowsAddress(t.Context(), remote))

		checkIP.Store(true)
		require.False(t, l.allowsAddress(t.Context(), remote))
		require.True(t, l.allowsAddress(t.Context(), local))

		checkIP.Store(false)
		parent.Disconnect()
		require.False(t, l.allowsAddress(t.Context(), remote), "the last setting applies")
	})
}
