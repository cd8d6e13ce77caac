package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// firstLookupTime is how long the strategy waits for DNS before it starts. The lookup then continues in the background.
	firstLookupTime = 2 * time.Second

	// While no interface has the host's address, the pause between two lookups doubles from the first to the second value.
	minLookupPause = time.Second
	maxLookupPause = 30 * time.Second
)

// ownNetwork finds the node's own network, which is the only one to use if the user has listed no interfaces. Dialing a
// stranger on another network would let it guess the cookie offline. Its methods must be called from one goroutine.
type ownNetwork struct {
	host    string // the host in the node's name
	lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	routeTo func(netip.Addr) netip.Addr // see sourceFor

	addrs     []netip.Addr // the host's addresses, except for loopback addresses
	isKnown   bool         // addrs is the result of a lookup, even if it is empty
	wasOnHost bool         // an interface has had one of addrs

	pending    chan lookupResult // not nil while a lookup runs
	cancel     context.CancelFunc
	nextLookup time.Time
	pause      time.Duration
}

type lookupResult struct {
	addrs []netip.Addr
	err   error
}

// ownNetworkOf returns the network of a node on the given host, or nil if all networks may be used because nothing is dialed. That
// holds without a node, and for gonode discover with its default name.
func (s *Strategy) ownNetworkOf(host string) *ownNetwork {
	own := newOwnNetwork(host)
	if host == "" || s.silentName != "" && own.isLocal() {
		return nil
	}
	return own
}

func newOwnNetwork(host string) *ownNetwork {
	return &ownNetwork{host: host, lookup: net.DefaultResolver.LookupNetIP, routeTo: sourceFor}
}

// sourceFor returns the address from which this host sends to a destination, or the zero value if it has no route.
func sourceFor(destination netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(destination, DefaultPort))) // sends nothing
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// start looks up the host for the first time. The caller must call stop.
func (o *ownNetwork) start(ctx context.Context) {
	o.beginLookup()
	select {
	case result := <-o.pending:
		o.endLookup(result)
	case <-time.After(firstLookupTime):
	case <-ctx.Done():
	}
}

// stop cancels a lookup that is still running, and waits for it.
func (o *ownNetwork) stop() {
	if o.pending != nil {
		o.cancel()
		<-o.pending
	}
}

// update stores the result of a lookup that has finished. It begins another one if no interface has the host's address, because DNS
// may have been down, or the address may have changed. It doesn't wait, so that slow DNS can't delay heartbeats.
func (o *ownNetwork) update(all []iface) {
	select {
	case result := <-o.pending:
		o.endLookup(result)
	default:
	}
	if o.pending == nil && len(present(all, o.addrs)) == 0 && !time.Now().Before(o.nextLookup) {
		o.beginLookup()
	}
}

func (o *ownNetwork) beginLookup() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan lookupResult, 1)
	o.pending, o.cancel = done, cancel
	go func() { // exits when the resolver gives up, or when stop is called
		defer cancel()
		done <- o.resolve(ctx)
	}()
}

// resolve returns the host's IPv4 addresses, or its IPv6 addresses if it has none. Some DNS servers ignore AAAA queries.
func (o *ownNetwork) resolve(ctx context.Context) lookupResult {
	addrs, err := o.lookup(ctx, "ip4", o.host)
	if failure, ok := errors.AsType[*net.DNSError](err); err == nil || ok && !failure.IsNotFound {
		return lookupResult{addrs, err}
	}
	if addrs, err := o.lookup(ctx, "ip6", o.host); err == nil {
		return lookupResult{addrs: addrs}
	}
	return lookupResult{err: err}
}

func (o *ownNetwork) endLookup(result lookupResult) {
	o.pending = nil
	o.pause = min(max(2*o.pause, minLookupPause), maxLookupPause)
	o.nextLookup = time.Now().Add(o.pause)
	if failure, ok := errors.AsType[*net.DNSError](result.err); ok && (!failure.IsNotFound || len(o.addrs) > 0) {
		return // keep what is known
	}
	var addrs []netip.Addr
	for _, a := range result.addrs {
		if a = a.Unmap(); !a.IsLoopback() {
			addrs = append(addrs, a)
		}
	}
	o.wasOnHost = o.wasOnHost && slices.Equal(addrs, o.addrs)
	o.addrs = addrs
	o.isKnown = true
}

// choose returns the address of the interface to use, or the zero value if it isn't known. flag is the capability that the strategy
// needs, and group is an address to which it sends.
func (o *ownNetwork) choose(all []iface, flag net.Flags, group netip.Addr) netip.Addr {
	routed := o.routeTo(group)
	capable := slices.DeleteFunc(slices.Clone(all), func(f iface) bool { return !f.isCapable(flag) })
	hasIPv4 := slices.ContainsFunc(o.addrs, netip.Addr.Is4)
	candidates := all
	if !hasIPv4 { // an IPv6 name may belong to a VPN that can't carry gossip
		candidates = capable
	}
	if named := present(candidates, o.addrs); len(named) > 0 {
		o.wasOnHost = true
		if slices.Contains(named, routed) { // systemd resolves the machine's name to all of its addresses
			return routed
		}
		return named[0]
	}
	if o.wasOnHost { // another network doesn't replace one that is down
		return o.addrs[0]
	}
	// libcluster uses the interface of the route, which is usually the default route, whatever its node is called.
	if len(present(capable, []netip.Addr{routed})) > 0 {
		return routed
	}
	// An isolated network has no default route. But if the name may have an IPv4 address, its network may not be up yet.
	if len(capable) == 1 && o.isKnown && !hasIPv4 {
		return capable[0].addrs[0]
	}
	return netip.Addr{}
}

// isLocal reports whether the node's name is only meant for this machine.
func (o *ownNetwork) isLocal() bool {
	a, _ := netip.ParseAddr(o.host)
	return a.IsLoopback() || strings.EqualFold(o.host, "localhost")
}

// present returns the addresses that belong to one of the interfaces. Gossip needs IPv4, so it replaces an IPv6 address with an
// IPv4 address of the same interface, and omits it if there is none.
func present(all []iface, addrs []netip.Addr) (found []netip.Addr) {
	for _, a := range addrs {
		for _, f := range all {
			if slices.Contains(f.addrs, a) {
				found = append(found, a)
			} else if slices.Contains(f.addrs6, a) && len(f.addrs) > 0 {
				found = append(found, f.addrs[0])
			}
		}
	}
	return found
}

// limitToOwnNetwork sets n.wanted to the node's own network. Until that is known, only the loopback interface is used.
func (n *network) limitToOwnNetwork(all []iface, flag net.Flags) error {
	n.wanted = nil
	group := netip.MustParseAddr(LibclusterGroup)
	if n.s.BroadcastOnly {
		for _, listed := range n.s.Groups { // the user has named their networks
			n.want(n.own.routeTo(listed))
		}
	} else if len(n.s.Groups) > 0 {
		group = n.s.Groups[0]
	}
	n.want(n.own.choose(all, flag, group))
	if len(n.wanted) > 0 {
		return nil
	}
	n.wanted = []string{"127.0.0.1"}
	if n.own.isLocal() || !slices.ContainsFunc(all, func(f iface) bool { return f.isCapable(flag) }) {
		return nil
	}
	return &NetworkError{
		Op:   "choose an interface",
		Err:  errors.New("none has the address of " + n.own.host + " or the default route"),
		Hint: "if the network is up, set the interfaces to use",
	}
}

// want adds an address to n.wanted, unless it is the zero value.
func (n *network) want(a netip.Addr) {
	if a.IsValid() && !a.IsUnspecified() {
		n.wanted = append(n.wanted, a.String())
	}
}
