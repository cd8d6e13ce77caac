package etf

import (
	"math"
	"math/big"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func TestText(t *testing.T) {
	for _, tt := range []struct {
		term any
		text string
		ok   bool
		data string // the result of ioData
		isIO bool
	}{
		{term: "abc", text: "abc", ok: true, data: "abc", isIO: true},
		{term: []byte("é"), text: "é", ok: true, data: "é", isIO: true},
		{term: []byte{0xe9}, data: "\xe9", isIO: true},
		{term: List{}, ok: true, isIO: true},
		{term: List{'a', 0xe9}, text: "aé", ok: true, data: "a\xe9", isIO: true},
		{term: List{0x439}, text: "й", ok: true},
		{term: List{List{'a', "b"}, []byte("c")}, text: "abc", ok: true, data: "abc", isIO: true},
		{term: ImproperList{[]any{'a'}, []byte("b")}, text: "ab", ok: true, data: "ab", isIO: true},
		{term: ImproperList{[]any{'a'}, 'b'}},
		{term: List{-1}},
		{term: List{0xd800}},
		{term: List{int64(math.MaxInt64)}},
		{term: List{gen.Atom("a")}},
		{term: gen.Atom("a")},
		{term: Tuple{}},
		{term: BitString{[]byte{1}, 3}},
	} {
		text, ok := Text(tt.term)
		require.Equal(t, tt.ok, ok, "%v", tt.term)
		require.Equal(t, tt.text, text, "%v", tt.term)
		data, ok := ioData(tt.term)
		require.Equal(t, tt.isIO, ok, "%v", tt.term)
		if ok {
			require.Equal(t, tt.data, string(data), "%v", tt.term)
		}
	}
	self := make(List, 1)
	self[0] = self
	_, ok := Text(self)
	require.False(t, ok)
}

func TestFormat(t *testing.T) {
	for _, tt := range []struct {
		term any
		want string
	}{
		{gen.PID{Node: "a@h", ID: 3<<32 | 100}, "<a@h.100.3>"},
		{gen.Ref{Node: "a@h", ID: [3]uint64{1 | 2<<32, 3, 3 << 32}}, "#Ref<a@h.3.2.1>"},
		{gen.Ref{Node: "a@h", ID: [3]uint64{1 | 2<<32, 3 | 4<<32, 5<<32 | 5}}, "#Ref<a@h.5.4.3.2.1>"},
		{gen.Alias{Node: "a@h", ID: [3]uint64{1, 2, 3}}, "#Ref<a@h.3.2.1>"},
		{gen.ProcessID{Name: "n", Node: "a@h"}, "{n,a@h}"},
		{Port{Node: "a@h", ID: 7}, "#Port<a@h.7>"},
		{Fun{Module: "m", OldIndex: 1, OldUniq: 2}, "#Fun<m.1.2>"},
		{Export{"m", "F", 1}, "fun m:'F'/1"},
		{Record{Module: "m", Name: "n", Fields: []Field{{"a", 1}, {"b", 2}}}, "#m:n{a = 1,b = 2}"},
		{nil, "nil"},
		{true, "true"},
		{"text", `<<"text">>`},
		{struct{ A int }{1}, "#{a => 1}"},
		{make(chan int), "#Error<etf: chan int can't be encoded>"},
		{math.NaN(), "NaN"},
		{math.Copysign(0, -1), "-0.0"},
		{[]byte("a\x00"), "<<97,0>>"},
		{[]byte("é\u0085"), "<<195,169,194,133>>"},
		{BitString{[]byte{5}, -1}, "<<5>>"},
		{BitString{[]byte{0xff}, 3}, "<<7:3>>"},
		{gen.Atom(""), "''"},
		{gen.Atom("\u0085\u2028"), "'\\205\u2028'"},
		{List{}, "[]"},
		{Tuple{List{'"', '\\'}, List{300}}, `{"\"\\",[300]}`},
	} {
		require.Equal(t, tt.want, Format(tt.term))
	}
	for _, v := range []interface{ String() string }{
		Tuple{}, List{}, Map{}, ImproperList{}, BitString{}, Port{}, Fun{}, Export{}, Record{},
	} {
		require.Equal(t, Format(v), v.String())
	}
}

func TestFormatLimit(t *testing.T) {
	self := make(List, 1)
	self[0] = self
	require.LessOrEqual(t, len(FormatLimit(self, 100)), 103)
	require.Contains(t, Format(self), "...")
	long := strings.Repeat("é", 1000)
	for _, term := range []any{
		long, List{long}, Tuple{1, long}, Map{{long, long}, {1, 2}}, Record{Fields: []Field{{"a", long}, {"b", long}}},
		gen.Atom(strings.Repeat("é", 255)),
		make([]byte, 1000), List(make([]any, 1000)), new(big.Int).Lsh(big.NewInt(1), 10_000), ImproperList{[]any{long}, long},
		printableList(1000),
	} {
		for _, max := range []int{-1, 0, 1, 10, 31} {
			s := FormatLimit(term, max)
			require.LessOrEqual(t, len(s), max+4)
			require.True(t, strings.HasSuffix(s, "..."))
			require.True(t, strings.HasPrefix(Format(term), strings.TrimSuffix(s, "...")))
		}
	}
	require.Equal(t, "{1,2}", FormatLimit(Tuple{1, 2}, 5))
	require.Equal(t, "{1,2...", FormatLimit(Tuple{1, 2}, 4))
}

func printableList(n int) List {
	l := make(List, n)
	for i := range l {
		l[i] = 'a'
	}
	return l
}

func TestParseText(t *testing.T) {
	for _, tt := range []struct {
		text string
		want any
	}{
		{`{ok, [1, 2.5, <<"x">>, #{a => 'B c'}]}`, Tuple{gen.Atom("ok"), List{int64(1), 2.5, []byte("x"), Map{{gen.Atom("a"), gen.Atom("B c")}}}}},
		{" % comment\n ok . % end", gen.Atom("ok")},
		{"ok.", gen.Atom("ok")},
		{"- 5", int64(-5)},
		{"1.0e-3", 0.001},
		{"-1.5E+3", -1500.0},
		{"$a", int64('a')},
		{"$\\n", int64('\n')},
		{"$ ", int64(' ')},
		{"$й", int64('й')},
		{"-$a", int64(-'a')},
		{"100000000000000000000", func() any { v, _ := new(big.Int).SetString("100000000000000000000", 10); return v }()},
		{`""`, List{}},
		{`"\x41\x{42}\103\s\e\d\"\q"`, List{int64('A'), int64('B'), int64('C'), int64(' '), int64(27), int64(127), int64('"'), int64('q')}},
		{`'a\'b'`, gen.Atom("a'b")},
		{"'fun'", gen.Atom("fun")},
		{"maybe", gen.Atom("maybe")},
		{"fun_x", gen.Atom("fun_x")},
		{"a@B_1", gen.Atom("a@B_1")},
		{"éa", gen.Atom("éa")},
		{"[]", List{}},
		{"[a|b]", ImproperList{[]any{gen.Atom("a")}, gen.Atom("b")}},
		{"[a|[b]]", List{gen.Atom("a"), gen.Atom("b")}},
		{"[a|[b|c]]", ImproperList{[]any{gen.Atom("a"), gen.Atom("b")}, gen.Atom("c")}},
		{"[a|\"b\"]", List{gen.Atom("a"), int64('b')}},
		{"{ }", Tuple{}},
		{"#{}", Map{}},
		{"# { 1 => #{} , {} => [] }", Map{{int64(1), Map{}}, {Tuple{}, List{}}}},
		{"fun lists:map/2", Export{"lists", "map", 2}},
		{"fun 'Elixir.Foo' : 'bar!' / 255", Export{"Elixir.Foo", "bar!", 255}},
		{"<<>>", []byte{}},
		{"<< 1 , 2 >>", []byte{1, 2}},
		{`<<"é"/utf8, "é">>`, []byte{0xc3, 0xa9, 0xe9}},
		{"<<5:3>>", BitString{[]byte{5 << 5}, 3}},
		{"<<1:1,255>>", BitString{[]byte{255, 128}, 1}},
		{"<<1:16, -2:16, 5:3, 0:5, 1:3, 3:2>>", BitString{[]byte{0, 1, 255, 254, 5 << 5, 1<<5 | 3<<3}, 5}},
		{"[16#ff, 2#101, 1_000_000, 1_0.5, -36#Zz]", List{int64(255), int64(5), int64(1_000_000), 10.5, int64(-1295)}},
		{`["a" "b\n" % parts
			"c"]`, List{List{int64('a'), int64('b'), int64('\n'), int64('c')}}},
		{`<<"a" "é"/utf8>>`, []byte("aé")},
		{`[~"é\n", ~b"a", ~B"\n", ~s"a", ~S"\"]`, List{[]byte("é\n"), []byte("a"), []byte(`\n`), List{int64('a')}, List{int64('\\')}}},
		{"%{old, 1},\n% %{a: 1}\n%% {a: 1}\n1", int64(1)},
		{"<<$a, 7>>", []byte{'a', 7}},
	} {
		got, err := ParseText(tt.text)
		require.NoError(t, err, tt.text)
		require.Equal(t, tt.want, got, tt.text)
	}
}

func TestParseTextErrors(t *testing.T) {
	for _, tt := range []struct {
		text   string
		offset int
		what   string
	}{
		{"", 0, "unexpected end, expected a term"},
		{"{ok", 3, "unexpected end, expected , or }"},
		{"{ok,}", 4, `unexpected "}", expected a term`},
		{"[1 2]", 3, `unexpected "2", expected , or ]`},
		{"[1|2,3]", 4, `expected ]`},
		{"#{a=>1 b}", 7, "expected , or }"},
		{"#{a:=1}", 3, "expected =>"},
		{"#{a=>1,a=>2}", 0, "duplicate key a"},
		{"#rec{}", 0, "records have no literal"},
		{"#Ref<1.2>", 0, "references, funs and records have no literal syntax"},
		{"<0.1.0>", 0, "pids have no literal syntax"},
		{"ok ok", 3, `unexpected "ok" after the term`},
		{"Var", 0, "Var is a variable; write 'Var' for an atom"},
		{"_", 0, "is a variable"},
		{"end", 0, "reserved word"},
		{"'abc", 0, "closing '"},
		{`"abc`, 0, "closing \""},
		{`"\x4"`, 0, "is not a character"},
		{`"\x{}"`, 0, "is not a character"},
		{`"\x{110000}"`, 0, "is not a character"},
		{`"\x{41"`, 0, "is not a character"},
		{"\"\xff\"", 0, "not valid UTF-8"},
		{`"\`, 0, "closing \""},
		{"$", 0, "expected a number"},
		{"-a", 1, "expected a number"},
		{"1.5e", 3, "after the term"},
		{"1.0e999", 0, "too large"},
		{"1__0", 1, "after the term"},
		{"'" + strings.Repeat("a", 256) + "'", 258, "255 characters"},
		{strings.Repeat("a", 256), 256, "255 characters"},
		{strings.Repeat("[", maxDepth+1), maxDepth, "more than 10000 levels"},
		{strings.Repeat("9", maxNumber+1), 0, "more than 100000 digits"},
		{"1." + strings.Repeat("9", maxNumber), 0, "digits"},
		{"fun x", 5, "expected :"},
		{"fun m:f", 7, "expected /"},
		{"fun m:f/256", 8, "arity"},
		{"fun m:f/-1", 8, "arity"},
		{"fun(X) -> X end", 3, "expected a term"},
		{"<<a>>", 2, "expected a number"},
		{"<<1", 3, "unexpected end, expected , or >>"},
		{"<<1.5>>", 2, "0 to 255"},
		{"<<256>>", 2, "0 to 255"},
		{`<<"й">>`, 6, "add /utf8"},
		{"<<4:2>>", 2, "more than 2 bits"},
		{"<<-1>>", 2, "0 to 255"},
		{"<<1:65537>>", 4, "0 to 65536 bits"},
		{"<<1:x>>", 4, "expected a number"},
		{"<<1/binary>>", 3, "expected , or >>"},
		{`<<"a"/utf16>>`, 6, "expected utf8"},
		{"37#1", 0, "base"},
		{"2#12", 0, "expected a number"},
		{"[lists:seq(1, 2)]", 6, "write its result"},
		{"[\n  %{id: 1, name: \"nut\"}\n]", 4, "write a map as #{key => value}"},
		{"[ %{}\n]", 2, "write a map"},
		{`%User{"a" => 1}`, 0, "write a map"},
		{"{a,\n b c}", 7, "in line 2"},
	} {
		_, err := ParseText(tt.text)
		var se *SyntaxError
		require.ErrorAs(t, err, &se, "%.40q", tt.text)
		require.ErrorContains(t, err, tt.what, "%.40q", tt.text)
		require.Equal(t, tt.offset, se.Offset, "%.40q: %v", tt.text, err)
	}
}

func TestParseTextRejectsTruncatedInput(t *testing.T) {
	text := `{ok,[-1.5e10,"s\x{41}",<<"x"/utf8,5:3>>,#{'A' => fun m:f/1}|$a]}`
	_, err := ParseText(text)
	require.NoError(t, err)
	for n := range len(text) {
		_, err := ParseText(text[:n])
		require.Error(t, err, text[:n])
	}
}
