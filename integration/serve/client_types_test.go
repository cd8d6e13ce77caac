package serve

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/google/uuid"
	"github.com/samber/mo"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// These types are declared here because reflect can't create named types.
type (
	tree    map[string]tree
	nested  []nested
	forest  []struct{ Trees forest }
	Größe   struct{ Höhe int }
	サイズ     struct{ Width int }
	_hidden struct{ Next *_hidden }
	Base    struct{ ID int }
	derived struct {
		*Base
		UserIDs []int
	}
	page[T any] struct{ Items []T }
	order       struct {
		_  struct{} `etf:"struct=Shop.Order"`
		ID int
	}
	aTypeWithSuchALongNameThatItsDefinitionWouldNotFitIntoOneLineEvenWithoutAnyOfItsFields struct{ A int }
)

var leafTypes = slices.Concat([]any{
	true, 0, uint8(0), 1.5, "", []byte{}, [3]byte{}, gen.Atom(""), big.Int{}, time.Time{}, time.Second, etf.Decimal(""),
	json.Number(""), json.RawMessage{}, url.URL{}, net.IP{}, netip.Addr{}, slog.LevelInfo, uuid.UUID{}, sql.NullString{},
	sql.NullTime{}, mo.Option[int]{}, map[string]any{}, []error{}, tree{}, nested{}, forest{}, Größe{}, サイズ{}, _hidden{},
	derived{}, page[int]{}, page[order]{}, order{},
	aTypeWithSuchALongNameThatItsDefinitionWouldNotFitIntoOneLineEvenWithoutAnyOfItsFields{},
}, pgTypes)

// name returns a random identifier. Some are reserved or predefined in Elixir, and some are very long.
func (g generator) name() string {
	word := pick(g, "in", "end", "end_", "do", "nil", "true", "fn", "not", "and", "node", "raise", "exit", "case", "quote",
		"alias", "def", "is_list", "call", "stream", "userId", "with_timeout")
	letters := strings.Repeat("abcdefghij", 9)
	return pick(g, word, letters[:1+g.IntN(10)], letters[:1+g.IntN(30)], letters[:1+g.IntN(len(letters))])
}

// doc returns random documentation, including text that could terminate a string literal or that the compiler rejects.
func (g generator) doc() (text string) {
	for range g.IntN(6) {
		text += pick(g, "Some words. ", `"`, `""`, `"""`, `\`, "#{halt()}", "\n", "\r\n", "\n\n    code\n", "\t", "\xff", "\u202e",
			"\u2028", "\x00", "größe", "TODO", strings.Repeat("long ", 20))
	}
	return text
}

// goType returns a type that a service can send and receive.
func (g generator) goType(depth int) reflect.Type {
	if depth == 0 {
		return reflect.TypeOf(pick(g, leafTypes...))
	}
	switch elem := g.goType(g.IntN(depth)); g.IntN(8) {
	case 0:
		return reflect.PointerTo(elem)
	case 1:
		return reflect.SliceOf(elem)
	case 2:
		return reflect.ArrayOf(2, elem)
	case 3:
		return reflect.MapOf(reflect.TypeOf(pick[any](g, "", 0, gen.Atom(""))), elem)
	case 4:
		return elem
	}
	return g.structType(depth)
}

func (g generator) structType(depth int) reflect.Type {
	form := pick(g, "", "", "", "tuple", "tuple="+g.name(), "keys=string", "struct=Shop.A"+g.name())
	var fields []reflect.StructField
	if form != "" {
		fields = append(fields, reflect.StructField{
			Name: "_", PkgPath: "serve", Type: reflect.TypeFor[struct{}](), Tag: reflect.StructTag(fmt.Sprintf("etf:%q", form)),
		})
	}
	for i := range 1 + g.IntN(5) {
		key := pick(g, g.name(), g.name(), g.name(), "Key", "a b", "a@b", "größe", "€", "サイズ", "+", `"`, "ok?", "#{a}")
		field := reflect.StructField{Name: fmt.Sprint("F", i), Type: g.goType(g.IntN(depth))}
		for range 8 { // most options are valid for only a few types, so try several
			options := pick(g, "date", "time", "naive", "second", "duration", "decimal", "atom", "postgrex", "mapset",
				"date,mapset", "calendar", "date,calendar", "keyword", "omitempty", "required", "strict", "")
			field.Tag = reflect.StructTag(fmt.Sprintf("etf:%q", key+","+options))
			if with := append(slices.Clip(fields), field); etf.CheckType(reflect.StructOf(with)) == nil {
				fields = with
				break
			}
		}
	}
	if t := reflect.StructOf(fields); etf.CheckType(t) == nil {
		return t
	}
	return reflect.TypeFor[struct{}]()
}

// sample sets v to a random value. Parts that are nested deeper than depth stay zero.
func (g generator) sample(v reflect.Value, depth int) {
	if depth == 0 || !v.CanSet() || g.IntN(8) == 0 {
		return
	}
	known := []any{
		etf.Decimal("12.50"), pick[json.Number](g, "1", "1.5", "0.1234567890123456789012"), json.RawMessage("{}"),
		net.IPv4(10, 0, 0, 1), netip.MustParseAddr("::1"), url.URL{Path: "a"}, mo.Some(1), g.time(), *big.NewInt(7),
		[]error{nil, errors.New("no")}, map[string]any{"a": 1},
	}
	if i := slices.IndexFunc(known, func(k any) bool { return reflect.TypeOf(k) == v.Type() }); i >= 0 {
		v.Set(reflect.ValueOf(known[i]))
		return
	}
	switch kind := v.Kind(); {
	case strings.HasSuffix(v.Type().PkgPath(), "pgtype"):
		g.fill(v)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		g.sample(v.Elem(), depth-1)
	case kind == reflect.Slice, kind == reflect.Array:
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		}
		for i := range v.Len() {
			g.sample(v.Index(i), depth-1)
		}
	case kind == reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		g.fill(key)
		g.sample(value, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			g.sample(field, depth-1)
		}
	default:
		g.fill(v)
	}
}

// function returns a function that returns zero values.
func function(params, results []reflect.Type) any {
	return reflect.MakeFunc(reflect.FuncOf(params, results, false), func([]reflect.Value) (values []reflect.Value) {
		for _, t := range results {
			values = append(values, reflect.Zero(t))
		}
		return values
	}).Interface()
}

// signatures returns n functions with random names, types, options and documentation.
func (g generator) signatures(n int) node.Methods {
	methods := make(node.Methods)
	taken := make(map[string]bool)
	for len(methods) < n {
		name := g.name() + pick(g, "", "", "?", "!", fmt.Sprint(g.IntN(100)))
		if taken[name] {
			continue
		}
		taken[name] = true
		var names []string
		var params, results []reflect.Type
		for range pick(g, 0, 1, 1, 2, 3, 10) {
			if param := g.name(); !slices.Contains(names, param) {
				names, params = append(names, param), append(params, g.goType(g.IntN(3)))
			}
		}
		switch g.IntN(8) {
		case 0:
		case 1:
			results = append(results, reflect.TypeFor[iter.Seq[page[order]]]())
		case 2:
			if len(params) > 0 {
				params[0] = pick(g, reflect.TypeFor[io.Reader](), reflect.TypeFor[iter.Seq2[derived, error]]())
			}
		default:
			results = append(results, g.goType(g.IntN(3)))
		}
		methods[name+"("+strings.Join(names, ", ")+")"] = node.Method{
			Func: function(params, results), Doc: g.doc(), Deprecated: pick(g, "", "", g.doc()),
			Timeout: pick(g, 0, 0, time.Second, time.Minute, time.Hour), Repeatable: g.IntN(4) == 0 && len(results) > 0,
		}
	}
	return methods
}

// accessors returns n pairs of functions. getN returns a random value of some type, and putN accepts that type.
func (g generator) accessors(n int) node.Methods {
	methods := make(node.Methods)
	var mu sync.Mutex // guards g
	for i := range n {
		t := reflect.TypeOf(leafTypes[i%len(leafTypes)])
		if i >= len(leafTypes) {
			t = g.goType(3)
		}
		methods[fmt.Sprint("get", i)] = reflect.MakeFunc(reflect.FuncOf(nil, []reflect.Type{t}, false),
			func([]reflect.Value) []reflect.Value {
				mu.Lock()
				defer mu.Unlock()
				v := reflect.New(t).Elem()
				g.sample(v, 6)
				return []reflect.Value{v}
			}).Interface()
		methods[fmt.Sprintf("put%d(value)", i)] = function([]reflect.Type{t}, nil)
	}
	return methods
}

// otpDir returns the directory in which otp.sh installs programs.
func otpDir(t *testing.T) string {
	t.Helper()
	lab, err := beam.Open()
	require.NoError(t, err)
	erlang, err := lab.Programs("27")
	require.NoError(t, err)
	return filepath.Dir(erlang)
}

// The test generates modules for random signatures. They must be formatted and compile without warnings. Their
// typespecs must allow every value that Go sends, and every argument that Go accepts.
func TestTypespecsAreCorrectForRandomSignatures(t *testing.T) {
	needs.Long(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		g, _ := newGenerator(t)
		count := 30
		if needs.Asked("all") {
			count = 150
		}
		n := c.GoNode("go", harness.Quietly)
		require.NoError(t, node.ServeMethods(n, "signatures", g.signatures(count)))
		require.NoError(t, node.ServeMethods(n, "values", g.accessors(len(leafTypes)+count)))
		files := generate(c, "signatures@go@127.0.0.1", "Signatures") + " " + generate(c, "values@go@127.0.0.1", "Values")

		run := fmt.Sprintf("elixir --name shop@127.0.0.1 --cookie %s testdata/typespecs.exs %s", harness.Cookie, files)
		check := c.Shell("exec " + run)
		check.Prints("^fine")
		check.Exits(0)
		if needs.Asked("all") {
			c.Shell("exec " + otpDir(t) + "/elixir29/" + run).Prints("^fine")
		}
	})
}

type person struct {
	Name string `etf:",required"`
	Born int
}

// Dialyzer must report no warnings for a generated module or for valid calls, but must find invalid calls.
func TestDialyzerFlagsOnlyInvalidClientCalls(t *testing.T) {
	needs.Dialyzer(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		require.NoError(t, node.ServeMethods(c.GoNode("go", harness.Quietly), "people", node.Methods{
			"create(person)":     func(p person) person { return p },
			"create_all(people)": func([]person) {},
			"find(name, opts)":   func(string, *takeOptions) *person { return nil },
			"limit(max, unit)":   func(*int, string) {},
			"merge(attrs)":       func(map[string]any) {},
			"since(time)":        func(at time.Time) time.Time { return at },
			"sleep(duration)":    node.Method{Func: func(time.Duration) {}, Timeout: time.Minute, Repeatable: true},
			"prune(tree)":        func(t tree) tree { return t },
			"all":                func() iter.Seq[person] { return slices.Values([]person{{}}) },
			"size(file)":         func(file io.Reader) (int64, error) { return io.Copy(io.Discard, file) },
			"load(people)":       func(iter.Seq2[person, error]) {},
		}))
		dir := otpDir(t) + "/dialyzer"
		check := c.Shell(fmt.Sprintf(
			"ERL_LIBS=%s/root/usr/lib/erlang/lib exec elixir --name shop@127.0.0.1 --cookie %s testdata/dialyzer.exs %[1]s/plt %[3]s %s",
			dir, harness.Cookie, t.TempDir(), generate(c, "people@go@127.0.0.1", "People")))
		check.Prints("^fine")
		check.Exits(0)
	})
}
