package etf

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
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
		{lobby{[]player{ann}, ann}, `%{host: %{alive: true, name: "Ann"}}`},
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
