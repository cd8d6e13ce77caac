package serve

import (
	"database/sql"
	"encoding/json"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"

	"cloud.google.com/go/civil"
	"github.com/aarondl/sqlboiler/v4/types"
	"github.com/cockroachdb/apd/v3"
	ericlagergren "github.com/ericlagergren/decimal"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/samber/mo"
	"github.com/shopspring/decimal"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gonode/etf"
	"gonode/integration/needs"
)

// library is a test case: a type from a Go library, and the Elixir values that it accepts.
type library struct {
	target  any // pointer to a struct with the field V
	accepts []string
	sends   string // the value that Go sends back, if it differs from the accepted one
}

// libraries lists further values for each type, beyond those in the table in docs/types.md.
var libraries = []library{
	{new(struct{ V etf.Decimal }), []string{`Decimal.new("2.50")`, `Decimal.new("-1E+3")`, `Decimal.new("NaN")`}, ""},
	{new(struct{ V map[string]etf.Decimal }), []string{`%{"tea" => Decimal.new("2.50")}`}, ""},
	{new(struct {
		V decimal.Decimal `etf:",decimal"`
	}), []string{`Decimal.new("2.50")`, `Decimal.new("12")`}, ""},
	{new(struct {
		V map[string]decimal.Decimal `etf:",decimal"`
	}), []string{`%{"tea" => Decimal.new("2.50")}`}, ""},
	{new(struct {
		V apd.Decimal `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`}, ""},
	{new(struct {
		V ericlagergren.Big `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`}, ""},
	{new(struct {
		V types.Decimal `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`}, ""},
	{new(struct {
		V types.NullDecimal `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`, `nil`}, ""},
	{new(struct {
		V pgtype.Numeric `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`, `Decimal.new("-0.001")`, `nil`}, ""},
	{new(struct {
		V decimal.NullDecimal `etf:",decimal"`
	}), []string{`Decimal.new("12.50")`, `nil`}, ""},
	{new(struct{ V decimal.Decimal }), []string{`Decimal.new("12.5")`, `"12.5"`, `12.5`}, `"12.5"`},
	{new(struct{ V apd.Decimal }), []string{`Decimal.new("12.50")`, `"12.50"`}, `"12.50"`},
	{new(struct{ V ericlagergren.Big }), []string{`Decimal.new("12")`, `"12"`, `12`}, `"12"`},
	{new(struct{ V pgtype.Numeric }), []string{`Decimal.new("12")`, `"12"`, `12`, `Decimal.new("1.2E+1")`}, `"12"`},
	{new(struct{ V big.Float }), []string{`Decimal.new("12.5")`, `"12.5"`, `12.5`}, `"12.5"`},
	{new(struct{ V pgtype.Date }), []string{`~D[2026-02-03]`, `nil`}, ""},
	{new(struct{ V pgtype.Timestamptz }), []string{`~U[2026-02-03 04:05:06.000007Z]`, `nil`}, ""},
	{new(struct {
		V pgtype.Timestamp `etf:",naive,second"`
	}), []string{`~N[2026-02-03 04:05:06]`, `nil`}, ""},
	{new(struct{ V pgtype.Date }), []string{`{2026, 2, 3}`, `~c"2026-02-03"`}, `~D[2026-02-03]`},
	{new(struct {
		V pgtype.Date `etf:",calendar"`
	}), []string{`{2026, 2, 3}`, `nil`}, ""},
	{new(struct {
		V pgtype.Timestamptz `etf:",calendar"`
	}), []string{`{{2026, 2, 3}, {4, 5, 6.5}}`, `~c"2026-02-03T04:05:06Z"`, `~c"2026-02-03 05:05:06+01"`}, `{{2026, 2, 3}, {4, 5, 6}}`},
	{new(struct {
		V *timestamppb.Timestamp `etf:",calendar"`
	}), []string{`{{2026, 2, 3}, {4, 5, 6}}`, `~c"2026-02-03T04:05:06Z"`}, `{{2026, 2, 3}, {4, 5, 6}}`},
	{new(struct{ V pgtype.UUID }), []string{`"c56a4180-65aa-42ec-a945-5fd21dec0538"`, `nil`}, ""},
	{new(struct{ V pgtype.Text }), []string{`"text"`, `nil`}, ""},
	{new(struct{ V pgtype.Int8 }), []string{`5`, `nil`}, ""},
	{new(struct{ V *timestamppb.Timestamp }), []string{`~U[2026-02-03 04:05:06.000007Z]`, `nil`}, ""},
	{new(struct{ V *durationpb.Duration }), []string{`5000`, `nil`}, ""},
	{new(struct {
		V *durationpb.Duration `etf:",duration"`
	}), []string{`Duration.new!(second: 5)`, `nil`}, ""},
	{new(struct{ V civil.DateTime }), []string{`~N[2026-02-03 04:05:06]`}, `"2026-02-03T04:05:06"`},
	{new(struct{ V civil.Date }), []string{`~D[2026-02-03]`}, `"2026-02-03"`},
	{new(struct{ V civil.Time }), []string{`~T[04:05:06]`}, `"04:05:06"`},
	{new(struct{ V time.Time }), []string{`~U[2026-02-03 04:05:06.000007Z]`, `nil`}, ""},
	{new(struct{ V sql.NullString }), []string{`"text"`, `nil`}, ""},
	{new(struct{ V sql.Null[time.Time] }), []string{`~U[2026-02-03 04:05:06.000007Z]`, `nil`}, ""},
	{new(struct{ V uuid.UUID }), []string{`"c56a4180-65aa-42ec-a945-5fd21dec0538"`}, ""},
	{new(struct{ V uuid.NullUUID }), []string{`"c56a4180-65aa-42ec-a945-5fd21dec0538"`, `nil`}, ""},
	{new(struct{ V mo.Option[int] }), []string{`5`, `nil`}, ""},
	{new(struct{ V mo.Option[string] }), []string{`"text"`, `""`, `nil`}, ""},
	{new(struct{ V mo.Option[time.Time] }), []string{`~U[2026-02-03 04:05:06.000007Z]`, `nil`}, ""},
	{new(struct {
		V mo.Option[struct{ ID int }]
	}), []string{`%{id: 5}`, `nil`}, ""},
	{new(struct{ V json.Number }), []string{`12345678901234567890`, `5`, `1.5`}, ""},
	{new(struct{ V json.RawMessage }), []string{`"{\"a\":1}"`}, ""},
	{new(struct{ V netip.Addr }), []string{`"192.0.2.1"`}, ""},
	{new(struct{ V netip.Prefix }), []string{`"192.0.2.0/24"`}, ""},
	{new(struct{ V url.URL }), []string{`"https://a:b@example.org:8443/x?y=1#z"`, `URI.parse("https://a:b@example.org:8443/x?y=1#z")`},
		`"https://a:b@example.org:8443/x?y=1#z"`},
	{new(struct{ V url.URL }), []string{`:uri_string.parse(~c"http://a@[::1]:80/x%20y?z#f")`}, `"http://a@[::1]:80/x%20y?z#f"`},
	{new(struct{ V netip.Addr }), []string{`elem(:inet.parse_address(~c"2001:db8::1"), 1)`}, `"2001:db8::1"`},
	{new(struct{ V *url.URL }), []string{`"https://example.org/x"`, `nil`}, ""},
}

// The test covers the library types that docs/types.md lists.
func TestLibraryTypesRoundTripThroughElixir(t *testing.T) {
	needs.Elixir(t)
	withValues(t, func(t *testing.T, call func(string, any, ...any) error) {
		checkTypesPage(t, call)
		for _, l := range libraries {
			for _, expression := range l.accepts {
				target := reflect.New(reflect.TypeOf(l.target).Elem())
				name := expression + " in " + target.Elem().Field(0).Type().String()
				if !assertNoError(t, call("eval", target.Interface(), "%{v: "+expression+"}"), name) {
					continue
				}
				want := expression
				if l.sends != "" {
					want = l.sends
				}
				var same any
				require.NoError(t, call("same", &same, "%{v: "+want+"}", target.Interface()), name)
				if !etf.Equal(same, true) {
					t.Errorf("%s comes back as %s", name, etf.Format(same))
				}
			}
		}
	})
}

func assertNoError(t *testing.T, err error, name string) bool {
	if err != nil {
		t.Errorf("%s: %v", name, err)
	}
	return err == nil
}
