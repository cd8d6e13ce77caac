package epmd

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"gonode/internal/util/syserr"
)

// SplitAddresses splits the value of ERL_EPMD_ADDRESS at commas and spaces, as epmd does. It does not validate the
// addresses.
func SplitAddresses(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
}

func parseAddresses(addresses []string) ([]netip.Addr, error) {
	var ips []netip.Addr
	for _, a := range addresses {
		ip, err := netip.ParseAddr(a)
		if err != nil {
			return nil, &Error{Op: "listen", Addr: a, Reason: ReasonInvalid, Err: err}
		}
		ips = append(ips, ip.Unmap())
	}
	return ips, nil
}

// loopback lists the addresses at which nodes register. epmd always listens on them.
var loopback = []string{"127.0.0.1", "::1"}

// allAddresses lists the addresses on which epmd listens by default.
var allAddresses = []string{"0.0.0.0", "::"}

// Listen returns listeners for a Server. They listen on the same port on each of the given IP addresses, and on
// 127.0.0.1 and ::1. Loopback and wildcard addresses that the host does not support, such as ::1 without IPv6, are
// skipped. If port is 0, a free port is chosen. Pass 0.0.0.0 and :: to listen on all addresses, as epmd does by
// default.
func Listen(ctx context.Context, addresses []string, port int) ([]net.Listener, error) {
	return listen(ctx, new(net.ListenConfig).Listen, addresses, port)
}

type listenFunc func(ctx context.Context, network, address string) (net.Listener, error)

// listen implements Listen. Tests pass a fake open function.
func listen(ctx context.Context, open listenFunc, addresses []string, port int) (all []net.Listener, err error) {
	ips, err := parseAddresses(slices.Concat(loopback, addresses))
	if err != nil {
		return nil, err
	}
	var missing error
	for _, ip := range withoutOverlaps(ips) {
		address := net.JoinHostPort(ip.String(), strconv.Itoa(port))
		l, err := open(ctx, networkOf(ip), address)
		if err != nil {
			err = &Error{Op: "listen", Addr: address, Reason: ReasonListen, Err: err}
			if isOptional(ip) && !inUse(err) {
				missing = err
				continue
			}
			closeAll(all)
			return nil, err
		}
		all = append(all, l)
		port = l.Addr().(*net.TCPAddr).Port
	}
	if len(all) == 0 {
		return nil, missing
	}
	return all, nil
}

// withoutOverlaps leaves out repeated addresses, and those that a wildcard in the list already covers.
func withoutOverlaps(ips []netip.Addr) []netip.Addr {
	var kept []netip.Addr
	for _, ip := range ips {
		isCovered := !ip.IsUnspecified() && slices.Contains(ips, wildcardOf(ip))
		if !isCovered && !slices.Contains(kept, ip) {
			kept = append(kept, ip)
		}
	}
	return kept
}

// wildcardOf returns the address that stands for all addresses of ip's family.
func wildcardOf(ip netip.Addr) netip.Addr {
	if ip.Is6() {
		return netip.IPv6Unspecified()
	}
	return netip.IPv4Unspecified()
}

// networkOf returns the network for ip's family. With plain "tcp", :: would also claim 0.0.0.0.
func networkOf(ip netip.Addr) string {
	if ip.Is6() {
		return "tcp6"
	}
	return "tcp4"
}

// isOptional reports whether the host may lack an address, because IPv4 or IPv6 is disabled.
func isOptional(ip netip.Addr) bool { return ip.IsLoopback() || ip.IsUnspecified() }

// inUse reports whether err means that another program is listening on the address.
func inUse(err error) bool {
	return syserr.Is(err, syscall.EADDRINUSE)
}

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		l.Close()
	}
}
