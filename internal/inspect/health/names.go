package health

import (
	"net/netip"
	"regexp"
	"strings"
)

// Names maps each node name to its shortest distinguishing form: the part before the @, the host, or both. Domains are
// omitted if the host names are unique without them.
func Names(full []string) map[string]string {
	alives := map[string]int{} // how often each part before the @ occurs
	hosts := map[string]bool{}
	for _, name := range full {
		alive, host := parts(name)
		alives[alive]++
		hosts[host] = true
	}
	differOnlyInHost := len(alives) == 1 && len(hosts) == len(full)
	keepDomains := needDomains(hosts)

	short := make(map[string]string, len(full))
	for _, name := range full {
		alive, host := parts(name)
		if !keepDomains {
			host = withoutDomain(host)
		}
		switch {
		case alives[alive] == 1:
			short[name] = alive
		case differOnlyInHost:
			short[name] = host
		default:
			short[name] = alive + "@" + host
		}
	}
	return short
}

// needDomains reports whether two of the hosts differ only in their domains.
func needDomains(hosts map[string]bool) bool {
	labels := map[string]bool{}
	for host := range hosts {
		labels[withoutDomain(host)] = true
	}
	return len(labels) < len(hosts)
}

func parts(name string) (alive, host string) {
	alive, host, _ = strings.CutLast(name, "@")
	return alive, host
}

// withoutDomain returns the first label of a host name. It leaves IP addresses unchanged.
func withoutDomain(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	}
	first, _, _ := strings.Cut(host, ".")
	return first
}

// instanceSuffix matches the suffixes that distinguish the names of nodes with the same role.
var instanceSuffix = regexp.MustCompile(`(?:` + strings.Join([]string{
	`[-_.]?\d+`, // a number, as in web12
	`-[bcdfghjklmnpqrstvwxz2456789]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}`, // a pod of a Kubernetes Deployment
	`-01[0-9A-HJKMNP-TV-Z]{24}`,              // a release on Fly.io
	`[-_.](?:\d+[a-f]|[a-f]+\d)[0-9a-f]{5,}`, // a commit, or a machine on Fly.io
}, "|") + `)$`)

// Role returns the part of a name that nodes with the same purpose share: "web" for web1@10.0.0.1. It removes the host,
// trailing numbers, and the suffixes that Kubernetes and Fly.io add.
func Role(name string) string {
	alive, _ := parts(name)
	if role := instanceSuffix.ReplaceAllString(alive, ""); role != "" {
		return role
	}
	return alive
}

// list joins names, and abbreviates long lists: "web1, web2 and 7 others".
func list(names []string) string {
	const most = 3
	if len(names) > most+1 {
		return strings.Join(names[:most-1], ", ") + " and " + count(int64(len(names)-most+1)) + " others"
	}
	return enumerate(names)
}

// enumerate joins all names: "a, b and c".
func enumerate(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
