package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gonode/internal/util/input"
	"gonode/strategy"
)

// Layer holds the values from one source: a file, the environment or flags. The zero value is empty.
type Layer struct {
	values   []value // mappings; later ones override earlier ones
	warnings []string
	empty    string // the path of the file, if it was empty
	own      any    // the program's own settings
}

// Load reads and parses a YAML file of at most 1 MiB. Any error is of type [Errors].
func Load(path string) (*Layer, error) {
	text, err := input.ReadFile(path, maxFile)
	if err != nil {
		return nil, Errors{{Problem: "read the configuration: " + err.Error(), Err: err}}
	}
	return Parse(path, text)
}

// Parse parses YAML text. name is the path of the file: it appears in errors, and relative paths in the file are
// resolved against its directory. Keys are not validated until [Merge]. Any error is of type [Errors].
func Parse(name string, text []byte) (*Layer, error) {
	decoded, err := input.Decode(text)
	if wrong, ok := errors.AsType[*input.LineError](err); ok {
		return nil, Errors{{Origin: Origin{File: name, Line: wrong.Line, Column: 1}, Problem: wrong.Problem, Err: err}}
	}
	root, err := parseYAML(decoded, Origin{File: name})
	if err != nil {
		return nil, err
	}
	l := &Layer{values: []value{root}}
	if strings.TrimSpace(decoded) == "" {
		l.empty = name
		l.warnings = []string{name + " is empty: all settings keep their defaults"}
	}
	return l, nil
}

// Value is a value that doesn't come from a file. Set one of Text, YAML and List.
type Value struct {
	Key    string // a dotted path: "tick_time", "topologies.main.interval"
	Text   string // list items are separated by commas or newlines
	YAML   string // like Text, but may be quoted; or a YAML list or mapping
	List   []string
	Origin Origin
}

// Given returns a layer that contains values. Later values override earlier ones, except that the lists of a repeated
// flag are concatenated. Any error is of type [Errors].
func Given(values ...Value) (*Layer, error) {
	layer := &Layer{}
	var errs Errors
	for _, given := range values {
		text := cmp.Or(input.Unescape(strings.TrimSpace(given.YAML)), strings.TrimSpace(given.Text))
		v := value{at: given.Origin, text: text}
		for _, text := range given.List {
			v.items = append(v.items, value{at: v.at, text: text})
		}
		path := strings.Split(given.Key, ".")
		if slices.Contains(path, "") {
			errs.add(v.at, "", fmt.Sprintf("is %s: want KEY=VALUE, with dots in KEY", input.Quote(given.Key)))
			continue
		}
		for _, name := range slices.Backward(path) {
			v = value{at: v.at, keys: []pair{{name, v.at, v}}}
		}
		layer.values = append(layer.values, v)
	}
	return layer, errs.err()
}

// selector is the environment variable that selects the strategy for the topology named "libcluster".
const selector = "LIBCLUSTER_STRATEGY"

// FromEnv returns a layer with the settings in the LIBCLUSTER_* environment variables. If LIBCLUSTER_STRATEGY is set,
// for example to "gossip" or "Cluster.Strategy.Gossip", the layer contains a topology named "libcluster" whose options
// come from the other variables. Empty variables are treated as unset. Because other programs read the same variables,
// invalid values only cause warnings. lookup is typically os.LookupEnv. The error is always nil.
func FromEnv(more []strategy.Kind, lookup func(string) (string, bool)) (*Layer, error) {
	const topology = "topologies.libcluster."
	get := func(name string) string {
		value, _ := lookup(name)
		return strings.TrimSpace(value)
	}
	text := get(selector)
	chosen, err := findKind(more, text)
	var values []Value
	var warnings []string
	if err == nil {
		values = append(values, Value{Key: topology + "strategy", Text: chosen.Name, Origin: Origin{Name: selector}})
	} else if text != "" {
		warnings = append(warnings, fmt.Sprintf("ignored: %s is %s: %v", selector, input.Quote(text), err))
	}
	for _, k := range kinds(more) {
		options, _ := optionsOf(k, strategy.Env{})
		for _, o := range options {
			v := Value{Key: topology + o.Name, Text: get(o.env), Origin: Origin{Name: o.env}}
			if o.env == "" || v.Text == "" {
				continue
			}
			r := newReader()
			r.option(o, v.Key, "", []value{{at: v.Origin, text: v.Text}})
			switch {
			case text == "":
				warnings = append(warnings, fmt.Sprintf("%s has no effect without %s", o.env, selector))
			case k.Name != chosen.Name: // the variable is for another strategy
			case len(r.errs) > 0:
				warnings = append(warnings, "ignored: "+r.errs[0].Error())
			default:
				values = append(values, v)
			}
		}
	}
	layer, err := Given(values...)
	layer.warnings = warnings
	return layer, err
}
