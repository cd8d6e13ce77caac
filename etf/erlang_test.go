package etf

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fromErlang decodes a term in Erlang's syntax into the target.
func fromErlang(t *testing.T, text string, target any) error {
	t.Helper()
	term, err := ParseText(text)
	require.NoError(t, err, text)
	return Convert(term, target)
}

type searchOptions struct {
	Verbose bool
	Limit   int
	Inner   *searchOptions
}

type loanRecord struct {
	_    struct{} `etf:"tuple=loan"`
	Days int
}

func TestAcceptsErlangValues(t *testing.T) {
	day := time.Date(2026, 2, 3, 0, 0, 0, 0, time.UTC)
	at := day.Add(4*time.Hour + 5*time.Minute + 6*time.Second)
	for _, tt := range []struct {
		in   string
		want any
	}{
		{`"2026-02-03T06:05:06+02:00"`, at},
		{`["2026-02-03", $T, <<"04:05:06">>]`, at},
		{`"2026-02-03"`, sql.NullTime{Time: day, Valid: true}},
		{`[[2026,2,3],[4,5,6]]`, at},
		{`{{2026,2,3},{4,5,6.0}}`, at},
		{`{{2026,2,3},{4,5,6.123}}`, at.Add(123 * time.Millisecond)},
		{`{{2026,2,3},{4,5,59.9999999}}`, at.Add(54*time.Second - time.Microsecond)},
		{`{2026,2,3}`, day},
		{`{192,0,2,1}`, netip.MustParseAddr("192.0.2.1")},
		{`{8193,3512,0,0,0,0,0,1}`, net.ParseIP("2001:db8::1")},
		{`{{0,0,0,0,0,0,0,1},80}`, netip.MustParseAddrPort("[::1]:80")},
		{`{{10,0,0,0},8}`, netip.MustParsePrefix("10.0.0.0/8")},
		{`"2.50"`, Decimal("2.50")},
		{`#{"a" => 1}`, map[any]int{"a": 1}},
		{`[verbose, {limit,5}]`, searchOptions{Verbose: true, Limit: 5}},
		{`[{verbose,false}, verbose, {limit,5}, {limit,bad}, {limit,1,2}]`, searchOptions{Limit: 5}},
		{`[{inner,[verbose]}, verbose, {verbose,false}]`, searchOptions{Verbose: true, Inner: &searchOptions{Verbose: true}}},
		{`[{raw,1,2,3}, other, 7, {}, {"limit",5}]`, searchOptions{Limit: 5}},
		{`[a, {b,false}, b, nil]`, map[string]bool{"a": true, "b": false, "nil": true}},
		{`[a, {b,[c]}]`, map[string]any{"a": true, "b": []any{Atom("c")}}},
		{`#{name => "Ada"}`, map[string]any{"name": []any{int64('A'), int64('d'), int64('a')}}},
		{`#{name => "Ada"}`, map[string]string{"name": "Ada"}},
		{`[<<"größe">>, <<"größe"/utf8>>, undefined]`, []string{"gr\xf6\xdfe", "größe", ""}},
		{`[a]`, struct {
			Rest Map `etf:",rest"`
		}{Map{{Atom("a"), atomTrue}}}},
	} {
		got := reflect.New(reflect.TypeOf(tt.want))
		require.NoError(t, fromErlang(t, tt.in, got.Interface()), tt.in)
		require.Equal(t, tt.want, got.Elem().Interface(), tt.in)
	}
}

func TestRefusedErlangValuesSayWhatToSend(t *testing.T) {
	for _, tt := range []struct {
		in     string
		target any
		want   string
	}{
		{`"yesterday"`, new(time.Time), "doesn't fit time.Time; send {{Y, M, D}, {H, M, S}}"},
		{`{12,5,6}`, new(time.Time), "send {{Y, M, D}, {H, M, S}}"},
		{`{1770,91506,0}`, new(time.Time), "send {{Y, M, D}, {H, M, S}}"},
		{`1770091506`, new(time.Time), "calendar:system_time_to_rfc3339"},
		{`{{2026,2,3.5},{4,5,6}}`, new(time.Time), "doesn't fit"},
		{`{{2026,2,3},{4,5,-0.5}}`, new(time.Time), "doesn't fit"},
		{`{{2026,2,3},{4,5,60.0}}`, new(time.Time), "not a valid time"},
		{`infinity`, new(time.Duration), "send a number of milliseconds"},
		{`{192,0,2,256}`, new(netip.Addr), "send text"},
		{`{{192,0,2,1},80}`, new(netip.Addr), "doesn't fit"},
		{`{192,0,2,1}`, new(string), "send text"},
		{`[8364]`, new(json.RawMessage), "unicode:characters_to_binary"},
		{`{user,1,2}`, new(searchOptions), `tuple=user`},
		{`#{[1,2] => 1}`, new(map[any]int), "use etf.Map"},
		{`"text"`, new(searchOptions), "doesn't fit"},
		{`[{user,1,2}]`, new(searchOptions), "doesn't fit"},
		{`[verbose, {limit,1,2}]`, new(searchOptions), "limit: {:limit, 1, 2} doesn't fit int"},
		{`[limit]`, new(searchOptions), "limit: true doesn't fit int"},
		{`[{limit,1}, verbos]`, DisallowMisspelledFields(new(searchOptions)), "unknown key verbos: did you mean verbose?"},
		{`[{"limt",1}]`, DisallowMisspelledFields(new(searchOptions)), `unknown key ~c"limt": did you mean limit?`},
		{`#{["li", <<"mt">>] => 1}`, DisallowMisspelledFields(new(searchOptions)), "did you mean limit?"},
		{`{user,1,2}`, new(loanRecord), "doesn't start with the atom loan"},
		{`{loan,1,2}`, new(loanRecord), "has 3 elements, but etf.loanRecord needs 2"},
		{`[{limit,1}, other]`, DisallowUnknownFields(new(searchOptions)), "unknown key other"},
		{`[verbose, 7]`, DisallowUnknownFields(new(searchOptions)), "doesn't fit"},
		{`#{'__struct__' => 'Elixir.Date', year => 2026}`, new(url.URL), "doesn't fit"},
		{`['__struct__']`, new(postgrexInterval), "[:__struct__] doesn't fit"},
		{`#{host => "h", port => web}`, new(url.URL), "doesn't fit"},
	} {
		require.ErrorContains(t, fromErlang(t, tt.in, tt.target), tt.want, tt.in)
	}
}

func TestErrorsInErlangSyntax(t *testing.T) {
	for _, tt := range []struct {
		in     string
		target any
		want   string
	}{
		{`{loan,"14"}`, new(loanRecord), `days: "14" doesn't fit int`},
		{`{loan,#{days => <<"14">>}}`, new(loanRecord), `days: #{days => <<"14">>} doesn't fit int`},
		{`{loan,undefined}`, new(loanRecord), `days: undefined doesn't fit int; use *int for a value that may be undefined`},
		{`{user,a,b}`, new(loanRecord), `{user,a,b} doesn't start with the atom loan of etf.loanRecord`},
		{`{loan,a,b}`, new(loanRecord), `{loan,a,b} has 3 elements, but etf.loanRecord needs 2`},
		{`[{"limt",1}]`, DisallowMisspelledFields(new(searchOptions)), `unknown key "limt": did you mean limit?`},
		{`#{<<"x">> => 1}`, DisallowUnknownFields(new(searchOptions)), `unknown key <<"x">>`},
		{`#{{a,[]} => 1}`, new(map[any]int), `{a,[]} can't be the key of a Go map; use etf.Map`},
		{`[{a,b}]`, new(netip.Addr), `[{a,b}] doesn't fit netip.Addr`},
	} {
		require.EqualError(t, fromErlang(t, tt.in, WithErlangSyntax(tt.target)), "etf: "+tt.want, tt.in)
	}
}

func TestSpellingIsCheckedForAllFormsOfKeys(t *testing.T) {
	var got searchOptions
	require.NoError(t, fromErlang(t, `[{"comment",1}, {[1.5],2}, {7,3}, {"limit",5}]`, DisallowMisspelledFields(&got)))
	require.Equal(t, searchOptions{Limit: 5}, got)

	fromOTP25 := []byte{Version, tagMap, 0, 0, 0, 1, tagAtomLatin1, 0, 4, 'l', 'i', 'm', 't', tagSmallInteger, 1}
	require.ErrorContains(t, Unmarshal(fromOTP25, DisallowMisspelledFields(&got)), "did you mean limit?")
}

func TestOtherListsAreNotReadAsPropertyLists(t *testing.T) {
	type withRest struct {
		Name string
		Rest Map `etf:",rest"`
	}
	for _, in := range []string{
		`[ok, #{name => <<"x">>}]`, `[#{name => <<"x">>}, nil]`, `[ok, 1, 2]`, `[<<"a">>, true]`, `[[{limit,1}], ok]`,
		`[{user,1,2}, undefined]`, `[{}, ok]`,
	} {
		for _, target := range []any{new(searchOptions), new(*searchOptions), new(withRest), new(map[string]any), new(url.URL)} {
			require.ErrorContains(t, fromErlang(t, in, target), "doesn't fit", "%s into %T", in, target)
		}
	}
	require.ErrorContains(t, fromErlang(t, `[#{limit => 1}, {error, timeout}]`, new(searchOptions)), "doesn't fit")

	for in, want := range map[string]searchOptions{
		`[]`: {}, `[other]`: {}, `[nil]`: {}, `[{other,1}]`: {}, `[binary, {raw,1,2,3}]`: {},
		`[verbose, 7]`: {Verbose: true}, `[#{}, nil, {limit,5}]`: {Limit: 5},
	} {
		var got searchOptions
		require.NoError(t, fromErlang(t, in, &got), in)
		require.Equal(t, want, got, in)
	}
	var m map[string]int
	require.NoError(t, fromErlang(t, `[7, {a,1}]`, &m))
	require.Equal(t, map[string]int{"a": 1}, m)
}

func TestURLAcceptsParsedURIsAndItsOwnFields(t *testing.T) {
	for in, want := range map[string]string{
		// These are results of uri_string:parse/1.
		`#{scheme => "http", host => "h", port => 80, path => "/a%20b", query => "x=1", fragment => "f%20"}`: "http://h:80/a%20b?x=1#f%20",

		`#{scheme => <<"ftp">>, userinfo => <<"u:p%40">>, host => <<"h">>, path => <<>>}`: "ftp://u:p%40@h",
		`#{scheme => "http", host => "::1", path => "/"}`:                                 "http://[::1]/",
		`#{scheme => "http", host => "h", port => undefined, path => "/a%2Fb"}`:           "http://h/a%2Fb",
		`#{scheme => "file", host => [], path => "/a", query => "b"}`:                     "file:///a?b",
		`#{scheme => "mailto", path => "a@b"}`:                                            "mailto:a@b",
		`[{host, "h"}, {port, 8}, other]`:                                                 "//h:8",

		`#{scheme => "http", host => "h:8", path => "/a b?"}`:      "http://h:8/a%20b%3F",
		`#{scheme => "http", host => "[::1]:8", path => "/100%"}`:  "http://[::1]:8/100%25",
		`#{host => "h", path => "/a%20b", raw_query => <<"x=1">>}`: "//h/a%2520b?x=1",
		`#{scheme => "file", path => "/a"}`:                        "file:///a",
	} {
		var u url.URL
		require.NoError(t, fromErlang(t, in, &u), in)
		require.Equal(t, want, u.String(), in)
	}
}

func TestDecodingAURIKeepsItsHost(t *testing.T) {
	const elixir = `#{'__struct__' => 'Elixir.URI', `
	for in, want := range map[string]url.URL{
		elixir + `scheme => "https", host => "example.com", port => 443, path => "api/v1"}`: {Scheme: "https", Host: "example.com", Path: "/api/v1"},

		elixir + `host => "h", port => 8, path => "0/a"}`:       {Host: "h:8", Path: "/0/a"},
		elixir + `host => "h", path => "@other"}`:               {Host: "h", Path: "/@other"},
		elixir + `scheme => "file", host => "", path => "//a"}`: {Scheme: "file", Path: "//a"},
		elixir + `host => "fe80::1%25eth0"}`:                    {Host: "[fe80::1%eth0]"},
	} {
		var u url.URL
		require.NoError(t, fromErlang(t, in, &u), in)
		require.Equal(t, want, u, in)
	}
	for _, parts := range []string{
		`host => "h", userinfo => "other/"`, `host => "h", userinfo => "other#"`, `host => "h@other"`, `host => "other/h"`,
		`host => "h", port => "8@other"`, `host => "h", scheme => "http://other/"`,
		`scheme => "http", path => "//other/a"`, `path => "http://other/a"`,
	} {
		require.ErrorContains(t, fromErlang(t, elixir+parts+`}`, new(url.URL)), "doesn't fit", parts)
		require.ErrorContains(t, fromErlang(t, `#{query => "q", `+parts+`}`, new(url.URL)), "doesn't fit", parts)
	}
}

func TestCalendarOption(t *testing.T) {
	type times struct {
		_     struct{}       `etf:"tuple"`
		At    time.Time      `etf:",calendar"`
		Day   *time.Time     `etf:",date,calendar"`
		Maybe []sql.NullTime `etf:",calendar"`
	}
	at := time.Date(2026, 2, 3, 0, 5, 6, 999, time.FixedZone("", 3600))
	in := times{At: at, Day: &at, Maybe: []sql.NullTime{{}, {Time: at, Valid: true}}}
	const want = "{{{2026,2,2},{23,5,6}},{2026,2,3},[nil,{{2026,2,2},{23,5,6}}]}"
	require.Equal(t, want, Format(in))
	var back times
	require.NoError(t, Convert(in, &back))
	require.Equal(t, want, Format(back))

	var specs Specs
	specs.Of(reflect.TypeFor[times]())
	triple := typeOf("tuple", typeOf("integer"), typeOf("integer"), typeOf("integer"))
	both := typeOf("tuple", triple, triple).orNil()
	require.Equal(t, typeOf("tuple", both, triple.orNil(), typeOf("list", both)), specs.Named[0].Spec)

	for _, options := range []string{"calendar,time", "millisecond,calendar"} {
		field := reflect.StructField{Name: "At", Type: timeType, Tag: reflect.StructTag(fmt.Sprintf(`etf:",%s"`, options))}
		require.ErrorContains(t, CheckType(reflect.StructOf([]reflect.StructField{field})), "calendar", options)
	}
}
