package client

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gonode/etf"
	"gonode/internal/format/contract"
)

// builtin lists the built-in types of Elixir and Erlang, which a module cannot redefine. OTP 29 added record.
var builtin = strings.Fields(`any arity as_boolean atom binary bitstring bool boolean byte char char_list charlist
	dynamic float fun function identifier integer iodata iolist keyword list map maybe_improper_list mfa module
	neg_integer node none non_neg_integer no_return nonempty_binary nonempty_bitstring nonempty_charlist nonempty_list
	nonempty_maybe_improper_list nonempty_string number pid port pos_integer record reference string struct term timeout
	tuple var`)

// types collects the definitions of a module's types.
type types struct {
	names map[string]string // maps each name in the contract to its name in the module
	taken map[string]int    // how often each name has been requested
	text  strings.Builder
}

// newTypes defines the named types of a service.
func newTypes(s *contract.Service) *types {
	t := &types{names: make(map[string]string), taken: make(map[string]int)}
	named := slices.Concat(s.Types, s.Accepted.Types)
	for _, n := range named {
		t.names[n.Name] = t.uniqueName(n.Name)
	}
	replacements := replacedTypes(s)
	for _, n := range named {
		spec, isReplaced := replacements[n.Name]
		if !isReplaced {
			spec = n.Spec
		}
		t.define(t.names[n.Name], spec)
	}
	return t
}

// replacedTypes returns wider definitions for the named types that are used only in parameters, so that they cover every
// value that the service accepts. The types keep their names, since applications may refer to them.
func replacedTypes(s *contract.Service) map[string]etf.TypeSpec {
	specs := make(map[string]etf.TypeSpec)
	for _, n := range s.Types {
		specs[n.Name] = n.Spec
	}
	replacements := make(map[string]etf.TypeSpec)
	for _, n := range s.Accepted.Types {
		if name, ok := strings.CutSuffix(n.Name, contract.AcceptedSuffix); ok {
			replacements[name] = etf.TypeSpec{Type: "named", Name: n.Name}
		}
	}
	for name := range resultTypes(s, specs) {
		delete(replacements, name)
	}
	return replacements
}

// resultTypes returns the names of the types in specs that occur in a result, at any depth.
func resultTypes(s *contract.Service, specs map[string]etf.TypeSpec) map[string]bool {
	found := make(map[string]bool)
	var visit func(etf.TypeSpec)
	visit = func(t etf.TypeSpec) {
		spec, isDefined := specs[t.Name]
		if t.Type == "named" && isDefined && !found[t.Name] { // the type may be recursive
			found[t.Name] = true
			visit(spec)
		}
		for _, arg := range t.Args {
			visit(arg)
		}
		for _, key := range t.Keys {
			visit(key.Value)
		}
	}
	for _, f := range s.Functions {
		if f.Result != nil {
			visit(*f.Result)
		}
	}
	return found
}

// notInNames matches the characters that are valid in a Go name, but not in an Elixir name.
var notInNames = regexp.MustCompile(`^[^a-zß-öø-ÿ]+|[^A-Za-z0-9_ß-öø-ÿ]`)

// maxName limits the length of a type's name, leaving room within maxInline for a numeric suffix and parentheses.
const maxName = maxInline - 8

// uniqueName returns a valid type name that the module doesn't use yet.
func (t *types) uniqueName(wanted string) string {
	letters := []rune(cmp.Or(notInNames.ReplaceAllString(wanted, ""), "unnamed"))
	base := string(letters[:min(len(letters), maxName)])
	if slices.Contains(builtin, base) || slices.Contains(reserved, base) {
		base += "_type"
	}
	name := base
	for t.taken[name] > 0 {
		t.taken[base]++
		name = base + "_" + strconv.Itoa(t.taken[base])
	}
	t.taken[name]++
	return name
}

// define adds the definition of a type.
func (t *types) define(name string, s etf.TypeSpec) {
	t.text.WriteString(typeDefinition(name, t.members(s, name, true)))
}

// of formats a type in at most maxInline characters. A longer type gets its own definition, with a name derived from
// context.
func (t *types) of(s etf.TypeSpec, context string) string {
	members := t.members(s, context, false)
	if text := union(members); size(text) <= maxInline {
		return text
	}
	name := t.uniqueName(context)
	t.text.WriteString(typeDefinition(name, members))
	return name + "()"
}

// members returns the members of a union, or the type itself if it is not a union. Unless isDefinition is set, a map with
// known keys gets its own definition and is referred to by name.
func (t *types) members(s etf.TypeSpec, context string, isDefinition bool) []container {
	var members []container
	switch {
	case s.Type == "|" && len(s.Args) > 0:
		for _, arg := range s.Args {
			members = append(members, t.members(arg, context, isDefinition)...)
		}
	case len(s.Keys) > 0 && !isDefinition:
		name := t.uniqueName(context)
		withoutNil := s
		withoutNil.Nullable = false
		t.define(name, withoutNil)
		members = []container{{open: name + "()"}}
	default:
		members = []container{t.single(s, context)}
	}
	if s.Nullable {
		members = append(members, container{open: "nil"})
	}
	return members
}

var remoteType = regexp.MustCompile(`^[A-Z][A-Za-z]{0,20}\.(t|chardata)$`)

// single formats a type that is not a union.
func (t *types) single(s etf.TypeSpec, context string) container {
	args := make([]string, len(s.Args))
	for i, arg := range s.Args {
		args[i] = t.of(arg, context)
	}
	switch {
	case s.Type == "named" && t.names[s.Name] != "":
		return container{open: t.names[s.Name] + "()"}
	case s.Type == "atom" && s.Name != "":
		return container{open: atom(s.Name)}
	case s.Type == "list" && len(s.Keys) > 0:
		_, keywords := t.pairs(s.Keys, context, false)
		return container{"[", keywords, "]"}
	case s.Type == "list" && len(args) == 1:
		return container{"[", items(args), "]"}
	case s.Type == "tuple" && len(args) > 0:
		return container{"{", items(args), "}"}
	case s.Type == "map" && len(s.Keys) > 0, s.Type == "map" && len(args) == 2:
		return t.mapType(s, args, context)
	case !slices.Contains(builtin, s.Type) && !remoteType.MatchString(s.Type):
		return container{open: "term()"} // an unknown type, either from a newer service or an attempt to inject code
	}
	return container{s.Type + "(", items(args), ")"}
}

// mapType formats a map. args holds the formatted types of its other keys and their values, if it has any.
func (t *types) mapType(s etf.TypeSpec, args []string, context string) container {
	// Catch-all keys follow the optional keys, because the first matching key applies. The required keys still come last,
	// because Elixir allows the "key: type" syntax only at the end.
	pairs, required := t.pairs(s.Keys, context, true)
	if len(args) == 2 {
		pairs = append(pairs, item{"optional(" + args[0] + ") =>", args[1]})
	}
	if s.Open {
		pairs = append(pairs, item{"optional(any()) =>", "any()"})
	}
	return container{"%{", append(pairs, required...), "}"}
}

// pairs returns the keys of a map or a keyword list with their types.
func (t *types) pairs(keys []etf.KeySpec, context string, isMap bool) (optional, keywords []item) {
	for _, k := range keys {
		name := string(k.Key)
		value := t.of(k.Value, context+"_"+name)
		if k.Optional && isMap {
			key := t.of(etf.TypeSpec{Type: "atom", Name: name}, context+"_key")
			optional = append(optional, item{"optional(" + key + ") =>", value})
		} else {
			keywords = append(keywords, item{atomName(name) + ":", value})
		}
	}
	return optional, keywords
}

// String returns the Elixir source of the type definitions.
func (t *types) String() string {
	if t.text.Len() == 0 {
		return ""
	}
	return "\n" + t.text.String()
}
