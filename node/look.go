package node

import (
	"context"
	"errors"
	"strings"

	"gonode/epmd"
)

// look implements engine.Config.Look.
func (n *Node) look(ctx context.Context, name, ip string, reason epmd.Reason) (failsAt string) {
	ips := []string{ip}
	if ip == "" {
		resolving, cancel := context.WithTimeout(ctx, n.cfg.SetupTime)
		defer cancel()
		_, host, _ := strings.Cut(name, "@")
		ips, _, _ = n.cfg.hosts.Lookup(resolving, host) // the dial reports the error
	}
	for _, ip := range ips {
		_, _, err := n.resolve(ctx, name, ip)
		failure, ok := errors.AsType[*epmd.Error](err)
		if !ok || ctx.Err() != nil {
			return ""
		}
		if failure.Reason == reason {
			failsAt = ip
		}
		if failure.Reason == epmd.ReasonNotFound { // epmd has responded, so a dial wouldn't try further addresses either
			break
		}
	}
	return failsAt
}
