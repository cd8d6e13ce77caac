package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const clockOff = time.Second // the smallest clock skew that is reported

// clocks finds nodes whose clocks are wrong: they differ from those of most other nodes.
func clocks(v *view) []Problem {
	type clock struct {
		node  *Node
		ahead time.Duration
	}
	var all []clock
	for _, n := range v.connected {
		if last, once := n.Latest(); once {
			all = append(all, clock{n, last.Clock})
		}
	}
	slices.SortFunc(all, func(a, b clock) int { return cmp.Compare(a.ahead, b.ahead) })
	if len(all) < 2 {
		return nil
	}
	first, last := all[0], all[len(all)-1]
	if len(all) == 2 && last.ahead-first.ahead >= clockOff { // which one is right?
		text := fmt.Sprintf("The clocks of %s and %s differ by %s", v.short[first.node.Name], v.short[last.node.Name],
			duration(last.ahead-first.ahead))
		return []Problem{wrongClock(text, last.node.Name, first.node.Name)}
	}
	middle := all[len(all)/2].ahead
	var found []Problem
	for _, c := range all {
		off, way := c.ahead-middle, "ahead"
		if off < 0 {
			off, way = -off, "behind"
		}
		if off >= clockOff {
			text := fmt.Sprintf("The clock of %s is %s %s", v.short[c.node.Name], duration(off), way)
			found = append(found, wrongClock(text, c.node.Name))
		}
	}
	return found
}

func wrongClock(text string, nodes ...string) Problem {
	return Problem{
		Kind:  KindClock,
		Level: Warn,
		Nodes: nodes,
		Text:  text,
		many:  "have incorrect clocks",
		Note:  "clock skew",
		Why:   "Timestamps in logs and data will be wrong, and tokens may be rejected.",
		Fix:   "Check the time synchronization service on its host, such as chrony or systemd-timesyncd.",
	}
}

// versions finds nodes that run another version of an application, or of Erlang, than most nodes with the same role.
func versions(v *view) []Problem {
	roles := v.byRole()
	var found []Problem
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		if p, differ := v.differ(roles[role]); differ {
			found = append(found, p)
		}
	}
	return found
}

// differ compares nodes with the same role. It reports only the application that was started last, since that is the
// product itself, and others are parts of it.
func (v *view) differ(nodes []*Node) (Problem, bool) {
	for _, application := range append(applications(nodes), "Erlang/OTP") {
		by := map[string][]string{}
		for _, n := range nodes {
			if version := version(n, application); version != "" {
				by[version] = append(by[version], n.Name)
			}
		}
		if len(by) < 2 {
			continue
		}
		order := slices.SortedFunc(maps.Keys(by), func(a, b string) int {
			return cmp.Or(cmp.Compare(len(by[a]), len(by[b])), cmp.Compare(a, b))
		})
		rare, usual := order[0], order[len(order)-1]
		names := v.shorts(by[rare])
		verb := plural(len(names), "runs", "run")
		others := count(int64(len(by[usual]))) + " other nodes run"
		if len(by[usual]) == 1 {
			others = v.short[by[usual][0]] + " runs"
		}
		return Problem{
			Kind:  KindVersions,
			Level: Warn,
			Nodes: by[rare],
			Text:  fmt.Sprintf("%s %s %s %s, but %s %s", list(names), verb, application, rare, others, usual),
			Note:  rare,
			Why:   "A deployment is under way, or has stopped halfway.",
			Fix:   "Finish the deployment.",
		}, true
	}
	return Problem{}, false
}

// applications returns the applications of all nodes, most recently started first. Those of Erlang and Elixir themselves
// are left out: they differ if the releases do.
func applications(nodes []*Node) []string {
	var names []string
	seen := map[string]bool{}
	for _, n := range nodes {
		for _, a := range n.Scan.Applications {
			if !seen[a.Name] && !slices.Contains(ofErlang, a.Name) {
				seen[a.Name] = true
				names = append(names, a.Name)
			}
		}
	}
	return names
}

// products are the applications that identify a node to users. Their plugins start later.
var products = []string{"ejabberd", "emqx", "rabbit"}

var ofErlang = strings.Fields(`asn1 common_test compiler crypto debugger dialyzer diameter edoc eldap erl_interface et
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
