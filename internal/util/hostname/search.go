package hostname

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// A Plan is how this system looks up a name in DNS.
type Plan struct {
	Names   []string // the fully qualified names to try, in order and with a final dot
	Servers []string // "host:port"
	Timeout time.Duration
}

// PlanFor returns the plan for a name, according to resolv.conf or, on Windows, the settings of the network interfaces. Package net
// doesn't expose that configuration, so PlanFor runs a lookup over fake connections and records the servers and names that the
// resolver tries. The lookup is for TXT records, which can't come from /etc/hosts.
func PlanFor(ctx context.Context, name string) Plan {
	p := Plan{Timeout: 5 * time.Second}
	add := func(list *[]string, s string) {
		if !slices.Contains(*list, s) {
			*list = append(*list, s)
		}
	}
	dial := func(ctx context.Context, _, server string) (net.Conn, error) {
		add(&p.Servers, server)
		if deadline, ok := ctx.Deadline(); ok {
			p.Timeout = min(p.Timeout, time.Until(deadline))
		}
		return &recordingConn{asked: func(name string) { add(&p.Names, name) }}, nil
	}
	_, _ = (&net.Resolver{PreferGo: true, Dial: dial}).LookupTXT(ctx, name)
	return p
}

// recordingConn is a fake connection to a DNS server. It passes the name in each query to a callback.
type recordingConn struct {
	net.Conn
	asked func(name string)
}

// Write implements net.Conn. It decodes the name itself, so that importers of package node don't need golang.org/x/net.
func (c *recordingConn) Write(query []byte) (int, error) {
	const nameOffset = 2 + 12 // the length of a message over TCP, and its header
	name := ""
	for labels := query[nameOffset:]; labels[0] > 0; labels = labels[1+labels[0]:] {
		name += string(labels[1:1+labels[0]]) + "."
	}
	c.asked(name)
	return len(query), nil
}

// Read implements net.Conn.
func (c *recordingConn) Read([]byte) (int, error) { return 0, io.EOF }

// Close implements net.Conn.
func (c *recordingConn) Close() error { return nil }

// SetDeadline implements net.Conn.
func (c *recordingConn) SetDeadline(time.Time) error { return nil }

// searchFailure returns the error of a search domain that leaves open whether host exists, or nil. names are the Plan.Names of host.
//
// Package net reports only the result for the name as it is written, so a short name seems not to exist while its domain fails.
// Resolver.StrictErrors doesn't help with a server that refuses the query.
func searchFailure(ctx context.Context, resolver *net.Resolver, host string, names []string) error {
	if !needsSearchDomain(host, names) {
		return nil
	}
	for _, name := range names {
		if name == host+"." {
			continue
		}
		_, err := resolver.LookupNetIP(ctx, "ip4", name) // some servers fail every AAAA query
		if lookup, ok := errors.AsType[*net.DNSError](err); ok && !lookup.IsNotFound {
			return err
		}
	}
	return nil
}

// needsSearchDomain reports whether host is meant to be completed by a search domain. The failure of a domain doesn't count for
// other names, because some domains always fail.
func needsSearchDomain(host string, names []string) bool {
	isQualified := slices.ContainsFunc(names, func(name string) bool {
		domain := strings.TrimPrefix(name, host)
		return domain != "." && strings.HasSuffix(host+".", domain)
	})
	if isQualified || len(names) < 2 {
		return false
	}
	// By default, a name such as db1.eu is tried as it is written first, although it is rarely complete. A name without a dot is
	// only tried first with ndots:0, which Docker sets for the names of its containers.
	return names[0] != host+"." || strings.Count(host, ".") == 1
}
