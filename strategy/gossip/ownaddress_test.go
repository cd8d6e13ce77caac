package gossip

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

func TestAddressInNameSelectsInterface(t *testing.T) {
	up := func(name, address string, flags net.Flags) iface {
		return iface{Interface: net.Interface{Name: name, Flags: flags | net.FlagUp}, addrs: addrs(address)}
	}
	lo, private := up("lo", "127.0.0.1", net.FlagLoopback), up("private", "10.9.0.1", net.FlagMulticast)
	shared, tunnel := up("shared", "10.8.0.1", net.FlagMulticast), up("tunnel", "10.7.0.1", net.FlagPointToPoint)
	used := func(n *network, all ...iface) (names []string) {
		n.limitToOwnNetwork(all)
		_ = choose(all, n.wanted, net.FlagMulticast)
		for _, f := range all {
			if f.used {
				names = append(names, f.Name)
			}
		}
		return names
	}
	for host, want := range map[string][]string{
		"10.9.0.1":  {"private"},
		"10.7.0.1":  {"tunnel"},
		"192.0.2.1": {"private", "shared"}, // behind NAT
		"127.0.0.1": {"private", "shared"},
		"db1":       {"private", "shared"},
	} {
		require.Equal(t, want, used(&network{host: host}, lo, private, shared, tunnel), host)
	}
	listed := &network{host: "10.9.0.1", wanted: []string{"shared"}}
	require.Equal(t, []string{"shared"}, used(listed, lo, private, shared))

	n := &network{host: "10.9.0.1"}
	require.Equal(t, []string{"shared"}, used(n, lo, shared))
	require.Equal(t, []string{"private"}, used(n, lo, private, shared), "the address has appeared")
	require.Empty(t, used(n, lo, shared), "the address has disappeared")
}

func TestListeningStrategyKnowsAddressInName(t *testing.T) {
	const name = "go@10.9.0.1"
	host := func(s *Strategy, local strategy.Local) string {
		s.Port, s.MulticastInterfaces = freePort(t), []string{loopbackName(t)}
		n, err := s.open(strategy.WithLocal(t.Context(), local))
		require.NoError(t, err)
		defer n.close()
		return n.host
	}
	require.Equal(t, "10.9.0.1", host(&Strategy{}, strategy.Local{Name: name}))

	silent, err := Kinds()[0].Options().Make(strategy.Env{Self: name, Silent: true})
	require.NoError(t, err)
	require.Equal(t, "10.9.0.1", host(silent.(*Strategy), strategy.Local{}), "as in gonode discover")
}
