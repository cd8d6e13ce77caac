package hostname

import (
	"context"
	"errors"
	"net"
	"time"
)

// TimedOut reports whether the cause of err is a DNS lookup that has timed out.
func TimedOut(err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && lookup.IsTimeout
}

// ServerFault explains err if its cause is a lookup that has failed without showing whether the name exists. For other errors,
// both results are empty.
func ServerFault(err error) (cause, remedy string) {
	lookup, ok := errors.AsType[*net.DNSError](err)
	if !ok || lookup.IsNotFound {
		return "", ""
	}
	cause = "the DNS lookup failed"
	// Some servers fail for unknown names, if they can't forward the query.
	remedy = "check that the DNS server works and is reachable; otherwise, check the spelling of the host name, or add it to /etc/hosts"
	if lookup.IsTimeout {
		cause = "the DNS lookup timed out"
		remedy = "check that every DNS server is reachable, and responds to both A and AAAA queries"
	}
	if MayBeMDNS(lookup.Name) {
		remedy = MDNSRemedy
	}
	return cause, remedy
}

// RetryForIPv4 looks up only the IPv4 addresses of host, if failure means that a lookup of host has timed out. It returns nil for
// other failures, and if it finds no address within the timeout.
//
// Some DNS servers never respond to AAAA queries, which package net waits for, and which Erlang doesn't send by default. An
// earlier retry would be wrong: if the response is only slow, the IPv4 address may lead to another machine.
func RetryForIPv4(ctx context.Context, host string, failure error, timeout time.Duration) []net.IP {
	lookup, ok := errors.AsType[*net.DNSError](failure)
	if !ok || !lookup.IsTimeout || lookup.Name != host {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip4", host) // on failure, the caller reports the first error
	return ips
}
