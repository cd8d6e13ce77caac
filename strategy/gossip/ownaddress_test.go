package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

func upIface(name, address string, flags net.Flags) iface {
	return iface{Interface: net.Interface{Name: name, Flags: flags | net.FlagUp}, addrs: addrs(address)}
}

var (
	loIface      = upIface("lo", "127.0.0.1", net.FlagLoopback)
	privateIface = upIface("private", "10.9.0.1", net.FlagMulticast)
	sharedIface  = upIface("shared", "10.8.0.1", net.FlagMulticast)
	tunnelIface  = upIface("tunnel", "10.7.0.1", net.FlagPointToPoint)
)

// fakeHost is a node's host with its DNS and its default route.
type fakeHost struct {
	network
	route netip.Addr

	mu      sync.Mutex // guards the fields below
	answer  string     // addresses, "missing", "down" or "silent"
	lookups int
}

func newFakeHost(t *testing.T, answer, route string) *fakeHost {
	h := &fakeHost{answer: answer}
	h.s = &Strategy{}
	h.route, _ = netip.ParseAddr(route)
	h.own = &ownNetwork{host: "db1", lookup: h.lookup, routeTo: func(netip.Addr) netip.Addr { return h.route }}
	h.own.start(t.Context())
	t.Cleanup(h.own.stop)
	return h
}

func (h *fakeHost) lookup(ctx context.Context, network, _ string) ([]netip.Addr, error) {
	h.mu.Lock()
	answer := h.answer
	h.lookups++
	h.mu.Unlock()
	switch answer {
	case "silent":
		<-ctx.Done()
		fallthrough
	case "missing", "down":
		return nil, &net.DNSError{IsNotFound: answer == "missing"}
	}
	if strings.Contains(answer, ":") != (network == "ip6") {
		return nil, &net.AddrError{Err: "no suitable address found"}
	}
	return addrs(strings.Fields(answer)...), nil
}

// uses lets a minute pass with the given interfaces, and returns the names of those in use.
func (h *fakeHost) uses(all ...iface) string {
	for range 60 {
		h.own.update(all)
		synctest.Sleep(time.Second)
	}
	_ = h.limitToOwnNetwork(all, net.FlagMulticast)
	_ = choose(all, h.wanted, net.FlagMulticast)
	var names []string
	for _, f := range all {
		if f.used {
			names = append(names, f.Name)
		}
	}
	return strings.Join(names, " ")
}

func (h *fakeHost) setAnswer(answer string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answer = answer
}

func TestNameOrRouteSelectsInterface(t *testing.T) {
	ipv6 := &net.IPNet{IP: net.ParseIP("fd00::1"), Mask: net.CIDRMask(64, 128)}
	dualStack := newIface(privateIface.Interface, []net.Addr{ipv6, &net.IPNet{IP: net.IPv4(10, 9, 0, 1), Mask: net.CIDRMask(24, 32)}})
	onlyIPv6 := newIface(privateIface.Interface, []net.Addr{ipv6})
	vpn := dualStack
	vpn.Interface = tunnelIface.Interface
	both, one := []iface{loIface, privateIface, sharedIface, tunnelIface}, []iface{loIface, sharedIface}
	for _, tt := range []struct {
		name, answer, route string
		all                 []iface
		want                string
	}{
		{"the name beats the route", "10.9.0.1", "10.8.0.1", both, "private"},
		{"an IPv6 address", "fd00::1", "10.8.0.1", []iface{loIface, dualStack, sharedIface}, "private"},
		{"a network without IPv4", "fd00::1", "10.8.0.1", []iface{loIface, onlyIPv6, sharedIface}, "shared"},
		{"an IPv6 address without multicast", "fd00::1", "10.8.0.1", []iface{loIface, vpn, sharedIface}, "shared"},
		{"the same without a route", "fd00::1", "", []iface{loIface, vpn, sharedIface}, "shared"},
		{"a tunnel", "10.7.0.1", "10.8.0.1", both, "tunnel"},
		{"all addresses", "10.8.0.1 10.9.0.1", "10.9.0.1", both, "private"},
		{"behind NAT", "192.0.2.1", "10.9.0.1", both, "private"},
		{"Debian", "127.0.1.1", "10.9.0.1", both, "private"},
		{"no record", "missing", "10.9.0.1", both, "private"},
		{"DNS is down", "down", "10.9.0.1", both, "private"},
		{"DNS is silent", "silent", "10.9.0.1", both, "private"},
		{"an isolated network", "127.0.1.1", "", one, "shared"},
		{"a route without multicast", "127.0.1.1", "10.7.0.1", []iface{loIface, sharedIface, tunnelIface}, "shared"},
		{"two isolated networks", "127.0.1.1", "", both, "lo"},
		{"the network isn't up", "10.9.0.1", "", one, "lo"},
		{"neither is DNS", "down", "", one, "lo"},
	} {
		synctest.Test(t, func(t *testing.T) {
			require.Equal(t, tt.want, newFakeHost(t, tt.answer, tt.route).uses(slices.Clone(tt.all)...), tt.name)
		})
	}
}

func TestOwnNetworkFollowsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, "down", "10.8.0.1")
		require.Equal(t, "shared", h.uses(loIface, privateIface, sharedIface))
		h.setAnswer("10.9.0.1")
		require.Equal(t, "private", h.uses(loIface, privateIface, sharedIface), "DNS is back")
		before := h.lookups
		require.Equal(t, "private", h.uses(loIface, privateIface, sharedIface))
		require.Equal(t, before, h.lookups)
		require.Empty(t, h.uses(loIface, sharedIface), "the address has disappeared")
		h.setAnswer("10.9.0.2")
		require.Equal(t, "private", h.uses(loIface, upIface("private", "10.9.0.2", net.FlagMulticast), sharedIface), "a new lease")
	})
}

func TestListedInterfacesOverrideOwnNetwork(t *testing.T) {
	s := &Strategy{Self: "go@10.9.0.1", Port: freePort(t), MulticastInterfaces: []string{loopbackName(t)}}
	n, err := s.open(t.Context())
	require.NoError(t, err)
	defer n.close()
	require.Equal(t, s.MulticastInterfaces, n.wanted)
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

func TestOnlyNamelessListenerUsesAllNetworks(t *testing.T) {
	require.Nil(t, new(Strategy).ownNetworkOf(""))
	require.Nil(t, (&Strategy{silentName: "gonode@127.0.0.1"}).ownNetworkOf("127.0.0.1"))
	require.NotNil(t, (&Strategy{silentName: "go@10.9.0.1"}).ownNetworkOf("10.9.0.1"))
	require.NotNil(t, (&Strategy{Self: "gonode@127.0.0.1"}).ownNetworkOf("127.0.0.1"))
}
