package parent

import (
	"context"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node"
)

// allowTime limits a query for the parent's allow list, so that an unresponsive parent doesn't keep its peers out.
const allowTime = time.Second

// allowList follows the settings with which the parent's node limits its peers: net_kernel:allow/1 and check_ip.
type allowList struct {
	parent gen.Atom
	joined chan struct{} // closed when node and flags are set
	node   *node.Node
	flags  erlFlags

	latest       atomic.Pointer[[]string] // nil until the parent has responded
	allowsRemote atomic.Bool              // the parent has responded that check_ip is off
}

func newAllowList(parent gen.Atom) *allowList {
	return &allowList{parent: parent, joined: make(chan struct{})}
}

// start reads the settings for the first time. n must be connected to the parent.
func (l *allowList) start(ctx context.Context, n *node.Node, flags erlFlags) {
	l.node, l.flags = n, flags
	close(l.joined)
	l.refresh(ctx)
	l.refreshCheckIP(ctx)
}

func (l *allowList) hasJoined() bool {
	select {
	case <-l.joined:
		return true
	default:
		return false
	}
}

// allows reports whether the parent would connect to a peer or, if conn isn't nil, accept that connection from it. It queries the
// parent each time, because the settings can change.
func (l *allowList) allows(ctx context.Context, peer string, conn net.Conn) bool {
	select {
	case <-l.joined:
	case <-ctx.Done():
		return false
	}
	l.refresh(ctx)
	entries := l.latest.Load()
	if entries == nil {
		return false
	}
	if conn == nil {
		return isAllowed(peer, *entries)
	}
	return l.allowsName(ctx, peer, conn, *entries) && l.allowsAddress(ctx, conn)
}

// allowsName applies the list to an incoming connection. If the peer has a certificate, inet_tls_dist ignores the names before
// the "@". It admits any node whose host is in the certificate, if that host is in the list or is the peer's address.
func (l *allowList) allowsName(ctx context.Context, peer string, conn net.Conn, entries []string) bool {
	cert := certificateOf(conn)
	if cert == nil || len(entries) == 0 || !l.flags.checksCertificates() {
		return isAllowed(peer, entries)
	}
	host := hostOf(peer)
	if from := addressOf(conn.RemoteAddr()); host == from.String() && hasAddress(cert, from) {
		return true
	}
	isListed := slices.ContainsFunc(entries, func(entry string) bool { return hostOf(entry) == host })
	return isListed && l.hasHost(ctx, cert, host)
}

// hasHost reports whether the parent accepts a certificate for a host. Erlang ignores wildcards here.
func (l *allowList) hasHost(ctx context.Context, cert *x509.Certificate, host string) bool {
	isHost := func(name string) bool { return strings.EqualFold(name, host) }
	if len(cert.DNSNames) > 0 {
		return slices.ContainsFunc(cert.DNSNames, isHost)
	}
	// Whether a common name counts depends on the parent's patch release.
	var isValid bool
	ids := etf.List{etf.Tuple{gen.Atom("dns_id"), []rune(host)}}
	if err := l.ask(ctx, "public_key", "pkix_verify_hostname", &isValid, cert.Raw, ids); err != nil {
		return isHost(cert.Subject.CommonName)
	}
	return isValid
}

// allowsAddress applies check_ip, which admits only peers on the same subnet. Over TLS, that is the subnet of the address that the
// peer has dialed. Otherwise, it is that of any interface.
func (l *allowList) allowsAddress(ctx context.Context, conn net.Conn) bool {
	var dialed netip.Addr
	if l.flags.useTLS() {
		dialed = addressOf(conn.LocalAddr())
	}
	subnets, _ := net.InterfaceAddrs() // after an error, no peer is a neighbor
	if isNeighbor(addressOf(conn.RemoteAddr()), dialed, subnets) {
		return true
	}
	l.refreshCheckIP(ctx)
	return l.allowsRemote.Load()
}

// refreshCheckIP updates l.allowsRemote, unless the parent doesn't respond.
func (l *allowList) refreshCheckIP(ctx context.Context) {
	var setting any
	if err := l.ask(ctx, "application", "get_env", &setting, gen.Atom("kernel"), gen.Atom("check_ip"), false); err != nil {
		l.node.Logger().Debug("can't read the parent's check_ip", "error", err)
		return
	}
	l.allowsRemote.Store(setting != gen.Atom("true"))
}

// ask calls a function on the parent's node. That spawns a process there, so it is only for what can decide about a connection.
func (l *allowList) ask(ctx context.Context, module, function string, result any, args ...any) error {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), allowTime)
	defer cancel()
	return l.node.RPC(ctx, string(l.parent), module, function, result, args...)
}

// refresh updates l.latest, unless the parent doesn't respond. It sends the request of net_kernel:allowed/0, because a
// remote call of that function would spawn a process for everybody who reaches this node's port.
func (l *allowList) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), allowTime)
	defer cancel()
	var entries []string
	netKernel := gen.ProcessID{Name: "net_kernel", Node: l.parent}
	if err := l.node.Call(ctx, netKernel, gen.Atom("allowed"), etf.OK(&entries)); err != nil {
		l.node.Logger().Debug("can't read the parent's allow list", "error", err)
		return
	}
	l.latest.Store(&entries)
}

// isAllowed applies Erlang's rules: an empty list allows all peers, and an entry is "name@host", "name@" or "host".
func isAllowed(peer string, entries []string) bool {
	if len(entries) == 0 || slices.Contains(entries, peer) {
		return true
	}
	name, host, hasName := strings.Cut(peer, "@")
	if !hasName { // the peer asks to be assigned a name, and has only sent its host
		return false
	}
	return slices.Contains(entries, name+"@") || slices.Contains(entries, host)
}
