package needs

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// skipped is a TB that records why it was skipped.
type skipped struct{ why string }

func (s *skipped) Helper()                          {}
func (s *skipped) Skipf(format string, args ...any) { s.why = fmt.Sprintf(format, args...) }

func TestSkipsUnlessRequirementIsListed(t *testing.T) {
	for asked, want := range map[string]struct {
		releases []string
		docker   bool
	}{
		"":                   {nil, false},
		"docker":             {nil, true},
		"otp27 hosts  otp25": {[]string{"25", "27"}, false},
		"all":                {[]string{"23", "25", "27", "29"}, true},
	} {
		t.Setenv("GONODE_TEST", asked)
		var s skipped
		require.Equal(t, want.releases, Erlang(&s), "releases for %q", asked)
		require.Equal(t, want.releases == nil, s.why != "", "tests with Erlang are skipped for %q", asked)
		s = skipped{}
		Docker(&s)
		require.Equal(t, !want.docker, s.why != "", "tests with Docker are skipped for %q", asked)
	}
}

func TestElixirIncludesQuickElixir(t *testing.T) {
	for asked, runs := range map[string]bool{"otp27": false, "otp27 quickelixir": true, "elixir": true, "elixir29": true, "all": true} {
		t.Setenv("GONODE_TEST", asked)
		var s skipped
		QuickElixir(&s)
		require.Equal(t, runs, s.why == "", asked)
	}
}

func TestNewestElixirIsUsedOnlyIfListed(t *testing.T) {
	for asked, want := range map[string]string{"elixir otp29": "elixir 27", "all": "elixir 27", "long elixir29": "elixir29 29"} {
		t.Setenv("GONODE_TEST", asked)
		name, release := ElixirVersion()
		require.Equal(t, want, name+" "+release, asked)
	}
}
