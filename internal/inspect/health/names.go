package health

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
)

// Names returns the shortest parts of node names that tell them apart: the part before the @, the host, or both. It
// omits domains if the hosts differ without them.
func Names(full []string) map[string]string {
	alive, hosts := map[string]int{}, map[string]int{}
	brief := map[string]string{} // the host without its domain, and the host that has it
	clash := false
	for _, name := range full {
		a, host := parts(name)
		alive[a]++
		hosts[host]++
		before, known := brief[bare(host)]
		clash = clash || known && before != host
		brief[bare(host)] = host
	}
	host := func(h string) string {
		if clash {
			return h
		}
		return bare(h)
	}
	short := make(map[string]string, len(full))
	for _, name := range full {
		a, h := parts(name)
		switch {
		case alive[a] == 1:
			short[name] = a
		case len(alive) == 1 && len(hosts) == len(full):
			short[name] = host(h)
		default:
			short[name] = a + "@" + host(h)
		}
	}
	return short
}

func parts(name string) (alive, host string) {
	i := strings.LastIndexByte(name, '@')
	if i < 0 {
		return name, ""
	}
	return name[:i], name[i+1:]
}

// bare returns a host name without its domain.
func bare(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	}
	first, _, _ := strings.Cut(host, ".")
	return first
}

// individual matches the end of a name that only distinguishes nodes with the same role.
var individual = regexp.MustCompile(`(?:` + strings.Join([]string{
	`[-_.]?\d+`, // web12
	`-[bcdfghjklmnpqrstvwxz2456789]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}`, // a pod of a Deployment of Kubernetes
	`-01[0-9A-HJKMNP-TV-Z]{24}`,              // a release on Fly.io
	`[-_.](?:\d+[a-f]|[a-f]+\d)[0-9a-f]{5,}`, // a commit, or a machine on Fly.io
}, "|") + `)$`)

// Role returns what the names of nodes with the same purpose have in common: "web" for web1@10.0.0.1. It leaves out hosts,
// numbers, and what Kubernetes and Fly.io add to names.
func Role(name string) string {
	alive, _ := parts(name)
	if role := individual.ReplaceAllString(alive, ""); role != "" {
		return role
	}
	return alive
}

// list joins names, or the first of them if there are many: "web1, web2 and 7 others".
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

// isPlain reports whether a name is safe in a shell without quoting.
var isPlain = regexp.MustCompile(`^\w[\w.@:-]*$`).MatchString

// command returns a command for users to copy, or none if one of the names in it has special characters.
func command(format string, names ...string) []string {
	arguments := make([]any, len(names))
	for i, name := range names {
		if !isPlain(name) {
			return nil
		}
		arguments[i] = name
	}
	return []string{fmt.Sprintf(format, arguments...)}
}
