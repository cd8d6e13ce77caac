package postgres

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/daemon/config"
	"gonode/internal/testkit/certtest"
	"gonode/strategy"
)

func TestConfig(t *testing.T) {
	for _, c := range []struct {
		s    Strategy
		want string // user, password, host, port, database, TLS and application
	}{
		{Strategy{User: "u", Password: "p"}, "u p localhost 5432  prefer gonode"},
		{Strategy{URL: "postgres://u:p%40ss@h:1/d?sslmode=require"}, "u p@ss h 1 d require gonode"},
		{Strategy{URL: "postgresql://u:p@h/d?application_name=a%20b\n"}, "u p h 5432 d prefer a b"},
		{Strategy{URL: "ecto://u:p@h/d?pool_size=10&ssl=true&timeout=1"}, "u p h 5432 d verify gonode"},
		{Strategy{URL: "ecto://u:p@h/d?ssl=false"}, "u p h 5432 d none gonode"},
		{Strategy{URL: "ecto://u:p@h/d?sslmode=require&ssl=true"}, "u p h 5432 d require gonode"},
		{Strategy{URL: "ecto://u:p@[::1]:1/d?ssl=true", SSLMode: "false"}, "u p ::1 1 d none gonode"},
		{Strategy{URL: "ecto://u:p@h/d?pool_count=2&pgbouncer=true&keepalives=1&schema=public&supa"}, "u p h 5432 d prefer gonode"},
		{Strategy{URL: "ecto://u:p@h/d?socket_dir=/run/pg&host=h2"}, "u p /run/pg 5432 d none gonode"},
		{Strategy{URL: "ecto://u:p@h/d?socket=/run/pg/.s.PGSQL.1&socket_dir=/x"}, "u p /run/pg/ 1 d none gonode"},
		{Strategy{URL: "ecto:///d?hostname=h&username=u&password=p"}, "u p h 5432 d prefer gonode"},
		{Strategy{URL: "postgis://u@azure:p@ss 5%@h/d?application_name=a=b@c"}, "u@azure p@ss 5% h 5432 d prefer a=b@c"},
		{Strategy{URL: "ecto://u:p@h/d", SSLMode: "TRUE"}, "u p h 5432 d verify gonode"},
		{Strategy{Host: "/run/postgresql", User: "u", Password: "p"}, "u p /run/postgresql 5432  none gonode"},
		{
			Strategy{
				URL: "postgres://u:p@h:1/d?sslmode=disable", Host: "h2", Port: 2, User: "u@2", Password: "a +&=%/?'", Database: "d2",
				SSLMode: "true", Parameters: []string{"application_name=x=y"},
			},
			"u@2 a +&=%/?' h2 2 d2 verify x=y",
		},
	} {
		cfg, err := c.s.config()
		require.NoError(t, err, c.want)
		tls := "require"
		switch {
		case cfg.TLSConfig == nil:
			tls = "none"
		case len(cfg.Fallbacks) > 0:
			tls = "prefer"
		case !cfg.TLSConfig.InsecureSkipVerify:
			tls = "verify"
		}
		require.Equal(t, c.want, fmt.Sprintf("%s %s %s %d %s %s %s", cfg.User, cfg.Password, cfg.Host, cfg.Port, cfg.Database,
			tls, cfg.RuntimeParams["application_name"]))
		require.Len(t, cfg.RuntimeParams, 2, "only application_name and client_encoding")
	}
}

func TestHostDefaultsToPGHOST(t *testing.T) {
	t.Setenv("PGHOST", "elsewhere")
	cfg, err := new(Strategy).config()
	require.NoError(t, err)
	require.Equal(t, "elsewhere", cfg.Host)
}

func TestOnlyKnownOrExplicitParametersReachServer(t *testing.T) {
	s := Strategy{URL: "ecto://h/d?options=endpoint=a&pool_count=2&search_path=b", Parameters: []string{"statement_timeout=0"}}
	cfg, err := s.config()
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"application_name": "gonode", "client_encoding": "UTF8", "options": "endpoint=a", "statement_timeout": "0",
	}, cfg.RuntimeParams)
}

func TestParametersAcceptMappingOrList(t *testing.T) {
	for _, written := range []string{`{a: shop, b: 2}`, `"{a: shop, b: 2}"`, `[a=shop, b=2]`} {
		_, s, err := load("{strategy: postgres, channel_name: c, parameters: " + written + "}")
		require.NoError(t, err)
		require.Equal(t, []string{"a=shop", "b=2"}, s.Parameters)
	}
}

func TestCAImpliesVerification(t *testing.T) {
	ca := certtest.New(t).File
	for name, c := range map[string]struct {
		s               Strategy
		variable, value string
		verifies        bool
	}{
		"field":            {s: Strategy{SSLRootCert: ca}, verifies: true},
		"URL":              {s: Strategy{URL: "ecto://h/d?sslrootcert=" + ca}, verifies: true},
		"parameter":        {s: Strategy{Parameters: []string{"sslrootcert=" + ca}}, verifies: true},
		"variable":         {variable: "PGSSLROOTCERT", value: ca, verifies: true},
		"empty CA":         {s: Strategy{URL: "ecto://h/d?sslrootcert="}},
		"mode in field":    {s: Strategy{SSLRootCert: ca, SSLMode: "prefer"}},
		"mode in URL":      {s: Strategy{SSLRootCert: ca, URL: "ecto://h/d?ssl=false"}},
		"mode in variable": {s: Strategy{SSLRootCert: ca}, variable: "PGSSLMODE", value: "prefer"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.variable != "" {
				t.Setenv(c.variable, c.value)
			}
			cfg, err := c.s.config()
			require.NoError(t, err)
			require.Equal(t, c.verifies, verifiesServer(cfg.TLSConfig))
			if c.verifies {
				require.False(t, cfg.TLSConfig.InsecureSkipVerify, "the host name is checked too")
				require.Empty(t, cfg.Fallbacks, "there is no attempt without TLS")
			}
		})
	}
}

func TestWarnsAboutUnusedCA(t *testing.T) {
	ca := certtest.New(t).File
	for ssl, warns := range map[string]bool{"false": true, "allow": true, "prefer": true, "require": false, "verify-ca": false, "true": false} {
		c, _, err := load(fmt.Sprintf("{strategy: postgres, channel_name: c, ssl: %s, ssl_ca_file: %s}", ssl, ca))
		require.NoError(t, err)
		if warns {
			require.Regexp(t, `^\[gonode.yaml:2:\d+: topologies.db.ssl_ca_file has no effect.*set ssl to true\]$`, fmt.Sprint(c.Warnings))
		} else {
			require.Empty(t, c.Warnings, ssl)
		}
	}
	require.Len(t, (&Strategy{URL: "postgres://h/d?sslmode=prefer&sslrootcert=" + ca}).Warnings(), 1)
	require.Empty(t, new(Strategy).Warnings())
	simulate(t, visible, func(w *world) { require.Contains(t, w.log.String(), "SSLRootCert: has no effect") },
		func(s *Strategy) { s.SSLRootCert = ca })
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		s    Strategy
		want string
	}{
		{Strategy{URL: "host=h password=sesame"}, "URL: want a URL"},
		{Strategy{URL: "${DATABASE_URL}"}, `GONODE_OPTION="TOPOLOGY.url=$DATABASE_URL"`},
		{Strategy{URL: "$DATABASE_URL"}, `GONODE_OPTION="TOPOLOGY.url=$DATABASE_URL"`},
		{Strategy{URL: "postgres://u:1/open?sesame@h/d"}, "URL: is ambiguous"},
		{Strategy{URL: "postgres://u:1/sesame@h/d"}, "URL: is ambiguous"},
		{Strategy{URL: "postgres://u:1?sesame@h/d"}, "URL: is ambiguous"},
		{Strategy{URL: "postgres://u:sesame%00@h/d"}, "invalid connection settings"},
		{Strategy{URL: "postgres://u:sesame/d"}, "invalid connection settings"},
		{Strategy{Password: "sesame", SSLMode: "true", SSLRootCert: "missing.pem"}, "missing.pem"},
		{Strategy{Port: 65536}, "Port: 65536"},
		{Strategy{SSLMode: "perhaps"}, "want true, false, or one of"},
		{Strategy{Parameters: []string{"sesame"}}, "Parameters[0]: want name=value"},
		{Strategy{Parameters: []string{"password=sesame"}}, "not kept secret"},
		{Strategy{Channel: "sesame\x00"}, "NUL"},
		{Strategy{Interval: time.Millisecond}, "want at least 10ms"},
	} {
		c.s.Channel = cmp.Or(c.s.Channel, "cluster")
		err := c.s.Check()
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "sesame")
		require.Equal(t, err, c.s.Run(t.Context(), nil))
	}
}

func TestLongChannelNameIsTruncated(t *testing.T) {
	for name, want := range map[string]string{
		`My "cluster"`:           `My "cluster"`,
		strings.Repeat("Ab", 40): strings.Repeat("Ab", 31) + "A",
		strings.Repeat("é", 40):  strings.Repeat("é", 31),
	} {
		require.Equal(t, want, (&Strategy{Channel: name}).channel())
	}
}

func TestChannelIsRequired(t *testing.T) {
	_, _, err := load("postgres")
	require.ErrorContains(t, err, "topologies.db.channel_name is missing")

	require.ErrorContains(t, new(Strategy).Run(t.Context(), nil), "Channel: is missing")
}

// load returns a configuration with one topology, and its strategy.
func load(topology string) (*config.Config, *Strategy, error) {
	file, err := config.Parse("gonode.yaml", []byte("topologies:\n  db: "+topology))
	if err != nil {
		return nil, nil, err
	}
	c, err := config.Merge([]strategy.Kind{Kind()}, file)
	if err != nil {
		return nil, nil, err
	}
	sources, err := c.Sources(strategy.Env{Silent: true}, nil)
	return c, sources.List()[0].Strategy.(*Strategy), err
}

func TestLibclusterPostgresOptions(t *testing.T) {
	for _, module := range []string{"postgres", "LibclusterPostgres.Strategy", "Elixir.Cluster.Strategy.Postgres"} {
		c, s, err := load(`{strategy: ` + module + `, config: {hostname: h, port: 1, username: u, password: sesame1,
      database: d, parameters: [], ssl: true, ssl_opts: nil, socket_options: nil, channel_name: sesame2,
      url: "ecto://sesame3", heartbeat_interval: 10000}}`)
		require.NoError(t, err)
		require.Equal(t, &Strategy{
			URL: "ecto://sesame3", Host: "h", Port: 1, User: "u", Password: "sesame1", Database: "d", SSLMode: "true",
			Parameters: []string{}, Channel: "sesame2", Interval: 10 * time.Second, Silent: true,
		}, s)
		require.NotContains(t, fmt.Sprint(c.Settings(), c.Warnings, s), "sesame")
	}
}

func TestSecretsAreReadFromFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("ecto://h\n"), 0o600))
	_, s, err := load(fmt.Sprintf("{strategy: postgres, url_file: %s, password_file: %[1]s, channel_name_file: %[1]s, interval: 2s}", file))
	require.NoError(t, err)
	require.Equal(t, &Strategy{URL: "ecto://h", Password: "ecto://h", Channel: "ecto://h", Interval: 2 * time.Second, Silent: true}, s)
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("ecto://h\n"), 0o600))
	for options, want := range map[string]string{
		"password: sesame, password_file: " + file: "has both password and password_file",
		"url: sesame":              "topologies.db.url: want a URL",
		"heartbeat_interval: 1":    "topologies.db.heartbeat_interval: 1ms: want at least",
		"heartbeat_interval: soon": `heartbeat_interval is "soon"`,
	} {
		_, _, err := load("{strategy: postgres, channel_name: c, " + options + "}")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "sesame")
	}
}

// TestExampleHasAllOptions checks example.yaml, which is part of docs/gonode.example.yaml.
func TestExampleHasAllOptions(t *testing.T) {
	example, err := os.ReadFile("example.yaml")
	require.NoError(t, err)
	c, _, err := load("{strategy: postgres, channel_name: c}")
	require.NoError(t, err)
	for _, s := range c.Settings() {
		if name, ok := strings.CutPrefix(s.Key, "topologies.db."); ok && !strings.HasPrefix(name, "form") && name != "cluster" {
			require.Regexp(t, `(?m)^ *(# )?`+name+`: `, string(example))
		}
	}
}
