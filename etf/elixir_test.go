package etf

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

type dates struct {
	_     struct{} `etf:"struct=Shop.Sale"`
	At    time.Time
	Day   time.Time         `etf:",date"`
	Price string            `etf:",decimal"`
	Codes []int             `etf:",mapset"`
	Opts  map[string]string `etf:",keyword"`
}

func TestElixirTypesRoundTrip(t *testing.T) {
	at := time.Date(2026, 2, 3, 4, 5, 6, 7000, time.UTC)
	in := dates{
		At:    at.In(time.FixedZone("", 3600)),
		Day:   at,
		Price: "-12.50",
		Codes: []int{3, 1},
		Opts:  map[string]string{"a": "x", "b": "y"},
	}
	term, err := termOf(in)
	require.NoError(t, err)
	require.Equal(t, `#{'__struct__' => 'Elixir.Shop.Sale',`+
		`at => #{'__struct__' => 'Elixir.DateTime',calendar => 'Elixir.Calendar.ISO',year => 2026,month => 2,day => 3,`+
		`hour => 4,minute => 5,second => 6,microsecond => {7,6},utc_offset => 0,std_offset => 0,time_zone => <<"Etc/UTC">>,zone_abbr => <<"UTC">>},`+
		`day => #{'__struct__' => 'Elixir.Date',calendar => 'Elixir.Calendar.ISO',year => 2026,month => 2,day => 3},`+
		`price => #{'__struct__' => 'Elixir.Decimal',sign => -1,coef => 1250,exp => -2},`+
		`codes => #{'__struct__' => 'Elixir.MapSet',map => #{3 => [],1 => []}},`+
		`opts => [{a,<<"x">>},{b,<<"y">>}]}`, Format(term))
	var out dates
	require.NoError(t, Convert(term, &out))
	require.Equal(t, dates{At: at, Day: at.Truncate(24 * time.Hour), Price: "-12.50", Codes: []int{3, 1}, Opts: in.Opts}, out)
}

func TestDecodeTimes(t *testing.T) {
	at := time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC)
	for text, want := range map[string]time.Time{
		`{{2026,2,3},{4,5,6}}`: at,
		`#{'__struct__' => 'Elixir.NaiveDateTime', year => 2026, month => 2, day => 3, hour => 4, minute => 5, second => 6}`: at,
		`#{'__struct__' => 'Elixir.DateTime', year => 2026, month => 2, day => 3, hour => 6, minute => 5, second => 6, ` +
			`utc_offset => 3600, std_offset => 3600}`: at,
		`#{'__struct__' => 'Elixir.Time', hour => 4, minute => 5, second => 6, microsecond => {7,6}}`: time.Date(0, 1, 1, 4, 5, 6, 7000, time.UTC),
		`nil`: {},
	} {
		var got time.Time
		require.NoError(t, unmarshalText(t, text, &got), text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		`1`:                       "1 doesn't fit time.Time",
		`{4,5,6}`:                 "doesn't fit time.Time",
		`{{2026,2,3},{4,5,a}}`:    "doesn't fit time.Time",
		`{{2026,2,30},{0,0,0}}`:   "2026-02-30 00:00:00 is not a valid time",
		`{{2026,13,1},{0,0,0}}`:   "not a valid time",
		`{{2026,1,1},{23,59,60}}`: "not a valid time",
		`#{year => 2026}`:         "doesn't fit time.Time",
		`#{'__struct__' => 'Elixir.Date', year => x}`:                                                              "doesn't fit time.Time",
		`#{'__struct__' => 'Elixir.Date', calendar => 'Elixir.Cldr.Calendar.Japanese', year => 8}`:                 "doesn't fit time.Time",
		`#{'__struct__' => 'Elixir.Time', hour => 1, minute => 1, second => 1, microsecond => {1000000,6}}`:        "not a valid time",
		`#{'__struct__' => 'Elixir.Date', calendar => 'Elixir.Calendar.ISO', year => 2025, month => 2, day => 29}`: "2025-02-29",
	} {
		require.ErrorContains(t, unmarshalText(t, text, new(time.Time)), want, text)
	}
}

// With the matching tag option, each of Elixir's date and time structs is encoded exactly as it was received.
func TestTimeOptionsRoundTrip(t *testing.T) {
	const kind, day, clock = `#{'__struct__' => 'Elixir.%s',calendar => 'Elixir.Calendar.ISO',`, `year => 2026,month => 2,day => 3`, `hour => 4,minute => 5,second => 6,microsecond => `
	const utc = `,utc_offset => 0,std_offset => 0,time_zone => <<"Etc/UTC">>,zone_abbr => <<"UTC">>}`
	for _, tt := range []struct {
		in     any // pointer to a struct with the field V
		module string
		fields string
	}{
		{new(struct{ V time.Time }), "DateTime", day + "," + clock + "{123456,6}" + utc},
		{&struct {
			V time.Time `etf:",second"`
		}{}, "DateTime", day + "," + clock + "{0,0}" + utc},
		{&struct {
			V *time.Time `etf:",millisecond"`
		}{}, "DateTime", day + "," + clock + "{123000,3}" + utc},
		{&struct {
			V sql.NullTime `etf:",naive,second"`
		}{}, "NaiveDateTime", day + "," + clock + "{0,0}}"},
		{&struct {
			V time.Time `etf:",naive"`
		}{}, "NaiveDateTime", day + "," + clock + "{1,6}}"},
		{&struct {
			V time.Time `etf:",time"`
		}{}, "Time", clock + "{123000,6}}"},
		{&struct {
			V *time.Time `etf:",date"`
		}{}, "Date", day + "}"},
	} {
		for _, value := range []string{fmt.Sprintf(kind, tt.module) + tt.fields, "nil"} {
			text := "#{v => " + value + "}"
			require.NoError(t, unmarshalText(t, text, tt.in), text)
			term, err := termOf(tt.in)
			require.NoError(t, err)
			require.Equal(t, text, Format(term))
		}
	}
	_, err := Marshal([]time.Time{time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)})
	require.EqualError(t, err, "etf: [0]: the year 10000 is not between -9999 and 9999")
}

// The time needed to reject deeply nested structs is proportional to their size.
func TestDeeplyNestedStructsAreRejectedInLinearTime(t *testing.T) {
	const start = `#{'__struct__' => 'Elixir.DateTime', year => 2026, month => 1, day => 1, hour => 0, minute => 0, second => 0, time_zone => `
	text := strings.Repeat(start, 100) + "nil" + strings.Repeat("}", 100)
	for _, target := range []any{
		new(string), new(time.Time), new(sql.NullTime), new(slog.Level), new(map[string]string), new(map[string]any),
	} {
		require.Error(t, unmarshalText(t, text, target), "%T", target)
	}
}

func TestDurationsConvertToAndFromElixirDuration(t *testing.T) {
	type timeout struct {
		V time.Duration `etf:",duration"`
	}
	for d, want := range map[time.Duration]string{
		90 * time.Minute:                       "second => 5400,microsecond => {0,0}",
		-1500 * time.Millisecond:               "second => -1,microsecond => {-500000,6}",
		time.Second + 7*time.Microsecond + 999: "second => 1,microsecond => {7,6}",
		math.MaxInt64/1_000_000_000*1e9 - 1:    "second => 9223372035,microsecond => {999999,6}",
	} {
		term, err := termOf(timeout{d})
		require.NoError(t, err)
		want = "#{v => #{'__struct__' => 'Elixir.Duration',year => 0,month => 0,week => 0,day => 0,hour => 0,minute => 0," +
			want + "}}"
		require.Equal(t, want, Format(term))
		var back timeout
		require.NoError(t, Convert(term, &back))
		require.Equal(t, d.Truncate(time.Microsecond), back.V)
	}
	var d time.Duration
	require.NoError(t, unmarshalText(t, `#{'__struct__' => 'Elixir.Duration',week => 1,day => 1,hour => 1,minute => 1,second => 1}`, &d))
	require.Equal(t, (8*24+1)*time.Hour+time.Minute+time.Second, d)
	for text, want := range map[string]string{
		`#{'__struct__' => 'Elixir.Duration',month => 1}`:               "a Duration with years or months doesn't fit time.Duration",
		`#{'__struct__' => 'Elixir.Duration',week => 1000000000000000}`: "doesn't fit",
		`#{'__struct__' => 'Elixir.Duration',second => 10000000000}`:    "don't fit",
		`#{'__struct__' => 'Elixir.Range',first => 1}`:                  "doesn't fit",
		`#{second => 1}`: "doesn't fit",
	} {
		require.ErrorContains(t, unmarshalText(t, text, &d), want)
	}
}

type decimal struct {
	D string `etf:",decimal"`
}

func TestDecimalStringsRoundTrip(t *testing.T) {
	for _, text := range []string{
		"0", "1", "-1", "0.5", "-0.05", "12.50", "123456789012345678901234567890.123", "-0.0", "0.000001", "1E-7",
		"-1.50E-9", "5E+2", "1.25E+1000",
		"Infinity", "-Infinity", "NaN", "-NaN",
	} {
		b, err := Marshal(decimal{text})
		require.NoError(t, err)
		var out struct{ D string }
		require.NoError(t, Unmarshal(b, &out))
		require.Equal(t, text, out.D)
	}
	for text, want := range map[string]string{
		"+1.5":      "1.5",
		"1e3":       "1E+3",
		".5":        "0.5",
		"5.":        "5",
		"inf":       "Infinity",
		"-infinity": "-Infinity",
		"nan":       "NaN",
	} {
		var out struct{ D string }
		require.NoError(t, Convert(decimal{text}, &out))
		require.Equal(t, want, out.D)
	}
	for _, text := range []string{"", "x", "1e", "--1", "1.2.3", ".", "-", "1e99999", "1e-6144.5", "1e7000"} {
		_, err := Marshal(decimal{text})
		require.ErrorContains(t, err, "etf: d: ", text)
	}
	_, err := Marshal(decimal{})
	require.ErrorContains(t, err, "use a pointer")
	require.Error(t, unmarshalText(t, `#{sign => 1, coef => 5, exp => 2}`, new(string)))
}

func TestInvalidTagOptionsAreRejected(t *testing.T) {
	for want, v := range map[string]any{
		`option "daet"`: struct {
			A time.Time `etf:",daet"`
		}{},
		`option "mapset"`: struct {
			A string `etf:",mapset"`
		}{},
		`option "decimal"`: struct {
			A float64 `etf:",decimal"`
		}{},
		`option "date"`: struct {
			A endlessList `etf:",date"`
		}{},
		`option "date,keyword"`: struct {
			A map[string]time.Time `etf:",date,keyword"`
		}{},
		`option "rest"`: struct {
			A map[string]any `etf:",rest"`
		}{},
	} {
		_, err := Marshal(v)
		require.ErrorContains(t, err, want)
	}
}

type endlessList []endlessList

// Tag options also apply to slice elements and to the targets of pointers.
func TestTagOptionsApplyToSliceElementsAndPointers(t *testing.T) {
	type options struct {
		Prices   []string     `etf:",decimal"`
		Holidays []*time.Time `etf:",date,mapset"`
		Tags     []string     `etf:",mapset=2"`
		Opts     *Extra       `etf:",keyword"`
	}
	day := time.Date(2026, 2, 3, 0, 0, 0, 0, time.UTC)
	in := options{[]string{"1.5", "2"}, []*time.Time{&day, &day, nil}, []string{"b", "a", "b"}, &Extra{"red"}}
	term, err := termOf(in)
	require.NoError(t, err)
	want := `#{prices => [#{'__struct__' => 'Elixir.Decimal',sign => 1,coef => 15,exp => -1},#{'__struct__' => 'Elixir.Decimal',sign => 1,coef => 2,exp => 0}],` +
		`holidays => #{'__struct__' => 'Elixir.MapSet',map => #{#{'__struct__' => 'Elixir.Date',calendar => 'Elixir.Calendar.ISO',year => 2026,month => 2,day => 3} => [],nil => []}},` +
		`tags => #{'__struct__' => 'Elixir.MapSet',version => 2,map => #{<<"b">> => [],<<"a">> => []}},opts => [{color,<<"red">>}]}`
	require.Equal(t, want, Format(term))
	var out options
	require.NoError(t, Convert(term, &out))
	require.Equal(t, options{in.Prices, in.Holidays[1:], in.Tags[:2], in.Opts}, out)
	_, err = Marshal(options{Prices: []string{"1", "x"}})
	require.EqualError(t, err, `etf: prices[1]: "x" is not a decimal number`)
}

func TestNilCanBeEncodedAsUndefined(t *testing.T) {
	e := Encoder{NilAsUndefined: true}
	b, err := e.AppendTerm(nil, Tuple{nil, struct{ A *int }{}, map[string]any{"b": nil}})
	require.NoError(t, err)
	var d Decoder
	term, _, err := d.Term(b)
	require.NoError(t, err)
	require.Equal(t, `{undefined,#{a => undefined},#{<<"b">> => undefined}}`, Format(term))
}

func TestRaw(t *testing.T) {
	b, err := Marshal(Tuple{gen.Atom("ok"), List{1, 300}, "abc", List{1, 2}, Map{{1, 2}}})
	require.NoError(t, err)
	var raw Raw
	require.NoError(t, Unmarshal(b, &raw))
	var elems [5]Raw
	require.NoError(t, raw.Unmarshal(&elems))
	var tag gen.Atom
	require.NoError(t, elems[0].Unmarshal(&tag))
	require.Equal(t, gen.Atom("ok"), tag)
	for i, want := range map[int][]int{1: {1, 300}, 3: {1, 2}} {
		var inner []Raw
		require.NoError(t, elems[i].Unmarshal(&inner))
		for j, raw := range inner {
			var n int
			require.NoError(t, raw.Unmarshal(&n))
			require.Equal(t, want[j], n)
		}
	}
	again, err := Marshal(raw)
	require.NoError(t, err)
	require.Equal(t, b, again)
	var zero any
	require.NoError(t, Raw{}.Unmarshal(&zero))
	require.Equal(t, gen.Atom("undefined"), zero)
}

func TestOKUnwrapsResultTuples(t *testing.T) {
	for text, want := range map[string]string{
		`{ok, 5}`: "5", `ok`: "0", `{error, enoent}`: "error enoent", `{error, <<"no such user">>}`: "no such user",
		`error`:   "error error",
		`{ok, a}`: "etf: :a doesn't fit int", `{a, 5}`: "etf: expected {ok, Value} or {error, Reason}, not {a,5}",
		`5`:          "etf: expected {ok, Value} or {error, Reason}, not 5",
		`{}`:         "etf: expected {ok, Value} or {error, Reason}, not {}",
		`{ok, 1, 2}`: "etf: expected {ok, Value} or {error, Reason}, not {ok,1,2}",
	} {
		term, err := ParseText(text)
		require.NoError(t, err)
		var n int
		got := ""
		if err := Convert(term, OK(&n)); err != nil {
			got = err.Error()
		} else {
			got = strconv.Itoa(n)
		}
		require.Equal(t, want, got, text)
		require.Equal(t, strings.HasPrefix(text, "{ok, ") && len(text) < 10 || text == "ok", Convert(term, OK(nil)) == nil, text)
	}
	require.ErrorContains(t, Convert(Tuple{atomOK, 1}, OK(5)), "pass a non-nil pointer")
}

func TestErrorsEncodeAsErrorTuples(t *testing.T) {
	reason := &Error{Reason: gen.Atom("enoent")}
	for want, v := range map[string]any{
		`{error,<<"broken">>}`:      errors.New("broken"),
		`{error,enoent}`:            reason,
		`[{error,enoent}]`:          []error{fmt.Errorf("open: %w", reason)},
		`#{err => {error,<<"x">>}}`: struct{ Err error }{errors.New("x")},
		`nil`:                       (*Error)(nil),
	} {
		term, err := termOf(v)
		require.NoError(t, err)
		require.Equal(t, want, Format(term))
	}
}

// Convert preserves Ergo's own pids and references, even though they can't be encoded for Erlang without an Identity.
func TestConvertKeepsIdentifiers(t *testing.T) {
	pid, ref := gen.PID{Node: "n", ID: 1, Creation: 1 << 40}, gen.Ref{Node: "n", Creation: 1 << 40, ID: [3]uint64{1, 2, 3}}
	var out struct {
		PID gen.PID
		Ref gen.Alias
		Raw Raw
		Set []gen.PID
	}
	set := Map{{structKey, moduleMapSet}, {gen.Atom("map"), Map{{pid, List{}}}}}
	require.NoError(t, Convert(map[string]any{"pid": pid, "ref": ref, "raw": Tuple{pid}, "set": set}, &out))
	require.Equal(t, pid, out.PID)
	require.Equal(t, gen.Alias(ref), out.Ref)
	require.Equal(t, []gen.PID{pid}, out.Set)
	var elems []gen.PID
	require.Error(t, out.Raw.Unmarshal(&elems))
	var again [1]gen.PID
	require.NoError(t, out.Raw.Unmarshal(&again))
	require.Equal(t, pid, again[0])
}

func TestISO8601StringsDecodeIntoTime(t *testing.T) {
	for text, want := range map[string]string{
		"2026-02-03T04:05:06Z":        "2026-02-03 04:05:06",
		"2026-02-03 04:05:06.000007Z": "2026-02-03 04:05:06.000007",
		"2026-02-03T04:05:06,5+01:00": "2026-02-03 03:05:06.5",
		"2026-02-03T04:05:06-0130":    "2026-02-03 05:35:06",
		"2026-02-03T04:05:06+01":      "2026-02-03 03:05:06",
		"2026-02-03T04:05:06":         "2026-02-03 04:05:06",
		"2026-02-03T04:05":            "2026-02-03 04:05:00",
		"2026-02-03":                  "2026-02-03 00:00:00",
		"04:05:06":                    "0000-01-01 04:05:06",
	} {
		var at time.Time
		require.NoError(t, Convert(text, &at))
		require.Equal(t, want+" +0000 UTC", at.String())
	}
	for _, text := range []string{"", "2026-02-30", "2026-02-03T25:00", "03.02.2026", "2026-02-03T04:05:06Z "} {
		require.ErrorContains(t, Convert(text, new(time.Time)), "doesn't fit time.Time", text)
	}
	var stamp timestamp
	require.NoError(t, Convert("1970-01-01T00:00:07Z", &stamp))
	require.Equal(t, timestamp{Seconds: 7}, stamp)
	require.Error(t, Convert("04:05:06", &stamp))
}

func TestMapSetConvertsToAndFromGoSet(t *testing.T) {
	type user struct {
		Roles map[string]struct{} `etf:",mapset,atom"`
	}
	const text = `#{roles => #{'__struct__' => 'Elixir.MapSet',map => #{admin => [],staff => []}}}`
	want := user{map[string]struct{}{"admin": {}, "staff": {}}}
	require.Equal(t, text, Format(want))
	require.Equal(t, `#{<<"admin">> => #{},<<"staff">> => #{}}`, Format(want.Roles), "without the option")
	for _, text := range []string{text, `#{roles => #{map => #{admin => [],staff => []},'__struct__' => 'Elixir.MapSet',version => 2}}`} {
		var got user
		require.NoError(t, unmarshalText(t, text, &got))
		require.Equal(t, want, got)
	}
	require.EqualError(t, unmarshalText(t, text, new(struct{ Roles map[string]int })),
		"etf: roles: a MapSet doesn't fit map[string]int; use a slice or a map[string]struct{}")
	require.ErrorContains(t, unmarshalText(t, text, new(struct{ Roles map[int]struct{} })), ":admin doesn't fit int")
}
