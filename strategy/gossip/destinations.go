package gossip

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/net/ipv4"

	"gonode/internal/util/syserr"
)

// This file keeps the destinations of heartbeats, and the memberships in multicast groups, in step with the interfaces.

// destination is an address that heartbeats are sent to. A multicast group has one destination per
// interface.
type destination struct {
	to    netip.AddrPort
	index int // the interface index; 0 lets the system choose
	name  string
}

func (d destination) String() string {
	if d.name == "" {
		return d.to.String()
	}
	return d.to.String() + " on " + d.name
}

// refresh rereads the host's interfaces, updates the memberships in multicast groups, and rebuilds n.destinations.
func (n *network) refresh() {
	all, err := interfaces()
	n.report("interfaces", err)
	if err != nil {
		return
	}
	flag := net.FlagMulticast
	if n.s.BroadcastOnly {
		flag = net.FlagBroadcast
	}
	if n.own != nil {
		n.own.update(all)
		n.report("own network", n.limitToOwnNetwork(all, flag))
	}
	n.report("missing interfaces", choose(all, n.wanted, flag))
	n.interfaces = all
	if n.s.BroadcastOnly {
		n.destinations = n.broadcastDestinations()
	} else {
		n.leaveUnusedGroups()
		n.destinations = n.joinGroups()
	}
}

// broadcastDestinations returns the configured addresses or, if there are none, those of the interfaces in use.
func (n *network) broadcastDestinations() []destination {
	addrs := n.s.Groups
	if len(addrs) == 0 {
		addrs = n.broadcastAddresses()
	}
	var destinations []destination
	for _, addr := range addrs {
		destinations = append(destinations, destination{to: netip.AddrPortFrom(addr, uint16(n.s.port()))})
	}
	return destinations
}

func (n *network) broadcastAddresses() []netip.Addr {
	var addrs []netip.Addr
	for _, f := range n.interfaces {
		if f.used && f.broadcast.IsValid() {
			addrs = append(addrs, f.broadcast)
		}
	}
	return addrs
}

// leaveUnusedGroups leaves the groups on the interfaces that are no longer in use. Linux allows a socket only 20
// memberships by default, and keeps counting those of an interface that has been deleted.
func (n *network) leaveUnusedGroups() {
	for _, d := range n.destinations {
		isInUse := slices.ContainsFunc(n.interfaces, func(f iface) bool {
			return f.Index == d.index && f.Name == d.name && f.needsGroups()
		})
		if isInUse {
			continue
		}
		for _, socket := range n.members {
			// Ignore the error: only one socket has the membership, and other systems may have dropped it with the interface.
			_ = socket.LeaveGroup(&net.Interface{Index: d.index, Name: d.name}, net.UDPAddrFromAddrPort(d.to))
		}
	}
}

// needsGroups reports whether the node should be a member of the multicast groups on f.
func (f iface) needsGroups() bool { return f.used && len(f.addrs) > 0 }

// joinGroups joins each group on the interfaces in use, and returns a destination for each membership, old or new.
func (n *network) joinGroups() []destination {
	var joined []destination
	for _, f := range n.interfaces {
		if !f.needsGroups() {
			continue
		}
		for _, g := range n.s.groups() {
			d := destination{to: netip.AddrPortFrom(g, uint16(n.s.port())), index: f.Index, name: f.Name}
			isMember := slices.Contains(n.destinations, d)
			if !isMember {
				isMember = n.join(f, g)
			}
			if isMember {
				joined = append(joined, d)
			}
		}
	}
	return joined
}

func (n *network) join(f iface, group netip.Addr) bool {
	err := n.addMembership(&f.Interface, &net.UDPAddr{IP: group.AsSlice()})
	if syserr.Is(err, syscall.EADDRINUSE) { // the socket is still a member, because it couldn't leave the group
		err = nil
	}
	if err != nil {
		err = joinError(group.String(), f.Name, err)
	}
	n.report(fmt.Sprintf("join %s on %s", group, f.Name), err)
	return err == nil
}

// addMembership joins a group with the first socket that has room, and opens another socket if all are full. On Linux, 20
// memberships are enough for only ten interfaces, but n.conn also receives the groups that other sockets have joined
// (IP_MULTICAST_ALL).
func (n *network) addMembership(f *net.Interface, group net.Addr) error {
	for _, socket := range n.members {
		err := socket.JoinGroup(f, group)
		if isFull := runtime.GOOS == "linux" && syserr.Is(err, syscall.ENOBUFS); !isFull {
			return err
		}
	}
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0") // nothing is sent to this address
	if err != nil {
		return err
	}
	socket := ipv4.NewPacketConn(conn)
	if err := socket.JoinGroup(f, group); err != nil {
		_ = socket.Close()
		return err
	}
	n.members = append(n.members, socket)
	return nil
}
