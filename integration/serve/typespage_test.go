package serve

import (
	"database/sql"
	"encoding/json"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/civil"
	"github.com/cockroachdb/apd/v3"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/samber/mo"
	"github.com/shopspring/decimal"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"gonode/etf"
	"gonode/integration/harness"
)

// documentedTypes returns the Go types in docs/types.md, keyed by the names that the page uses.
func documentedTypes() map[string]reflect.Type {
	types := map[string]reflect.Type{
		"any": reflect.TypeFor[any](), "[]byte": reflect.TypeFor[[]byte](), "[]rune": reflect.TypeFor[[]rune](),
		"etf.Atom": reflect.TypeFor[etf.Atom](), "map[etf.Atom]int": reflect.TypeFor[map[etf.Atom]int](),
		"etf.PID": reflect.TypeFor[etf.PID](), "etf.Ref": reflect.TypeFor[etf.Ref](),
		"struct{ UserID int }": reflect.TypeFor[struct{ UserID int }](), "struct{ A int }": reflect.TypeFor[struct{ A int }](),
		"map[string]struct{}":       reflect.TypeFor[map[string]struct{}](),
		"json.RawMessage":           reflect.TypeFor[json.RawMessage](), // an alias, which reflect knows by another name
		"pgtype.Range[pgtype.Int4]": reflect.TypeFor[pgtype.Range[pgtype.Int4]](),
	}
	for _, v := range []any{
		false, 0, uint8(0), new(big.Int), 0.0, float32(0), "", []int{}, [2]int{}, map[string]int{},
		new(int), etf.Tuple{}, etf.Port{}, etf.Fun{}, etf.Export{}, etf.Raw{},
		time.Time{}, time.Second, civil.Date{}, etf.Decimal(""), decimal.Decimal{}, apd.Decimal{}, big.Float{}, json.Number(""),
		uuid.UUID{}, netip.Addr{}, url.URL{}, sql.NullInt64{}, sql.Null[int]{}, mo.Option[int]{},
		pgtype.Numeric{}, pgtype.UUID{}, pgtype.Int8{}, pgtype.Timestamptz{}, pgtype.Timestamp{}, pgtype.Date{}, pgtype.Time{},
		pgtype.Interval{}, pgtype.Hstore{}, pgtype.Point{}, pgtype.Line{}, &wrapperspb.Int64Value{}, &structpb.Value{}, &emptypb.Empty{},
		&timestamppb.Timestamp{}, &durationpb.Duration{},
	} {
		types[reflect.TypeOf(v).String()] = reflect.TypeOf(v)
	}
	return types
}

// codeIn returns the code spans in a Markdown table cell.
func codeIn(cell string) (spans []string) {
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		spans = append(spans, m[1])
	}
	return spans
}

// checkTypesPage evaluates each value from the documented conversion tables in Elixir, and checks that it converts as
// documented.
func checkTypesPage(t *testing.T, call func(string, any, ...any) error) {
	var tables string
	for _, page := range []string{"docs/types.md", "etf/conversions.md"} {
		_, section, _ := strings.Cut(harness.ReadFile(t, page), "\n## Conversions\n")
		section, _, _ = strings.Cut(section, "\n## ")
		tables += section
	}
	types, checked := documentedTypes(), 0
	for line := range strings.Lines(tables) {
		cells := strings.Split(line, "|")
		if len(cells) != 6 {
			continue
		}
		for _, name := range codeIn(cells[1]) {
			require.Contains(t, types, name, "add it to documentedTypes")
			typ := withTag(types[name], strings.Join(codeIn(cells[2]), ""))
			unchanged := codeIn(cells[3])
			for i, value := range append(unchanged, codeIn(cells[4])...) {
				checked++
				target, expression, about := reflect.New(typ).Interface(), "%{v: "+value+"}", value+" in "+name+cells[2]
				var same any
				if assertNoError(t, call("eval", target, expression), about) && i < len(unchanged) &&
					assertNoError(t, call("same", &same, expression, target), about) && !etf.Equal(same, true) {
					t.Errorf("%s comes back as %s", about, etf.Format(same))
				}
			}
		}
	}
	require.Greater(t, checked, 150)
}
