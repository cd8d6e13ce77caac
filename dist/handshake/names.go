package handshake

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/hostname"
)

// hasFormOfName reports whether h.Name has the form alive@host, or is only a host if the node asks for a name. Unlike
// dist.ParseName, it doesn't check the characters.
func hasFormOfName(h dist.Hello) bool {
	name := string(h.Name)
	if len(name) > dist.MaxName {
		return false
	}
	if h.Flags.Has(dist.FlagNameMe) {
		return isNamePart(name)
	}
	alive, host, _ := strings.Cut(name, "@")
	return isNamePart(alive) && isNamePart(host)
}

func isNamePart(s string) bool { return s != "" && !strings.Contains(s, "@") }

// misnamed fails the handshake because the peer's own name differs from the name that was dialed.
func (s *session) misnamed(dialed etf.Atom, peer dist.Hello) {
	same, hint := compareNames(string(dialed), string(peer.Name), s.isLocal())
	s.fail(ErrName, fmt.Errorf("the node identifies itself as %s", printable(peer.Name)), hint)
	s.err.Other = string(peer.Name)
	s.err.OtherCreation = peer.Creation
	s.err.Same = same
}

// isLocal reports whether both ends of the connection are on this host.
func (s *session) isLocal() bool {
	remote, ok := s.conn.RemoteAddr().(*net.TCPAddr)
	if !ok || remote.IP.IsLoopback() {
		return true
	}
	local, _ := s.conn.LocalAddr().(*net.TCPAddr)
	return local != nil && local.IP.Equal(remote.IP)
}

// compareNames reports whether the dialed name and the peer's own name refer to the same node, and returns a hint for the
// user. The node is the same if the names differ only in the host, unless a remote peer's name has a loopback host.
func compareNames(dialed, own string, isLocal bool) (same bool, hint string) {
	alive, host, _ := strings.Cut(dialed, "@")
	ownAlive, ownHost, err := dist.ParseName(own)
	flag := "-sname "
	if dist.LongName(dialed) {
		flag = "-name "
	}
	switch {
	case err != nil || ownAlive != alive:
		return false, "another node is listening on that port: correct the name or the port. " +
			"If the port came from epmd, it may be stale: restart the node"
	case isLoopback(ownHost) && !isLocal:
		return false, "other hosts can't use that name: start the node with " + flag + dialed
	case isAddress(host) && isAddress(ownHost) && !isLoopback(host):
		return true, "list it under that name. If " + host + " is the virtual address of a service, " +
			"many nodes are behind it: look up tasks.SERVICE in Docker Swarm, and use a headless service in Kubernetes"
	}
	return true, "use that name, or start the node with " + flag + dialed
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

func isLoopback(host string) bool {
	return hostname.IsLoopback(host) || strings.HasPrefix(host, "localhost.")
}
