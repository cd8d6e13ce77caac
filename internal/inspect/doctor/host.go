package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"gonode/dist"
	"gonode/epmd"
	"gonode/internal/util/hostname"
)

// Host checks this host's name, addresses and epmd. nodes are the names of the nodes that matter, or nil if they are unknown. If
// usesGossip is true, Host also checks for multicast support.
func (d *Doctor) Host(ctx context.Context, nodes []string, usesGossip bool) []Finding {
	found := []Finding{d.hostname(ctx, nodes), d.localEPMD(ctx)}
	if usesGossip {
		found = append(found, multicast(net.Interfaces()))
	}
	return found
}

// ConcludeHost appends a "nothing is wrong" finding, unless found contains a problem or a warning. It is used when gonode
// doctor is run without a target node.
func ConcludeHost(found []Finding) []Finding {
	if slices.ContainsFunc(found, func(f Finding) bool { return f.Level == LevelBad || f.Level == LevelWarn }) {
		return found
	}
	return append(found, ok("host", "", "nothing is wrong on this host; to check a node and its cluster, run gonode doctor NODE"))
}

func (d *Doctor) hostname(ctx context.Context, nodes []string) Finding {
	const check = "hostname"
	if d.Self != "" {
		nodes = append(slices.Clone(nodes), d.Self)
	}
	if len(nodes) > 0 && !slices.ContainsFunc(nodes, hasHostName) {
		return ok(check, "", "this host's name doesn't matter, because the nodes have IP addresses")
	}
	name, err := os.Hostname()
	if err != nil {
		return bad(check, "", causeDNS, "this host has no name", "set one with hostnamectl set-hostname").because(err)
	}
	kind := "short, for erl -sname"
	if strings.Contains(name, ".") {
		kind = "fully qualified, for erl -name"
	}
	addresses, fallback, err := d.lookup(ctx, name)
	switch {
	case err != nil || fallback:
		return Finding{Level: LevelWarn, Check: check, Cause: causeDNS, Err: err,
			Text: fmt.Sprintf("the host name %s (%s) doesn't resolve", name, kind),
			Fix:  "add it to /etc/hosts or DNS, or use IP addresses in node names"}
	case d.isSelfRemote() && !slices.ContainsFunc(addresses, notLoopback):
		return Finding{Level: LevelWarn, Check: check, Cause: causeHostLoopback,
			Text: fmt.Sprintf(
				"the host name %s resolves to %s here, so other hosts need its real address from DNS or their own /etc/hosts", name,
				strings.Join(addresses, " "),
			),
			Fix: "map the host name to its real address in /etc/hosts (Debian maps it to 127.0.1.1)"}
	}
	return ok(check, "", fmt.Sprintf("%s (%s) resolves to %s", name, kind, strings.Join(addresses, " ")))
}

// hasHostName reports whether the part of a node's name after the @ is anything but an IP address.
func hasHostName(node string) bool {
	_, host, _ := strings.Cut(node, "@")
	return net.ParseIP(host) == nil
}

// isSelfRemote reports whether the host in d.Self is something other than localhost or a loopback address.
func (d *Doctor) isSelfRemote() bool {
	_, host, err := dist.ParseName(d.Self)
	if err != nil {
		return false
	}
	return !hostname.IsLoopback(host)
}

func notLoopback(address string) bool {
	ip := net.ParseIP(address)
	return ip != nil && !ip.IsLoopback()
}

func (d *Doctor) lookup(ctx context.Context, host string) (addresses []string, fallback bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, d.StepTimeout)
	defer cancel()
	return new(hostname.Resolver).Lookup(ctx, host)
}

func (d *Doctor) connect(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.StepTimeout)
	defer cancel()
	return new(hostname.Resolver).Dial(ctx, address)
}

const localEPMDTime = time.Second

func (d *Doctor) localEPMD(ctx context.Context) Finding {
	ctx, cancel := context.WithTimeout(ctx, localEPMDTime)
	defer cancel()
	names, err := d.epmdClient().Names(ctx, "localhost")
	if e, failed := errors.AsType[*epmd.Error](err); failed {
		switch e.Reason {
		case epmd.ReasonTimeout, epmd.ReasonClosed, epmd.ReasonProtocol: // the port is in use, so no other epmd can start
			cause, fix := e.Advice()
			return Finding{Level: LevelWarn, Check: "epmd", Cause: causeEPMD, Err: err, Text: cause, Fix: fix}
		}
	}
	if err != nil {
		return Finding{Level: LevelNote, Check: "epmd", Cause: causeNoEPMD, Err: err, Text: "epmd is not running on this host",
			Fix: "you don't need it to connect to other hosts; the first node on this host starts it"}
	}
	owner, _ := d.epmdClient().Owner(ctx, "localhost")
	return describeEPMD(owner, names)
}

// describeEPMD returns a finding that says which program runs the local epmd, and which nodes are registered.
func describeEPMD(owner epmd.Owner, names []epmd.Node) Finding {
	var list []string
	others := 0
	for _, n := range names {
		list = append(list, fmt.Sprintf("%s:%d", n.Name, n.Port))
		if n.Name != owner.Node {
			others++
		}
	}
	if list == nil {
		list = []string{"no nodes"}
	}
	f := ok("epmd", "", fmt.Sprintf("%v is running on this host; registered: %s", owner, strings.Join(list, " ")))
	if owner.Node != "" && others > 0 {
		f.Level, f.Cause = LevelNote, causeEPMDInNode
		f.Fix = "if that node exits, the other nodes can't be found until another epmd starts; install epmd, or run " +
			"gonode epmd serve before starting the nodes"
	}
	return f
}

func (d *Doctor) epmdClient() *epmd.Client {
	return &epmd.Client{Port: d.EPMDPort, Timeout: d.StepTimeout}
}

// multicast looks for a network interface that gossip can use.
func multicast(all []net.Interface, err error) Finding {
	const check = "multicast"
	var capable []string
	for _, i := range all {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagMulticast != 0 && i.Flags&net.FlagLoopback == 0 {
			capable = append(capable, i.Name)
		}
	}
	if len(capable) == 0 {
		return Finding{Level: LevelNote, Check: check, Cause: causeMulticast, Err: err,
			Text: "no network interface supports multicast, so gossip finds only nodes on this host",
			Fix:  "run ip link set dev eth0 multicast on. Most clouds don't support multicast: use another strategy there"}
	}
	return ok(check, "", "supported on "+strings.Join(capable, " "))
}
