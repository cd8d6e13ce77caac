// Package elixirconfig finds the cluster topologies in Elixir programs, without running them.
package elixirconfig

import (
	"cmp"
	"slices"

	"gonode/internal/util/lazy"
)

// Library is a library that forms clusters of Elixir nodes.
type Library int

// The libraries whose configuration Topologies finds.
const (
	Libcluster Library = iota // options have the form [strategy: ..., config: [...]]
	Skycluster                // options are a flat keyword list, as in config :skycluster and libcluster 1
	DNSCluster                // options are the argument of DNSCluster.start_link
)

// Topology is one way in which a program finds other nodes. If several topologies have the same library and the same
// non-empty name, the program uses only one of them. Any others can run at the same time.
type Topology struct {
	Library Library
	Name    string // empty if the name is unknown
	Line    int
	Options Value // a keyword list, or Unknown
}

// Topologies returns the topologies in a program or configuration, such as config/runtime.exs, in source order. If there are
// syntax errors, it returns an *input.LineError for the first one, along with the topologies that it could read.
func Topologies(text string) ([]Topology, error) {
	p := &program{scanner: scanner{text: text, line: 1}, names: map[string]Value{}, budget: 1<<20 + 8*len(text)}
	p.settings = map[settingKey][]Value{}
	p.isRead = map[settingKey]bool{}
	p.advance()
	p.block()
	for p.next.kind != endOfText { // a stray closing bracket or "end"
		t := p.advance()
		p.report(t.line, "unexpected "+t.text)
		p.block()
	}
	if p.unclosed > 0 { // an unclosed string also leaves brackets unclosed, so report the string instead
		p.problem = nil
		p.report(p.unclosed, "a string has no closing quote")
	}
	if p.budget < 0 {
		p.report(p.line, "the values are too large to evaluate")
	}
	p.finish()
	slices.SortStableFunc(p.found, func(a, b Topology) int { return cmp.Compare(a.Line, b.Line) })
	if p.problem != nil {
		return p.found, p.problem
	}
	return p.found, nil
}

// findings holds what is known so far about a program's topologies.
type findings struct {
	found      []Topology
	candidates []*candidate
	flat       []Value // the keyword list of each config :skycluster
	queries    []settingKey
	settings   map[settingKey][]Value // all values that config calls assign to each key
	isRead     map[settingKey]bool    // the keys that the program reads with Application.get_env
}

type settingKey struct{ app, key string }

// candidate is a keyword list with a :strategy key. It is reported as an unnamed topology, unless the program gives it a name
// or uses it to build another topology's options.
type candidate struct {
	options Value
	isUsed  bool
}

// clusterModule matches the usual names of strategies.
var clusterModule = lazy.Regexp(`(?i)cluster|(?:^|\.)Strategy\b`)

func isClusterModule(v Value) bool { return v.Kind == Module && clusterModule().MatchString(v.Text) }

// list builds a List value, and records it as a candidate if it looks like the options of a topology. A :strategy key
// alone isn't enough, because supervisors and many libraries also use that key.
func (p *program) list(items []Value) Value {
	v := container(List, items...)
	strategy, ok := v.Get("strategy")
	if !ok || strategy.Kind == Atom {
		return v
	}
	_, hasConfig := v.Get("config")
	if hasConfig || slices.ContainsFunc(strategy.results(), isClusterModule) {
		v.Line = cmp.Or(items[0].Line, strategy.Line)
		v.topology = &candidate{options: v}
		p.candidates = append(p.candidates, v.topology)
	}
	return v
}

// derived calls p.list for a list that was built from the lists in from. If the result is a candidate, the source lists no
// longer count as separate topologies.
func (p *program) derived(list Value, from ...Value) Value {
	list = p.list(list.Items)
	for _, v := range from {
		if v.isCandidate() && list.isCandidate() {
			v.topology.isUsed = true
		}
	}
	return list
}

// tuple builds a Tuple value. It also detects named topologies, because they are always {name, options} pairs.
func (p *program) tuple(items ...Value) Value {
	if len(items) >= 2 && items[0].Is("system") {
		return systemTuple(items)
	}
	if len(items) != 2 {
		return container(Tuple, items...)
	}
	switch key, value := items[0], items[1]; {
	case key.Is("do") || key.Is("else") || key.Is("ok"):
	case key.Kind == Module && key.Text == "DNSCluster":
		p.dnsCluster(value)
	case key.Is("topologies"):
		p.addUnrecognized(value)
	case key.isScalar():
		p.nameCandidates(key.Text, value)
	}
	return container(Tuple, items...)
}

// addUnrecognized adds the entries under :topologies that p.list didn't recognize, because their strategy is unusual or
// their options can't be evaluated.
func (p *program) addUnrecognized(topologies Value) {
	for _, item := range topologies.Items {
		name, options, ok := item.Pair()
		if !ok || slices.ContainsFunc(options.results(), Value.isCandidate) {
			continue
		}
		if _, hasStrategy := options.Get("strategy"); hasStrategy || options.Kind == Unknown {
			p.found = append(p.found, Topology{Name: name, Line: options.Line, Options: options})
		}
	}
}

// nameCandidates adds a topology with the given name for each result of value that looks like its options.
func (p *program) nameCandidates(name string, value Value) {
	for _, options := range value.results() {
		if options.isCandidate() {
			options.topology.isUsed = true
			p.found = append(p.found, Topology{Name: name, Line: options.Line, Options: options})
		}
	}
}

func (v Value) isCandidate() bool { return v.topology != nil }

func (p *program) dnsCluster(options Value) {
	name := "dns"
	if given, ok := options.Get("name"); ok {
		name = given.Text
	}
	p.found = append(p.found, Topology{Library: DNSCluster, Name: name, Line: options.Line, Options: options})
}

// configure records the settings of an application.
func (p *program) configure(app, settings Value) {
	if isFlat(app, settings) {
		if settings.isCandidate() {
			settings.topology.isUsed = true
		}
		settings.Line = app.Line
		p.flat = append(p.flat, settings)
	}
	for _, item := range settings.Items {
		if key, value, ok := item.Pair(); ok && p.afford(app) {
			k := settingKey{app.Text, key}
			if key == "dns_cluster_query" && p.settings[k] == nil {
				p.queries = append(p.queries, k)
			}
			p.settings[k] = append(p.settings[k], value)
		}
	}
}

// isFlat reports whether the settings of an application are the options of a topology in the format of Skycluster.
func isFlat(app, settings Value) bool {
	if app.Is("libcluster") { // version 1
		_, hasStrategy := settings.Get("strategy")
		return hasStrategy
	}
	return app.Is("skycluster")
}

// setting returns the value of a setting, if the program has set it exactly once.
func (p *program) setting(app, key string) Value {
	k := settingKey{app, key}
	if len(p.settings[k]) != 1 || !p.afford(p.settings[k]...) {
		return Value{}
	}
	p.isRead[k] = true
	return p.settings[k][0]
}

// finish adds the topologies that are only known when the whole program has been read.
func (p *program) finish() {
	for _, c := range p.candidates {
		if !c.isUsed {
			p.found = append(p.found, Topology{Line: c.options.Line, Options: c.options})
		}
	}
	// Phoenix projects set dns_cluster_query in their configuration but start DNSCluster in another file, so the setting
	// alone counts as a topology.
	for _, k := range p.queries {
		for _, query := range p.settings[k] {
			if !p.isRead[k] {
				options := container(List, NewPair("query", query))
				p.found = append(p.found, Topology{Library: DNSCluster, Name: "dns", Line: query.Line, Options: options})
			}
		}
	}
	p.finishSkycluster()
}

// finishSkycluster adds a topology for each config :skycluster call that sets a strategy. Settings from calls without a
// strategy apply to all of these topologies.
func (p *program) finishSkycluster() {
	var alternatives []Value
	shared := container(List)
	for _, settings := range p.flat {
		if _, ok := settings.Get("strategy"); ok {
			alternatives = append(alternatives, settings)
		} else if p.afford(shared) {
			shared = merge(shared, settings)
			shared.Line = settings.Line
		}
	}
	if alternatives == nil && p.flat != nil {
		alternatives = []Value{{Kind: List, Line: p.flat[0].Line}}
	}
	hosts := p.syncNodes()
	for _, settings := range alternatives {
		options := settings
		if p.afford(shared, hosts) {
			options = mergeInOrder(shared, settings)
			if strategy, _ := options.Get("strategy"); strategy.Text == "Cluster.Strategy.Epmd" && hosts.Items != nil {
				options.Items = append(options.Items, NewPair("hosts", hosts))
			}
		}
		p.found = append(p.found, Topology{Library: Skycluster, Name: "main", Line: settings.Line, Options: options})
	}
}

// syncNodes returns the nodes that the kernel application connects to. skycluster's Epmd strategy does nothing itself, and
// relies on that.
func (p *program) syncNodes() Value {
	hosts := container(List)
	for _, key := range []string{"sync_nodes_mandatory", "sync_nodes_optional"} {
		if p.settings[settingKey{"kernel", key}] != nil {
			hosts = container(List, append(hosts.Items, p.setting("kernel", key).elements()...)...)
		}
	}
	hosts.Source = "the kernel's sync_nodes_mandatory and sync_nodes_optional"
	return hosts
}

// mergeInOrder merges the settings of two config calls. The later call wins.
func mergeInOrder(a, b Value) Value {
	if a.Line > b.Line {
		return merge(b, a)
	}
	return merge(a, b)
}
