package serve

import (
	"database/sql"
	"math/big"
	"net/netip"
	"slices"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// valueRecord has fields of all types that docs/types.md lists.
type valueRecord struct {
	_          struct{} `etf:"struct=Values.Record"`
	Text       string
	Name       gen.Atom
	Data       []byte
	Int        int64
	Big        *big.Int
	Float      float64
	Flag       bool
	Maybe      *string
	Null       sql.Null[int]
	At         time.Time
	Second     time.Time     `etf:",second"`
	Naive      sql.NullTime  `etf:",naive,millisecond"`
	Day        *time.Time    `etf:",date"`
	Clock      time.Time     `etf:",time"`
	Took       time.Duration `etf:",duration"`
	Timeout    time.Duration
	Price      string         `etf:",decimal"`
	MaybePrice *string        `etf:",decimal"`
	Tags       []string       `etf:",mapset"`
	Days       []time.Time    `etf:",mapset,date"`
	Opts       map[string]int `etf:",keyword"`
	Addr       netip.Addr
	UserIDs    []int
	Scores     map[string][]float64
	ByID       map[int]valueList[bool]
	Point      struct {
		_    struct{} `etf:"tuple=point"`
		X, Y int8
	}
	Inner *valueRecord
}

type valueList[T any] struct{ Items []T }

// valueRecords generates random records. Their slices are never nil, because a round trip turns a nil slice into an empty
// one.
func valueRecords(depth int) *rapid.Generator[valueRecord] {
	return rapid.Custom(func(t *rapid.T) (r valueRecord) {
		text, list := rapid.String(), rapid.SliceOf[int]
		instant := rapid.Custom(func(t *rapid.T) time.Time {
			return time.UnixMicro(rapid.Int64Range(-300e14, 2500e14).Draw(t, "time")).UTC() // years 1019 to 9892
		})
		price := rapid.Just("NaN")
		price = rapid.OneOf(price, rapid.Just("-Infinity"), rapid.StringMatching(`-?(0|[1-9][0-9]{0,30})\.[0-9]{1,4}`))
		r.Text, r.Name, r.Data = text.Draw(t, "text"), gen.Atom(rapid.StringN(0, 255, -1).Draw(t, "name")), []byte(text.Draw(t, "data"))
		r.Int, r.Float, r.Flag = rapid.Int64().Draw(t, "int"), rapid.Float64().Draw(t, "float"), rapid.Bool().Draw(t, "flag")
		r.Big = new(big.Int).Lsh(big.NewInt(r.Int), rapid.UintRange(0, 2000).Draw(t, "shift"))
		r.Maybe = rapid.Ptr(text, true).Draw(t, "maybe")
		r.Null = sql.Null[int]{V: rapid.IntRange(1, 300).Draw(t, "null"), Valid: true}
		if r.Flag {
			r.Null = sql.Null[int]{}
		}
		r.At = instant.Draw(t, "at")
		r.Second = instant.Draw(t, "second").Truncate(time.Second)
		r.Naive = sql.NullTime{Time: instant.Draw(t, "naive").Truncate(time.Millisecond), Valid: true}
		day := rapid.Map(instant, func(t time.Time) time.Time { return t.Truncate(24 * time.Hour) })
		r.Day = rapid.Ptr(day, true).Draw(t, "day")
		r.Clock = time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(rapid.Int64Range(0, 24*3600e6-1).Draw(t, "clock")) * time.Microsecond)
		r.Took = time.Duration(rapid.Int64Range(-1e12, 1e12).Draw(t, "took")) * time.Microsecond
		r.Timeout = time.Duration(rapid.Int64Range(-1e12, 1e12).Draw(t, "timeout")) * time.Millisecond
		r.Price, r.MaybePrice = price.Draw(t, "price"), rapid.Ptr(price, true).Draw(t, "maybe price")
		r.Tags = rapid.SliceOfDistinct(text, rapid.ID).Draw(t, "tags")
		r.Days = rapid.SliceOfDistinct(day, rapid.ID).Draw(t, "days")
		r.Opts = rapid.MapOf(rapid.StringN(0, 20, -1), rapid.Int()).Draw(t, "opts")
		r.Addr = netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "addr")))
		r.UserIDs = list(rapid.Int()).Draw(t, "user IDs")
		r.Scores = rapid.MapOf(text, rapid.SliceOf(rapid.Float64())).Draw(t, "scores")
		r.ByID = rapid.MapOf(rapid.Int(), rapid.Map(rapid.SliceOf(rapid.Bool()), func(l []bool) valueList[bool] { return valueList[bool]{l} })).Draw(
			t, "by ID",
		)
		r.Point.X, r.Point.Y = rapid.Int8().Draw(t, "x"), rapid.Int8().Draw(t, "y")
		if depth > 0 && !r.Flag {
			inner := valueRecords(depth-1).Draw(t, "inner")
			r.Inner = &inner
		}
		return r
	})
}

// sorted sorts the slices that are sent as MapSets, which have no order.
func (r *valueRecord) sorted() *valueRecord {
	if r != nil {
		slices.Sort(r.Tags)
		slices.SortFunc(r.Days, time.Time.Compare)
		r.Inner.sorted()
	}
	return r
}

// withValues runs a scenario with a function that calls the Elixir module Values from a Go node.
func withValues(t *testing.T, scenario func(t *testing.T, call func(function string, result any, args ...any) error)) {
	t.Helper()
	t.Parallel()
	c := harness.NewElixirCluster(t)
	iex := &harness.Newcomer{C: c}
	iex.Run("exec iex --name shop@127.0.0.1 --cookie " + harness.Cookie + " integration/erlang/gonode_values.exs")
	iex.Says("{:ready, 1 + 1}", "{:ready, 2}")
	g := c.GoNode("go", harness.Quietly)
	scenario(t, func(function string, result any, args ...any) error {
		return g.RPC(harness.Context(t), "shop@127.0.0.1", "Elixir.Values", function, result, args...)
	})
}

// Random Go values must become the same terms that Elixir itself would build, and must come back unchanged.
func TestGoValuesRoundTripThroughElixir(t *testing.T) {
	needs.QuickElixir(t)
	count := 30
	if needs.Asked("elixir") {
		count = 1000
	}
	withValues(t, func(t *testing.T, call func(string, any, ...any) error) {
		values := valueRecords(1)
		for seed := range count {
			in := values.Example(seed)
			var out valueRecord
			require.NoError(t, call("echo", &out, in), "value %d", seed)
			require.Equal(t, in.sorted(), out.sorted(), "value %d", seed)
		}
	})
}

func TestElixirStructsRoundTripThroughGo(t *testing.T) {
	needs.Elixir(t)
	withValues(t, func(t *testing.T, call func(string, any, ...any) error) {
		for _, tt := range []struct {
			expression string
			target     any // pointer to a struct with the field V
		}{
			{`~U[2026-02-03 04:05:06.000007Z]`, new(struct{ V time.Time })},
			{`~U[2026-02-03 04:05:06Z]`, new(struct {
				V time.Time `etf:",second"`
			})},
			{`~N[2026-02-03 04:05:06]`, new(struct {
				V *time.Time `etf:",naive,second"`
			})},
			{`~T[04:05:06.007]`, new(struct {
				V time.Time `etf:",time,millisecond"`
			})},
			{`~D[-0001-02-03]`, new(struct {
				V time.Time `etf:",date"`
			})},
			{`Duration.new!(second: 90, microsecond: {5, 6})`, new(struct {
				V time.Duration `etf:",duration"`
			})},
			{`Duration.new!(month: 1, day: 2)`, new(struct {
				V struct {
					_                                            struct{} `etf:"struct=Duration"`
					Year, Month, Week, Day, Hour, Minute, Second int
					Microsecond                                  etf.Tuple
				}
			})},
			{`MapSet.new(1..100)`, new(struct {
				V []int `etf:",mapset"`
			})},
			{`1..9//2`, new(struct {
				V struct {
					_                 struct{} `etf:"struct=Range"`
					First, Last, Step int
				}
			})},
			{`Date.range(~D[2026-01-01], ~D[2026-12-31])`, new(struct {
				V struct {
					_                                   struct{}  `etf:"struct=Date.Range"`
					First                               time.Time `etf:",date"`
					Last                                time.Time `etf:",date"`
					FirstInISODays, LastInISODays, Step int
				}
			})},
			{`Version.parse!("1.2.3-rc.1+abc")`, new(struct {
				V struct {
					_                   struct{} `etf:"struct=Version"`
					Major, Minor, Patch int
					Pre                 []any
					Build               *string
				}
			})},
			{`URI.parse("https://a:b@example.org:8443/x?y=1")`, new(struct {
				V struct {
					_                                                        struct{} `etf:"struct=URI"`
					Scheme, Authority, Userinfo, Host, Path, Query, Fragment *string
					Port                                                     *int
				}
			})},
			{`Values.regex()`, new(struct {
				V struct {
					Source string
					Rest   etf.Map `etf:",rest"`
				}
			})},
			{`%ArgumentError{message: "x"}`, new(struct{ V etf.Map })},
			{`[a: 1, b: ~c"text", c: {1, nil}]`, new(struct{ V etf.List })},
			{`%{"a" => 1.5, "b" => %{"c" => nil}}`, new(struct{ V map[string]any })},
		} {
			expression := "%{v: " + tt.expression + "}"
			for _, target := range []any{tt.target, new(any), new(etf.Raw)} {
				require.NoError(t, call("eval", target, expression), expression)
				var same any
				require.NoError(t, call("same", &same, expression, target), expression)
				require.Equal(t, gen.Atom("true"), same, "%s in %T: %s", expression, target, etf.Format(same))
			}
		}
	})
}
