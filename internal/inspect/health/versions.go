package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

var versionsRule = rule{
	area:  "versions",
	kinds: []string{KindVersions},
	needs: []Query{QueryApplications},
	find:  versions,
}

// versions finds nodes whose application or OTP version differs from that of most nodes with the same role. A version only
// counts once a node has run it for longer than a deployment takes.
func versions(v *view) []Problem {
	roles := v.byRole()
	var found []Problem
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		if p, differ := v.differ(roles[role]); differ {
			p.about, p.shared = role, true
			found = append(found, p)
		}
	}
	return found
}

// differ compares the versions of nodes with the same role. If several applications differ, it reports only the one that was
// started last, because the others are probably its dependencies.
func (v *view) differ(nodes []*Node) (Problem, bool) {
	for _, application := range append(applications(nodes), "Erlang/OTP") {
		if nodesOf := lastingVersions(nodes, application); len(nodesOf) > 1 {
			return v.versionsProblem(application, nodesOf), true
		}
	}
	return Problem{}, false
}

// lastingVersions returns the names of the nodes that run each version of an application. It leaves out the versions that
// no node has run for long enough.
func lastingVersions(nodes []*Node, application string) map[string][]string {
	nodesOf := map[string][]string{}
	hasLasted := map[string]bool{}
	for _, n := range nodes {
		version := version(n, application)
		if version == "" {
			continue
		}
		nodesOf[version] = append(nodesOf[version], n.Name)
		if n.Age() >= deployTime {
			hasLasted[version] = true
		}
	}
	maps.DeleteFunc(nodesOf, func(version string, _ []string) bool { return !hasLasted[version] })
	return nodesOf
}

func (v *view) versionsProblem(application string, nodesOf map[string][]string) Problem {
	order := rarestFirst(nodesOf)
	rare, usual := order[0], order[len(order)-1]
	names := v.shorts(nodesOf[rare])
	verb := plural(int64(len(names)), "runs", "run")
	others := count(int64(len(nodesOf[usual]))) + " other nodes run"
	if len(nodesOf[usual]) == 1 {
		others = v.short[nodesOf[usual][0]] + " runs"
	}
	return Problem{
		Kind:  KindVersions,
		Level: Warn,
		Nodes: nodesOf[rare],
		Text:  fmt.Sprintf("%s %s %s %s, but %s %s", list(names), verb, application, rare, others, usual),
		Note:  rare,
		Why:   "A deployment is taking a long time, or has stopped halfway.",
		Fix:   "Finish the deployment.",
	}
}

// rarestFirst returns the values that nodes have, sorted by the number of nodes that have each.
func rarestFirst[V cmp.Ordered](nodesOf map[V][]string) []V {
	return slices.SortedFunc(maps.Keys(nodesOf), func(a, b V) int {
		return cmp.Or(cmp.Compare(len(nodesOf[a]), len(nodesOf[b])), cmp.Compare(a, b))
	})
}

// applications returns the applications of all nodes, most recently started first. It omits the standard applications of OTP
// and Elixir, because their versions are determined by the OTP or Elixir release.
func applications(nodes []*Node) []string {
	var names []string
	seen := map[string]bool{}
	for _, n := range nodes {
		for _, a := range n.Scan.Applications {
			if !seen[a.Name] && !slices.Contains(standardApplications, a.Name) {
				seen[a.Name] = true
				names = append(names, a.Name)
			}
		}
	}
	return names
}

// products lists well-known servers. Each counts as its node's main application, even if its plugins were started after it.
var products = []string{"ejabberd", "emqx", "rabbit"}

var standardApplications = strings.Fields(`asn1 common_test compiler crypto debugger dialyzer diameter edoc eldap erl_interface et
	eunit ftp inets kernel megaco mnesia observer odbc os_mon parsetools public_key reltool runtime_tools sasl snmp ssh ssl
	stdlib syntax_tools tftp tools wx xmerl eex elixir ex_unit iex logger mix hex`)

func version(n *Node, application string) string {
	if application == "Erlang/OTP" {
		return n.Scan.Release
	}
	for _, a := range n.Scan.Applications {
		if a.Name == application {
			return a.Version
		}
	}
	return ""
}
