package etf

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The JSON form of these types omits or masks some of their data.
type (
	apiToken string
	card     string
	pin      int
	ageGroup int
	headers  map[string]string
	login    struct {
		UserName, Hash string
		IsAdmin        bool
	}
	profile struct {
		ID      int
		Email   string `json:"email,omitempty"`
		Private bool
		Salary  int
		Home    *home
	}
	home       struct{ City, StreetName string }
	sealed     struct{ Key string }
	textSecret struct {
		Key string `etf:"key"`
	}
	lockedLogin struct {
		mu         sync.Mutex
		Name, Hash string
	}
	broken   struct{ Key string }
	publicID int64
	offer    struct {
		ID, Stock int
		Cost      float64
		Seller    sql.NullInt64
	}
)

// The MarshalETF methods of operator and customer reveal more than their JSON does.
type (
	operator struct{ Name, Key string }
	customer struct {
		Name  string
		Email string `json:"-"`
	}
)

func (o *operator) MarshalETF() (any, error) {
	return map[string]string{"name": o.Name, "key": o.Key}, nil
}
func (o *operator) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"Name": o.Name})
}
func (m customer) MarshalETF() (any, error) {
	return map[string]string{"nick": m.Name, "email": m.Email}, nil
}

func (id publicID) MarshalJSON() ([]byte, error) {
	return json.Marshal(strconv.FormatInt(int64(id)*7919+13, 36))
}

func (o offer) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"code": o.ID ^ 0x5a5a, "stock": o.Stock, "price": o.Cost * 1.5, "seller": publicID(o.Seller.Int64)})
}

func (apiToken) MarshalJSON() ([]byte, error)   { return json.Marshal("[redacted]") }
func (c *card) MarshalJSON() ([]byte, error)    { return json.Marshal("****" + (*c)[len(*c)-4:]) }
func (p pin) MarshalJSON() ([]byte, error)      { return json.Marshal(fmt.Sprint("**", int(p%100))) }
func (a ageGroup) MarshalJSON() ([]byte, error) { return json.Marshal(int(a) / 10 * 10) }
func (sealed) MarshalJSON() ([]byte, error)     { return json.Marshal("sealed") }
func (textSecret) MarshalText() ([]byte, error) { return []byte("hidden"), nil }
func (broken) MarshalJSON() ([]byte, error)     { return nil, errors.New("never") }

func (h headers) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"host": h["host"], "cookie": "x"})
}

func (l login) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"login": l.UserName, "has_password": l.Hash != ""})
}

func (p profile) MarshalJSON() ([]byte, error) {
	type plain profile
	if p.Private {
		p.Email, p.Salary = "", 0
	}
	return json.Marshal(struct {
		plain
		Home map[string]string
	}{plain(p), map[string]string{"City": p.Home.City}})
}

func (l *lockedLogin) MarshalJSON() ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return json.Marshal(map[string]string{"name": l.Name})
}

// The MarshalJSON methods of these types only reformat the data, and hide nothing.
type (
	phase   int
	euros   int64
	dollars int64
	rights  uint
	delay   time.Duration
	epoch   int64
	ratio   float64
	unixDay struct{ time.Time }
	homes   []home
	post    struct {
		FirstName, LastName string
		Phase               phase
		CreatedAt           time.Time
		Timeout             time.Duration
		Note                string `json:"note,omitempty"`
		Editor              sql.NullString
	}
)

func (p phase) MarshalJSON() ([]byte, error) { return json.Marshal([]string{"draft", "live"}[p]) }
func (e euros) MarshalJSON() ([]byte, error) { return json.Marshal(float64(e) / 100) }
func (d dollars) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `"$%d.%02d"`, d/100, d%100), nil
}
func (r rights) MarshalJSON() ([]byte, error) {
	return json.Marshal([]bool{r&1 != 0, r&2 != 0, r&4 != 0})
}
func (d delay) MarshalJSON() ([]byte, error)   { return json.Marshal(time.Duration(d).String()) }
func (e epoch) MarshalJSON() ([]byte, error)   { return json.Marshal(time.Unix(int64(e), 0).UTC()) }
func (r ratio) MarshalJSON() ([]byte, error)   { return json.Marshal(fmt.Sprint(r*100, "%")) }
func (u unixDay) MarshalJSON() ([]byte, error) { return json.Marshal(u.Unix()) }
func (h homes) MarshalJSON() ([]byte, error)   { return json.Marshal(append([]home{}, h...)) }

func (p post) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"type": "post", "data": struct {
		Author  string
		State   phase
		Created int64
		Timeout string
		Note    string `json:",omitempty"`
		Editor  string
	}{p.FirstName + " " + p.LastName, p.Phase, p.CreatedAt.Unix(), p.Timeout.String(), p.Note, p.Editor.String}})
}

// The MarshalJSON methods of these types hide a field that has the same value as another part of the JSON.
type (
	player struct {
		Name            string
		Alive, Impostor bool
	}
	lockedPlayer struct {
		sync.Mutex
		player
	}
	game struct {
		Players []player
		Winner  player
	}
	lobby struct {
		Players []player
		Host    player
	}
)

func (p *player) public() any { return map[string]any{"name": p.Name, "alive": p.Alive} }

func (l *lockedPlayer) MarshalJSON() ([]byte, error) { return json.Marshal(l.public()) }
func (g game) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"players": []any{g.Players[0].public()}, "winner": g.Winner.public()})
}
func (l lobby) MarshalJSON() ([]byte, error) {
	var members []any
	for _, p := range l.Players {
		members = append(members, p.public())
	}
	return json.Marshal(map[string]any{"members": members, "owner": l.Host.public()})
}

// urgency rejects its zero value.
type urgency int

func (u urgency) MarshalJSON() ([]byte, error) { return json.Marshal([]string{"low", "high"}[u-1]) }

func forJSON(v any) (string, error) {
	data, err := (&Encoder{ForJSON: true}).AppendTerm([]byte{Version}, v)
	if err != nil {
		return "", err
	}
	term, err := decode(data)
	return FormatElixir(term, 1000), err
}

func TestForJSONHidesWhatJSONHides(t *testing.T) {
	type (
		user   struct{ Name, Password string }
		Login  = login // exported aliases, so that encoding/json can call the methods of the embedded fields below
		Sealed = sealed
	)
	ann := player{"Ann", true, true}
	for _, tt := range []struct {
		in   any
		want string
	}{
		{apiToken("secret"), `"[redacted]"`},
		{apiToken(""), `"[redacted]"`},
		{map[apiToken][]any{"a": {apiToken("secret")}}, `%{"a" => ["[redacted]"]}`},
		{sql.Null[apiToken]{V: "secret", Valid: true}, `"[redacted]"`},
		{card("4111111111111111"), `"****1111"`},
		{pin(1234), `"**34"`},
		{ageGroup(29), `20`},
		{publicID(42), `"74n7"`},
		{offer{3, 3, 10, sql.NullInt64{Int64: 42, Valid: true}}, `%{seller: "74n7", stock: 3}`},
		{headers{"host": "a", "cookie": "secret"}, `%{"cookie" => "x", "host" => "a"}`},
		{headers{"host": "a", "secret": "x", "b": "a"}, `%{"cookie" => "x", "host" => "a"}`},
		{login{"ada", "secret", true}, `%{user_name: "ada"}`},
		{&login{"ada", "secret", false}, `%{user_name: "ada"}`},
		{struct{ login }{login{"ada", "secret", true}}, `%{user_name: "ada"}`},
		{struct {
			Login   `json:"login"`
			*Sealed `json:"sealed"`
		}{Login{"ada", "secret", true}, &Sealed{"secret"}}, `%{user_name: "ada"}`},
		{profile{1, "a@b", false, 5, &home{"Bern", "secret"}}, `%{email: "a@b", home: %{city: "Bern"}, id: 1, private: false, salary: 5}`},
		{profile{1, "secret", true, 5, &home{"Bern", "secret"}}, `%{home: %{city: "Bern"}, id: 1, private: true, salary: 0}`},
		{sealed{"secret"}, `"sealed"`},
		{[]any{operator{"ada", "secret"}, &operator{"bob", "secret"}}, `[%{"name" => "ada"}, %{"name" => "bob"}]`},
		{[]any{customer{"ada", "secret"}, &customer{"bob", "secret"}, (*customer)(nil)}, `[%{"nick" => "ada"}, %{"nick" => "bob"}, nil]`},
		{textSecret{"secret"}, `"hidden"`},
		{&lockedLogin{Name: "ada", Hash: "secret"}, `%{name: "ada"}`},
		{login{"ada", "ada", true}, `%{user_name: "ada"}`},
		{operator{"ada", "ada"}, `%{"name" => "ada"}`},
		{&lockedPlayer{player: ann}, `%{alive: true, name: "Ann"}`},
		{&lockedPlayer{player: player{Name: "Ann"}}, `%{alive: false, name: "Ann"}`},
		{game{[]player{ann}, ann}, `%{players: [%{alive: true, name: "Ann"}], winner: %{alive: true, name: "Ann"}}`},
		{lobby{[]player{ann}, ann}, `%{host: %{alive: true, name: "Ann"}, players: [%{alive: true, name: "Ann"}]}`},
		{struct {
			Tokens []apiToken `etf:",atom"`
		}{[]apiToken{"secret"}}, `%{tokens: ["[redacted]"]}`},
		{struct {
			user
			Omit *struct{} `json:"Password,omitempty"`
		}{user: user{"ada", "secret"}}, `%{name: "ada", omit: nil}`},
	} {
		got, err := forJSON(tt.in)
		require.NoError(t, err, "%T", tt.in)
		require.Equal(t, tt.want, got, "%T", tt.in)
	}
	_, err := forJSON(broken{"secret"})
	require.ErrorContains(t, err, "never")
	require.Contains(t, Format(login{Hash: "secret"}), "secret", "other nodes get every field")
}

func TestForJSONKeepsWhatJSONShows(t *testing.T) {
	at := time.Date(2026, 2, 3, 4, 5, 6, 7000, time.UTC)
	for _, in := range []any{
		phase(0), phase(1), euros(1250), euros(0), unixDay{at}, homes(nil), homes{{"Bern", "Main Street"}},
		dollars(1250), rights(3), delay(90 * time.Second), epoch(at.Unix()), ratio(0.25),
		cached{"a", "A"}, patch{"a", true}, maybe[home]{&home{"Bern", "Main Street"}}, maybe[time.Time]{&at}, maybe[int]{},
		post{}, post{"Ada", "King", 1, at, time.Minute, "hi", sql.NullString{String: "b", Valid: true}},
		struct{ *time.Time }{},
		urgency(2), struct {
			Urgency urgency `json:",omitempty"`
			Broken  broken  `json:",omitzero"`
		}{},
		struct {
			Phases map[string]phase
			At     time.Time `etf:",date"`
		}{map[string]phase{"a": 1}, at},
	} {
		term, err := termOf(in)
		require.NoError(t, err)
		got, err := forJSON(in)
		require.NoError(t, err, "%T", in)
		require.Equal(t, FormatElixir(term, 1000), got, "%T", in)
	}
}

// view is a value whose JSON comes from a function.
type view[T any] struct {
	Lines T
	show  func(T) any `etf:"-"`
}

func (v view[T]) MarshalJSON() ([]byte, error) { return json.Marshal(v.show(v.Lines)) }

// under returns a view whose JSON has the lines under the given key.
func under[T any](key string, lines T, show func(T) any) view[T] {
	return view[T]{lines, func(lines T) any { return map[string]any{key: show(lines)} }}
}

type orderLine struct {
	SKU          string
	Count, Stock int
	Gift, Fraud  bool
}

// public renames Count, moves Gift, and hides Stock and Fraud.
func (l orderLine) public() any {
	return map[string]any{"sku": l.SKU, "quantity": l.Count, "details": map[string]any{"wrapped": l.Gift}}
}

func showEach[T any](show func(T) any) func([]T) any {
	return func(all []T) any {
		var rows []any
		for _, one := range all {
			rows = append(rows, show(one))
		}
		return rows
	}
}

func showValues[K comparable](lines map[K]orderLine) any {
	rows := make(map[K]any)
	for key, l := range lines {
		rows[key] = l.public()
	}
	return rows
}

func TestForJSONKeepsMovedFieldsOfElements(t *testing.T) {
	const a, b = `%{count: 2, sku: "mug"}`, `%{count: 7, sku: "cap"}`
	mug, hat := orderLine{"mug", 2, 2, true, true}, orderLine{"cap", 7, 2, false, false}
	lines, public := []orderLine{mug, hat}, showEach(orderLine.public)
	sorted := func(compare func(a, b orderLine) int) func([]orderLine) any {
		return func(lines []orderLine) any { return public(slices.SortedStableFunc(slices.Values(lines), compare)) }
	}
	bySKU := sorted(func(a, b orderLine) int { return cmp.Compare(a.SKU, b.SKU) })
	for _, key := range []string{"lines", "items"} {
		for name, tt := range map[string]struct {
			in   any
			want string
		}{
			"slice":    {under(key, lines, public), "[" + a + ", " + b + "]"},
			"array":    {under(key, [2]orderLine(lines), func(l [2]orderLine) any { return public(l[:]) }), "[" + a + ", " + b + "]"},
			"map":      {under(key, map[string]orderLine{"a": mug, "b": hat}, showValues), `%{"a" => ` + a + `, "b" => ` + b + "}"},
			"pointers": {under(key, []*orderLine{&mug, &hat}, showEach((*orderLine).public)), "[" + a + ", " + b + "]"},
			"nested":   {under(key, [][]orderLine{{mug}, {hat, mug}}, showEach(public)), "[[" + a + "], [" + b + ", " + a + "]]"},
			"sorted":   {under(key, lines, bySKU), "[" + b + ", " + a + "]"},
			"interfaces": {under(key, []any{mug, &hat, player{"Ann", true, true}}, showEach(func(v any) any {
				if p, ok := v.(player); ok {
					return map[string]any{"nick": p.Name, "playing": p.Alive}
				}
				return v.(interface{ public() any }).public()
			})), "[" + a + ", " + b + `, %{name: "Ann"}]`},
			"sorted by a hidden field": {under(key, lines, sorted(func(a, b orderLine) int {
				return cmp.Compare(fmt.Sprint(a.Fraud), fmt.Sprint(b.Fraud))
			})), "[" + b + ", " + a + "]"},
			"hidden in one element": {under(key, []orderLine{mug, {"cap", 2, 2, true, false}}, showEach(func(l orderLine) any {
				if l.SKU == "cap" {
					return map[string]any{"sku": l.SKU, "rank": 2, "new": true}
				}
				return l.public()
			})), "[" + a + `, %{sku: "cap"}]`},
			"totals of hidden fields": {under(key, []orderLine{mug, {"cap", 7, 1, false, false}}, func(lines []orderLine) any {
				most, anyFraud := 0, false
				for _, l := range lines {
					most, anyFraud = max(most, l.Stock+10), anyFraud || l.Fraud
				}
				return showEach(func(l orderLine) any { return map[string]any{"line": l.public(), "most": most, "any": anyFraud} })(lines)
			}), "[" + a + ", " + b + "]"},
			"sorted by a renamed field": {under(key, lines, sorted(func(a, b orderLine) int { return b.Count - a.Count })), "[" + b + ", " + a + "]"},
			"zero is invalid": {under(key, []struct{ Level urgency }{{1}, {2}}, showEach(func(l struct{ Level urgency }) any {
				return map[string]any{"priority": l.Level}
			})), "[%{level: 1}, %{level: 2}]"},
			"reformatted": {under(key, lines, showEach(func(l orderLine) any {
				return map[string]any{"count": float64(l.Count) / 100, "left": (time.Duration(l.Stock) * time.Second).String()}
			})), "[%{count: 0.02}, %{count: 0.07}]"},
		} {
			got, err := forJSON(tt.in)
			require.NoError(t, err, "%s under %s", name, key)
			require.Equal(t, "%{lines: "+tt.want+"}", got, "%s under %s", name, key)
		}
	}
}

func TestForJSONFollowsReshapedCollections(t *testing.T) {
	const a, b = `%{count: 2, sku: "mug"}`, `%{count: 7, sku: "cap"}`
	mug, hat := orderLine{"mug", 2, 2, true, true}, orderLine{"cap", 7, 2, false, false}
	for name, tt := range map[string]struct {
		in   any
		want string
	}{
		"integer keys": {under("items", map[int]orderLine{1: mug}, showValues), "%{1 => " + a + "}"},
		"map as a list": {under("items", map[string]orderLine{"mug": mug, "cap": hat}, func(m map[string]orderLine) any {
			if len(m) == 0 {
				return nil
			}
			return []any{m["mug"].public(), m["cap"].public()}
		}), `%{"cap" => ` + b + `, "mug" => ` + a + "}"},
		"prices by name": {under("items", []orderLine{mug, hat}, func(lines []orderLine) any {
			counts := make(map[string]int)
			for _, l := range lines {
				counts[l.SKU] = l.Count
			}
			return counts
		}), `%{"cap" => 7, "mug" => 2}`},
		"grouped, with a hidden boolean": {under("lines", []player{{"Ann", true, true}}, func(all []player) any {
			return map[string]any{"red": []any{all[0].public()}}
		}), `%{"red" => [%{"alive" => true, "name" => "Ann"}]}`},
	} {
		got, err := forJSON(tt.in)
		require.NoError(t, err, name)
		require.Equal(t, "%{lines: "+tt.want+"}", got, name)
	}
}

func TestForJSONSendsRowsThatAreNotObjectsAsTheyAre(t *testing.T) {
	lines := []orderLine{{"mug", 2, 2, true, true}, {"cap", 7, 2, false, false}}
	for want, show := range map[string]func(orderLine) any{
		`["mug", "cap"]`:           func(l orderLine) any { return l.SKU },
		`[1002, 1007]`:             func(l orderLine) any { return 1000 + l.Count },
		`[["mug", 2], ["cap", 7]]`: func(l orderLine) any { return []any{l.SKU, l.Count} },
	} {
		for _, key := range []string{"lines", "items"} {
			got, err := forJSON(under(key, lines, showEach(show)))
			require.NoError(t, err)
			require.Equal(t, "%{lines: "+want+"}", got, key)
		}
	}
}

func TestForJSONHidesWhatOnlyDecidesWhatIsShown(t *testing.T) {
	type member struct {
		Name              string
		Online, Invisible bool
		Status            int
		LeftAt            *time.Time
	}
	show := func(m member) any {
		return map[string]any{"nick": m.Name, "online": m.Online && !m.Invisible && m.Status != 2 && m.LeftAt == nil}
	}
	nested := func(m member) any { return map[string]any{"user": show(m)} }
	for name, payload := range map[string]func(member) any{
		"list":         func(m member) any { return under("lines", []member{m}, showEach(show)) },
		"moved list":   func(m member) any { return under("items", []member{m}, showEach(show)) },
		"nested rows":  func(m member) any { return under("lines", []member{m}, showEach(nested)) },
		"moved struct": func(m member) any { return under("owner", m, show) },
		"interface":    func(m member) any { return under("lines", any(m), func(m any) any { return show(m.(member)) }) },
	} {
		offline, err := forJSON(payload(member{Name: "Ann"}))
		require.NoError(t, err)
		require.Contains(t, offline, `name: "Ann"`, name)
		for _, hiding := range []member{{"Ann", true, true, 0, nil}, {"Ann", true, false, 2, nil}, {"Ann", true, false, 0, new(time.Now())}} {
			got, err := forJSON(payload(hiding))
			require.NoError(t, err)
			require.Equal(t, offline, got, "%s: %+v", name, hiding)
		}
	}
}

func TestForJSONKeepsRenamedTimesAndEmptyValuesOfElements(t *testing.T) {
	type note struct {
		Text, Title     string
		Likes           int
		Written, Edited time.Time
	}
	at := time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC)
	got, err := forJSON(under("lines", []note{{Written: at, Edited: at.Add(time.Hour)}}, showEach(func(n note) any {
		return struct {
			Body, Changed  string
			Heading        string `json:",omitempty"`
			Stars, Created int64
		}{n.Text, n.Edited.Format(time.RFC3339), n.Title, int64(n.Likes), n.Written.Unix()}
	})))
	require.NoError(t, err)
	want, err := termOf(struct{ Lines []note }{[]note{{Written: at, Edited: at.Add(time.Hour)}}})
	require.NoError(t, err)
	require.Equal(t, FormatElixir(want, 1000), got)
}

type seat struct {
	Name, Team   string
	Score, Bonus int
}

// byTeam returns a function that groups the JSON of seats by their team.
func byTeam(show func(seat) any) func([]seat) any {
	return func(seats []seat) any {
		teams := make(map[string][]any)
		for _, s := range seats {
			teams[s.Team] = append(teams[s.Team], show(s))
		}
		return teams
	}
}

type lockedSeats struct {
	mu    sync.Mutex
	Lines []seat
}

func (l *lockedSeats) MarshalJSON() ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return json.Marshal(under("lines", l.Lines, byTeam(func(s seat) any { return []any{s.Name, s.Score} })))
}

func TestForJSONJudgesRegroupedLists(t *testing.T) {
	type tally struct {
		Phase phase
		Count int
	}
	const all = `[%{bonus: 1, name: "Ann", score: 1, team: "red"}, %{bonus: 1, name: "Bob", score: 1, team: "red"}]`
	seats := []seat{{"Ann", "red", 1, 1}, {"Bob", "red", 1, 1}}
	everything := func(s seat) any { return []any{s.Name, s.Score, s.Bonus} }
	for name, tt := range map[string]struct {
		in   any
		want string
	}{
		"nothing hidden": {under("lines", seats, byTeam(everything)), all},
		"nothing hidden, with the group in a field": {under("lines", seats, func(seats []seat) any {
			return []any{map[string]any{"team": seats[0].Team, "members": showEach(everything)(seats)}}
		}), all},
		"only wrapped": {under("lines", []tally{{1, 1}}, func(lines []tally) any { return map[string]any{"data": lines} }), `[%{count: 1, phase: 1}]`},
		"equal to another field": {under("lines", seats, byTeam(func(s seat) any { return []any{s.Name, s.Score} })),
			`%{"red" => [["Ann", 1], ["Bob", 1]]}`},
		"equal to a constant": {under("lines", seats, byTeam(func(s seat) any { return []any{s.Name, s.Score, 1} })),
			`%{"red" => [["Ann", 1, 1], ["Bob", 1, 1]]}`},
		"hidden in one element": {under("lines", seats, byTeam(func(s seat) any {
			if s.Name == "Bob" {
				return []any{s.Name, s.Score}
			}
			return everything(s)
		})), `%{"red" => [["Ann", 1, 1], ["Bob", 1]]}`},
		"with a mutex": {&lockedSeats{Lines: seats}, `%{"red" => [["Ann", 1], ["Bob", 1]]}`},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := forJSON(tt.in)
			require.NoError(t, err)
			require.Equal(t, "%{lines: "+tt.want+"}", got)
		})
	}
}

func TestForJSONReportsFieldsThatItCannotJudge(t *testing.T) {
	lines := []orderLine{{"mug", 2, 2, true, true}}
	for _, tt := range []struct {
		in   any
		want []string
	}{
		{under("lines", lines, showEach(orderLine.public)), []string{"orderLine.Gift"}},
		{under("lines", lines, showEach(func(l orderLine) any { return map[string]any{"name": l.SKU, "gift": l.Gift} })), nil},
		{sealed{"secret"}, nil},
		{login{"ada", "secret", true}, []string{"login.Hash"}},
		{&lockedLogin{Name: "ada", Hash: "secret"}, []string{"lockedLogin.Hash"}},
		{operator{"ada", "secret"}, []string{"operator.key"}},
		{view[[]orderLine]{lines, func(lines []orderLine) any {
			return map[string]any{"lines": []any{lines[0].public()}, "stock": lines[0].Stock}
		}}, []string{"orderLine.Gift", "orderLine.Stock"}},
	} {
		var got []string
		e := Encoder{ForJSON: true, Dropped: func(_ reflect.Type, fields []string) { got = append(got, fields...) }}
		_, err := e.AppendTerm(nil, []any{tt.in})
		require.NoError(t, err)
		require.Equal(t, tt.want, got, "%T", tt.in)
	}
}

func TestForJSONDoesNotTrustCopiesThatChangeTheJSON(t *testing.T) {
	spy := &player{"Ann", true, true}
	got, err := forJSON(under("lines", []*player{spy}, showEach(func(p *player) any {
		if p == spy {
			return p.public()
		}
		return map[string]any{"name": p.Name, "alive": p.Alive, "guilty": p.Impostor}
	})))
	require.NoError(t, err)
	require.Equal(t, `%{lines: [%{alive: true, name: "Ann"}]}`, got)
}

func TestForJSONCallsMethodEquallyOftenForLargeCollections(t *testing.T) {
	calls := func(n int) (count int) {
		lines := slices.Repeat([][]orderLine{{{"mug", 2, 2, true, true}, {"cap", 7, 2, false, false}}}, n)
		got, err := forJSON(under("items", lines, func(lines [][]orderLine) any {
			count++
			return showEach(showEach(orderLine.public))(lines)
		}))
		require.NoError(t, err)
		require.Contains(t, got, "count: 7")
		return count
	}
	require.Equal(t, calls(2), calls(200))
}
