package gossip

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// This file lists the host's interfaces, and chooses those that gossip uses.

type iface struct {
	net.Interface
	addrs     []netip.Addr // IPv4 only
	addrs6    []netip.Addr // gossip doesn't use these, but a node's name may
	broadcast netip.Addr   // for the first subnet; zero if there is none
	used      bool
}

// interfaces returns all interfaces of the host. It includes those that are down, because their addresses still belong
// to the host.
func interfaces() ([]iface, error) {
	found, err := net.Interfaces()
	if err != nil {
		return nil, &NetworkError{Op: "list the interfaces", Err: err}
	}
	var all []iface
	for _, f := range found {
		if addrs, err := f.Addrs(); err == nil { // an error means that the interface was just removed
			all = append(all, newIface(f, addrs))
		}
	}
	return all, nil
}

func newIface(f net.Interface, addrs []net.Addr) iface {
	n := iface{Interface: f}
	for _, a := range addrs {
		ipnet, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		if ip, _ := netip.AddrFromSlice(ipnet.IP); ipnet.IP.To4() == nil {
			n.addrs6 = append(n.addrs6, ip)
			continue
		}
		ip := [4]byte(ipnet.IP.To4())
		n.addrs = append(n.addrs, netip.AddrFrom4(ip))
		if ones, bits := ipnet.Mask.Size(); bits-ones > 1 && !n.broadcast.IsValid() {
			for i := range ip {
				ip[i] |= ^ipnet.Mask[len(ipnet.Mask)-4+i]
			}
			n.broadcast = netip.AddrFrom4(ip)
		}
	}
	return n
}

// choose marks the interfaces to use. If none are named in wanted, it marks all that have an IPv4 address and the given
// flag, falling back to the loopback interface. It returns an error if a named interface is missing or down.
func choose(all []iface, wanted []string, flag net.Flags) error {
	var up []*iface
	for i := range all {
		if all[i].Flags&net.FlagUp != 0 {
			up = append(up, &all[i])
		}
	}
	if len(wanted) > 0 {
		return chooseWanted(up, wanted)
	}
	chooseCapable(up, flag)
	return nil
}

// chooseWanted marks the interfaces with the given names or addresses as used.
func chooseWanted(up []*iface, wanted []string) error {
	var missing []string
	for _, w := range wanted {
		i := slices.IndexFunc(up, func(f *iface) bool {
			return f.Name == w || slices.ContainsFunc(f.addrs, func(a netip.Addr) bool { return a.String() == w })
		})
		if i < 0 {
			missing = append(missing, w)
		} else {
			up[i].used = true
		}
	}
	if missing == nil {
		return nil
	}
	var names []string
	for _, f := range up {
		names = append(names, f.Name)
	}
	return &NetworkError{
		Op:   "use interface " + strings.Join(missing, ", "),
		Err:  errors.New("it doesn't exist or is down"),
		Hint: "available: " + strings.Join(names, ", "),
	}
}

// chooseCapable marks the interfaces with an address and the flag as used. Loopback interfaces are only used if there is no other.
func chooseCapable(up []*iface, flag net.Flags) {
	isLoopback := func(f *iface) bool { return f.Flags&net.FlagLoopback != 0 }
	isCapable := func(f *iface) bool { return f.isCapable(flag) }
	isChosen := isCapable
	if !slices.ContainsFunc(up, isCapable) {
		isChosen = isLoopback
	}
	for _, f := range up {
		f.used = isChosen(f)
	}
}

// isCapable reports whether f leads to other hosts, and has the given flag.
func (f iface) isCapable(flag net.Flags) bool {
	isUp := f.Flags&net.FlagUp != 0 && len(f.addrs) > 0
	return isUp && f.Flags&flag != 0 && f.Flags&net.FlagLoopback == 0
}
