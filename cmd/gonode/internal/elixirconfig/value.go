package elixirconfig

import (
	"slices"
	"strconv"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/format/elixir"
	"gonode/internal/util/lazy"
)

// Kind is the type of a Value.
type Kind int

// The kinds of values.
const (
	Unknown Kind = iota // the value can't be determined without running the program
	Atom
	Module // an atom such as Cluster.Strategy.Gossip
	String // a string or charlist
	Number
	Tuple
	List // a list, or a map represented as a list of pairs
)

// Value is the result of an expression in a program. The zero value is Unknown. In a List, an Unknown item can stand
// for any number of items.
type Value struct {
	Kind   Kind
	Text   string  // set for an Atom, Module, String or Number
	Items  []Value // set for a Tuple or List
	Source string  // the expression as it is written
	Line   int     // where the expression begins

	// Env names the environment variable that the program reads for this value. If Kind is not Unknown, the Value holds
	// the default that applies when the variable is not set.
	Env string

	branches []Value    // the possible results of an if or case
	topology *candidate // set if the value looks like the options of a topology
	size     int        // total size of the items and branches, including nested ones
}

// Pair returns the key and the value of an item of a keyword list.
func (v Value) Pair() (key string, value Value, ok bool) {
	if v.Kind != Tuple || len(v.Items) != 2 || v.Items[0].Kind != Atom {
		return "", Value{}, false
	}
	return v.Items[0].Text, v.Items[1], true
}

// Get returns the first value for a key in a keyword list, like Keyword.fetch.
func (v Value) Get(key string) (Value, bool) {
	for _, item := range v.Items {
		if k, value, ok := item.Pair(); ok && k == key {
			return value, true
		}
	}
	return Value{}, false
}

// Is reports whether the value is the atom with this name.
func (v Value) Is(atom string) bool { return v.Kind == Atom && v.Text == atom }

// NewPair returns an item of a keyword list.
func NewPair(key string, value Value) Value {
	return container(Tuple, Value{Kind: Atom, Text: key}, value)
}

func container(kind Kind, items ...Value) Value {
	return Value{Kind: kind, Items: items, size: sizeOf(items)}
}

func sizeOf(values []Value) int {
	size := 0
	for _, v := range values {
		size += 1 + len(v.Text) + len(v.Env) + v.size
	}
	return size
}

func (v Value) isScalar() bool { return v.Kind != Unknown && v.Kind != Tuple && v.Kind != List }

// elements returns the items of a list. Any other value is treated as a list of one item.
func (v Value) elements() []Value {
	if v.Kind == List {
		return v.Items
	}
	return []Value{v}
}

// results returns the values that an expression can have.
func (v Value) results() []Value {
	if v.branches != nil {
		return v.branches
	}
	return []Value{v}
}

// oneOf returns an Unknown value that records the possible results of an if or case.
func oneOf(values ...Value) Value {
	var all []Value
	for _, v := range values {
		all = append(all, v.results()...)
	}
	return Value{branches: all, size: sizeOf(all)}
}

// fromEnv returns the Value for an expression that reads the environment variable name, with fallback as its default.
func fromEnv(name string, fallback Value) Value {
	if fallback.meansUnset() {
		return Value{Env: name}
	}
	if fallback.Kind == Unknown && fallback.Env == "" {
		return Value{}
	}
	fallback.Env = joinEnv(name, fallback.Env)
	return fallback
}

// meansUnset reports whether v is a default that only stands for a missing value.
func (v Value) meansUnset() bool {
	if v.Kind == String {
		return v.Text == ""
	}
	return v.Is("nil") || v.Is("ignore")
}

func joinEnv(a, b string) string {
	if a == "" || a == b {
		return b
	}
	if b == "" {
		return a
	}
	return a + " or " + b
}

// systemTuple evaluates a Confex tuple: {:system, type, name, default}, where type and default are optional.
func systemTuple(items []Value) Value {
	isName := func(v Value) bool { return v.Kind == String || v.Kind == Module }
	i := slices.IndexFunc(items[:min(3, len(items))], isName)
	if i < 0 {
		return Value{}
	}
	if i == len(items)-1 {
		return Value{Env: items[i].Text}
	}
	return fromEnv(items[i].Text, items[i+1])
}

// merge returns the pairs of a, without those that b overrides, followed by the pairs of b.
func merge(a, b Value) Value {
	overridden := map[string]bool{}
	for _, item := range b.elements() {
		if key, _, ok := item.Pair(); ok {
			overridden[key] = true
		}
	}
	kept := slices.DeleteFunc(slices.Clone(a.elements()), func(item Value) bool {
		key, _, ok := item.Pair()
		return ok && overridden[key]
	})
	return container(List, append(kept, b.elements()...)...)
}

// product multiplies v by factor, for expressions such as 5 * 1000.
func product(v Value, factor string) Value {
	a, errA := strconv.ParseInt(v.Text, 10, 32)
	b, errB := strconv.ParseInt(factor, 10, 32)
	if errA != nil || errB != nil {
		return Value{}
	}
	return Value{Kind: Number, Text: strconv.FormatInt(a*b, 10), Env: v.Env}
}

var isCharlist = lazy.Regexp(`^(?:'|~[cC])`)

// literal returns the value of a literal token.
func literal(text string) Value {
	term, err := elixir.Parse(text)
	if err != nil {
		return Value{}
	}
	if s, ok := etf.Text(term); ok && isCharlist().MatchString(text) {
		return Value{Kind: String, Text: s}
	}
	return fromTerm(term)
}

func fromTerm(term any) Value {
	switch term := term.(type) {
	case gen.Atom:
		if name, ok := strings.CutPrefix(string(term), "Elixir."); ok {
			return Value{Kind: Module, Text: name}
		}
		return Value{Kind: Atom, Text: string(term)}
	case []byte:
		return Value{Kind: String, Text: string(term)}
	case int64, float64:
		return Value{Kind: Number, Text: elixir.Format(term)}
	case etf.List:
		var items []Value
		for _, item := range term {
			items = append(items, fromTerm(item))
		}
		return container(List, items...)
	}
	return Value{}
}
