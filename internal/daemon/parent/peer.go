package parent

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// hostOf returns the host in a node's name, or in an entry of an allow list. Either may be only a host.
func hostOf(name string) string {
	if _, host, ok := strings.Cut(name, "@"); ok {
		return host
	}
	return name
}

// certificateOf returns the peer's certificate, or nil.
func certificateOf(conn net.Conn) *x509.Certificate {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	chain := secure.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return nil
	}
	return chain[0]
}

// addressOf returns the zero value if a isn't a TCP address.
func addressOf(a net.Addr) netip.Addr {
	tcp, _ := a.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap().WithZone("")
}

func hasAddress(cert *x509.Certificate, a netip.Addr) bool {
	return slices.ContainsFunc(cert.IPAddresses, net.IP(a.AsSlice()).Equal)
}

// isNeighbor reports whether peer is on one of the subnets. Unless dialed is the zero value, only its subnet counts.
func isNeighbor(peer, dialed netip.Addr, subnets []net.Addr) bool {
	return slices.ContainsFunc(subnets, func(a net.Addr) bool {
		subnet, ok := a.(*net.IPNet)
		if !ok || !subnet.Contains(peer.AsSlice()) {
			return false
		}
		return !dialed.IsValid() || subnet.Contains(dialed.AsSlice())
	})
}
