package cli

import (
	"net"
	"os"
	"slices"
	"strings"

	"gonode/internal/util/input"
	"gonode/strategy"
)

// ParseTarget parses a full node name, or a name without a host, which refers to a node on this machine.
var ParseTarget = input.Checked(input.Clean, func(name string) error {
	if IsHostless(name) {
		return nil
	}
	return strategy.CheckName(name)
})

// IsHostless reports whether name is a node name without the @host part. As with erl -remsh, such a name refers to a
// node on this machine.
func IsHostless(name string) bool { return strategy.CheckName(name+"@localhost") == nil }

// FullNames returns the full names that a target may have, with the most likely ones first.
func FullNames(target string) []string {
	if !IsHostless(target) {
		return []string{target}
	}
	hosts := []string{"localhost"}
	if full, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(full, ".")
		hosts = append(hosts, short, full)
	}
	addresses, _ := net.InterfaceAddrs() // on failure, use only the host names
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && !network.IP.IsLinkLocalUnicast() {
			hosts = append(hosts, network.IP.String())
		}
	}
	var names []string
	for _, host := range slices.Compact(hosts) {
		names = append(names, target+"@"+host)
	}
	return names
}

// Matches reports whether target refers to the node with the given full name.
func Matches(target, name string) bool {
	if target == name {
		return true
	}
	host, ok := strings.CutPrefix(name, target+"@")
	if !ok {
		return false
	}
	machine, _ := os.Hostname()
	return slices.Contains(FullNames(target), name) || addsDomain(host, machine)
}

// addsDomain reports whether host is the name of a machine that has no domain, followed by one. On such a machine, erl -name
// takes the domain from the resolver's configuration.
func addsDomain(host, machine string) bool {
	short, _, _ := strings.Cut(host, ".")
	return short == machine && net.ParseIP(host) == nil
}
