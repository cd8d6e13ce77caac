package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/strategy"
)

// shopSettings are a program's own settings, with a field of each supported kind.
type shopSettings struct {
	Quality int           `config:"quality" default:"80" max:"100" help:"quality of the images"`
	Retries int           `config:"retries" min:"0"`
	Ratio   float64       `config:"ratio" default:"0.5"`
	Timeout time.Duration `config:"timeout" default:"10s"`
	Delay   time.Duration `config:"delay" default:"1s" min:"0"`
	Format  string        `config:"format" default:"png" oneof:"png jpg"`
	Sizes   []int         `config:"sizes" default:"[64, 128]"`
	Fast    bool          `config:"fast"`
	Token   string        `config:"token" secret:"true"`
	Key     string        `config:"key_file" content:"true"`
	Notify  []string      `config:"notify" command:"true" default:"[page, ops]"`
	DB      struct {
		URL  string `config:"url" default:"(in memory)"`
		Pool int    `config:"pool" default:"4"`
	} `config:"db"`
	Rules []struct {
		Name string `config:"name"`
	} `config:"rules"`
}

func (s *shopSettings) Check() error {
	if s.DB.URL == "lost" {
		panic("no database") // simulates a bug in the program
	}
	if s.DB.Pool > 9 {
		return &strategy.FieldError{Field: "DB.Pool", Problem: "is more than the database allows: want at most 9"}
	}
	if s.Fast && s.Token == "" {
		return &strategy.FieldError{Field: "Token", Problem: "is missing: fast needs it"}
	}
	return nil
}

func TestProgramSettingsAreMergedFromAllLayers(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), []byte("xyzzy\n"), 0o600))
	file := layer(t, filepath.Join(dir, "f.yaml"),
		"app:\n  quality: 90\n  sizes: [32]\n  key_file: key\n  db: {url: pg}\n  rules: [{name: a}, {name: b}]\n")
	s := new(shopSettings)
	c, err := Merge(nil, Own(s), file, given(t,
		Value{Key: "app.quality", Text: "70", Origin: Origin{Name: "GONODE_APP_QUALITY"}},
		Value{Key: "app.token", Text: "plugh", Origin: flagOrigin("app-token")}))
	require.NoError(t, err)
	require.Same(t, s, c.Own())
	want := &shopSettings{
		Quality: 70, Ratio: 0.5, Timeout: 10 * time.Second, Delay: time.Second, Format: "png", Sizes: []int{32}, Token: "plugh", Key: "xyzzy",
		Notify: []string{"page", "ops"},
	}
	want.DB.URL = "pg"
	want.DB.Pool = 4
	want.Rules = append(want.Rules, struct {
		Name string `config:"name"`
	}{"a"}, struct {
		Name string `config:"name"`
	}{"b"})
	require.Equal(t, want, s)

	shown := make(map[string]string)
	for _, set := range c.Settings() {
		shown[set.Key] = set.Value + set.Note + " " + filepath.Base(set.Origin.String())
	}
	for key, want := range map[string]string{
		"app.quality": "70 GONODE_APP_QUALITY", "app.token": "set --app-token", "app.timeout": "10s default",
		"app.fast": "false default", "app.db.url": "pg f.yaml:5:13", "app.retries": "0 default",
	} {
		require.Equal(t, want, shown[key], key)
	}

	next, err := Merge(nil, Own(new(shopSettings)), file)
	require.NoError(t, err)
	require.Equal(t, Changes{Live: []string{"app.quality", "app.token"}}, c.Changes(next))
	require.Equal(t, 90, next.Own().(*shopSettings).Quality)
}

func TestProgramSettingErrorsAreReportedLikeBuiltInOnes(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"app: {qualty: 1}", `f.yaml:1:7: unknown key "qualty" in app: did you mean quality?`},
		{"app: {quality: 101}", `f.yaml:1:16: app.quality is "101": want a whole number, 1 to 100`},
		{"app: {retries: -1}", `f.yaml:1:16: app.retries is "-1": want a whole number, 0 to 1000000000`},
		{"app: {ratio: NaN}", `f.yaml:1:14: app.ratio is "NaN": want a number, such as 0.5`},
		{"app: {format: jpeg}", `f.yaml:1:15: app.format is "jpeg": want one of png, jpg`},
		{"app: {token: [a]}", `f.yaml:1:14: app.token has several values: want one`},
		{"app: {db: {pol: 1}}", `f.yaml:1:12: unknown key "pol" in app.db: did you mean pool?`},
		{"app: {rules: [{nam: 1}]}", `f.yaml:1:16: unknown key "nam" in app.rules[0]: did you mean name?`},
		{"app: 7", `f.yaml:1:6: app: want keys with values, such as "quality: ..."`},
		{"app: {db: {pool: 10}}", `f.yaml:1:18: app.db.pool is more than the database allows: want at most 9`},
		{"app: {fast: true}", `app.token is missing: fast needs it`},
		{"app: {timeout: -1s}", `f.yaml:1:16: app.timeout is "-1s": want a duration with a unit, such as 500ms, 10s or 2m`},
	} {
		_, err := Merge(nil, Own(new(shopSettings)), layer(t, "f.yaml", tt.text))
		require.EqualError(t, err, tt.want)
	}
	_, err := Merge(nil, Own(&struct {
		A int `config:"a" default:"x"`
	}{}))
	require.EqualError(t, err, `app.a is "x": want a whole number, 1 to 1000000000`)

	c, err := Merge(nil, layer(t, "f.yaml", "name: a@h\napp: {quality: 1}"))
	require.NoError(t, err, "the command gonode checks the rest of the file")
	require.Equal(t, []string{
		"f.yaml:2:6: app has no effect here: only other programs use it",
	}, c.Warnings)
}

// The error includes both the position in the configuration file and the source line of the panic.
func TestPanicWhileCheckingProgramSettingsIsConfigError(t *testing.T) {
	_, err := Merge(nil, Own(new(shopSettings)), layer(t, "f.yaml", "name: a@h\napp:\n  delay: 0s\n  db: {url: lost}"))
	require.Regexp(t, `^f.yaml:3:\d+: app: its check: panic: no database, at .*Check \S*own_test.go:\d+$`, err.Error())
}

func TestOwnKeys(t *testing.T) {
	keys := make(map[string]Key)
	for _, k := range OwnKeys(new(shopSettings)) {
		keys[k.Flag] = k
	}
	require.Equal(t, Key{
		Name: "app.quality", Flag: "app-quality", Type: "number", Default: "80", Help: "quality of the images",
	}, keys["app-quality"])
	require.Equal(t, "png|jpg", keys["app-format"].Type)
	require.Equal(t, "file", keys["app-key-file"].Type)
	require.Equal(t, "app.db.pool", keys["app-db-pool"].Name)

	require.PanicsWithValue(t, "config: the option M has the unsupported type map[string]int", func() {
		OwnKeys(&struct {
			M map[string]int `config:"m"`
		}{})
	})
	require.PanicsWithValue(t, "config: the option m must be an exported field", func() {
		OwnKeys(&struct {
			m int `config:"m"`
		}{})
	})
}

func TestDurationInProgramSettingsMayBeZero(t *testing.T) {
	type settings struct {
		Cache    time.Duration `config:"cache" default:"0s"`
		Timeout  time.Duration `config:"timeout" default:"10s"`
		Interval time.Duration `config:"interval" default:"1s" min:"1"`
	}
	for _, zero := range []string{"0s", "0", "0ms", "0 m"} {
		s := new(settings)
		_, err := Merge(nil, Own(s), layer(t, "f.yaml", "app: {timeout: "+zero+"}"))
		require.NoError(t, err)
		require.Equal(t, &settings{Interval: time.Second}, s)
	}
	_, err := Merge(nil, Own(new(settings)), layer(t, "f.yaml", "app: {interval: 0s}"))
	require.ErrorContains(t, err, `app.interval is "0s"`)
}

func TestDefaultsAndQuotedStringsInProgramSettingsAreNotCleaned(t *testing.T) {
	type settings struct {
		Text  string     `config:"text" default:":memory:"`
		File  string     `config:"file" default:":memory:" path:"true"`
		Tags  []string   `config:"tags" default:":a, :b"`
		Mode  string     `config:"mode" oneof:"fast slow"`
		Level slog.Level `config:"level"`
		Name  etf.Atom   `config:"name"`
	}
	read := func(l *Layer) settings {
		var s settings
		_, err := Merge(nil, Own(&s), l)
		require.NoError(t, err)
		return s
	}
	require.Equal(t, settings{Text: ":memory:", File: ":memory:", Tags: []string{":a", ":b"}}, read(&Layer{}))

	for written, want := range map[string]string{
		`":fast"`:      ":fast",
		`', '`:         ", ",
		`"\t"`:         "\t",
		`'"a"'`:        `"a"`,
		`"{10,0,0,1}"`: "{10,0,0,1}",
		`:fast`:        "fast",
		`:"a b"`:       "a b",
		">\n    a":     "a",
	} {
		require.Equal(t, want, read(layer(t, "f.yaml", "app:\n  text: "+written+"\n")).Text, written)
	}
	require.Equal(t, "fast", read(given(t, Value{Key: "app.text", Text: `":fast"`})).Text)

	s := read(layer(t, "f.yaml", `app: {tags: [":a", :b], mode: ":fast", level: ":warn"}`))
	require.Equal(t, []string{":a", "b"}, s.Tags)
	require.Equal(t, "fast", s.Mode)
	require.Equal(t, slog.LevelWarn, s.Level)

	s = read(layer(t, "f.yaml", `app: {tags: "[:a, :b]", name: ":stock"}`))
	require.Equal(t, []string{"a", "b"}, s.Tags)
	require.EqualValues(t, "stock", s.Name)

	_, err := Merge(nil, Own(new(settings)), layer(t, "f.yaml", `app: {text: ""}`))
	require.ErrorContains(t, err, "want a non-empty string")
}
