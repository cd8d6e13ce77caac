package elixirconfig

import (
	"slices"
	"strings"

	"gonode/internal/util/lazy"
)

// operate applies a binary operator.
func (p *program) operate(operator string, a, b Value) Value {
	if operator == "=>" {
		return p.tuple(a, b)
	}
	if !p.afford(a, b) {
		return Value{}
	}
	switch operator {
	case "++":
		if a.Kind == List || b.Kind == List {
			return p.derived(container(List, slices.Concat(a.elements(), b.elements())...), a, b)
		}
	case "<>":
		if a.Kind == String && b.Kind == String {
			return Value{Kind: String, Text: a.Text + b.Text, Env: joinEnv(a.Env, b.Env)}
		}
	case "*":
		if b.Env == "" {
			return product(a, b.Text)
		}
	case "||":
		return orElse(a, b)
	}
	return Value{}
}

// orElse evaluates a || b.
func orElse(a, b Value) Value {
	switch {
	case a.Is("nil") || a.Is("false"):
		return b
	case a.Kind != Unknown:
		return a
	case a.Env != "":
		return fromEnv(a.Env, b)
	}
	return oneOf(a, b)
}

// convertsText matches conversions such as String.to_atom. They can be skipped, because the values end up in a YAML
// configuration, where atoms and strings look the same.
var convertsText = lazy.Regexp(`^&?(?:(?:String|Atom|Integer|List)\.)?to_(?:existing_)?(?:atom|string|charlist)` +
	`(?:/1|\(&1\))?$`)

// function evaluates a function call. The result is Unknown for functions that it doesn't know.
func (p *program) function(name string, args []Value) Value {
	a, b, c := firstThree(args)
	switch name {
	case "config", "Config.config", "Application.put_env":
		settings := b
		if len(args) > 2 {
			settings = container(List, p.tuple(b, c))
		}
		p.configure(a, settings)
	case "DNSCluster.start_link", "DNSCluster.child_spec":
		p.dnsCluster(a)
	case "alias":
		p.alias(a, b)
	case "Keyword.put", "Map.put":
		return p.merged(a, container(List, p.tuple(b, c)))
	case "Keyword.put_new", "Map.put_new":
		return p.merged(container(List, p.tuple(b, c)), a)
	case "Keyword.merge", "Map.merge":
		return p.merged(a, b)
	}
	if !p.afford(args...) {
		return Value{}
	}
	return p.result(name, args)
}

// firstThree returns the first three arguments. Those that are missing are nil.
func firstThree(args []Value) (a, b, c Value) {
	missing := Value{Kind: Atom, Text: "nil"}
	all := [...]Value{missing, missing, missing}
	copy(all[:], args)
	return all[0], all[1], all[2]
}

// alias binds the short names of one module, or of a list of modules.
func (p *program) alias(modules, options Value) {
	for _, module := range modules.elements() {
		short := lastPart(module.Text)
		if as, ok := options.Get("as"); ok && modules.Kind == Module {
			short = as.Source
		}
		p.bind("alias "+short, module)
	}
}

// lastPart returns the part of a name that follows its last dot, or the whole name if it has none.
func lastPart(name string) string { return name[strings.LastIndex(name, ".")+1:] }

// result evaluates a function that neither defines a topology nor builds its options.
func (p *program) result(name string, args []Value) Value {
	a, b, _ := firstThree(args)
	switch name {
	case "if", "unless":
		yes, _ := b.Get("do")
		no, _ := b.Get("else")
		return oneOf(yes, no)
	case "System.get_env":
		if a.Kind == String {
			return fromEnv(a.Text, b)
		}
	case "Application.get_env", "Application.fetch_env!", "Application.compile_env", "Application.compile_env!":
		return p.setting(a.Text, b.Text)
	case "Access.get", "Keyword.get", "Keyword.fetch!":
		v, _ := a.Get(b.Text)
		return v
	case "Keyword.take":
		return take(a, b)
	case "Keyword.new", "Map.new", "Map.to_list", "List.wrap":
		if len(args) == 1 {
			return a
		}
	case "String.to_integer":
		return product(a, "1")
	case ":timer.seconds":
		return product(a, "1000")
	case ":timer.minutes":
		return product(a, "60000")
	case "String.split":
		if len(args) == 2 {
			return split(a, b)
		}
	case "Enum.map":
		if a.Kind == List && convertsText().MatchString(b.Source) {
			return a
		}
	}
	if a.isScalar() && convertsText().MatchString(name) {
		return a
	}
	return Value{}
}

// take evaluates Keyword.take(list, keys).
func take(list, keys Value) Value {
	if list.Kind != List || keys.Kind != List {
		return Value{}
	}
	wanted := map[string]bool{}
	for _, key := range keys.Items {
		if key.Text == "" { // it is computed at run time
			return Value{}
		}
		wanted[key.Text] = true
	}
	kept := slices.DeleteFunc(slices.Clone(list.Items), func(item Value) bool {
		key, _, ok := item.Pair()
		return ok && !wanted[key]
	})
	return container(List, kept...)
}

// split evaluates String.split(text, separator).
func split(text, separator Value) Value {
	if text.Kind != String || separator.Kind != String || separator.Text == "" {
		return Value{}
	}
	var parts []Value
	for part := range strings.SplitSeq(text.Text, separator.Text) {
		parts = append(parts, Value{Kind: String, Text: part})
	}
	list := container(List, parts...)
	list.Env = text.Env
	return list
}

func (p *program) merged(a, b Value) Value {
	if !p.afford(a, b) {
		return Value{}
	}
	return p.derived(merge(a, b), a, b)
}
