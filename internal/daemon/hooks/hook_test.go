package hooks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/internal/format/eventjson"
	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func TestParseHookSpec(t *testing.T) {
	sh := func(line string) []string { return []string{"/bin/sh", "-c", line} }
	for _, c := range []struct {
		spec    string
		name    string
		events  Filter
		command []string
		url     string
	}{
		{"page", "page", nil, sh("page"), ""},
		{"nodeup=page", "page", Filter{"nodeup"}, sh("page"), ""},
		{"nodeup,nodedown:db*@*=/usr/bin/page --to ops", "page", Filter{"nodeup", "nodedown:db*@*"}, sh("/usr/bin/page --to ops"), ""},
		{" nodeup , nodedown = page", "page", Filter{"nodeup", "nodedown"}, sh("page"), ""},
		{"*=page", "page", Filter{"*"}, sh("page"), ""},
		{"/bin/page --key=value", "page", nil, sh("/bin/page --key=value"), ""},
		{"TOKEN=secret page", "sh", nil, sh("TOKEN=secret page"), ""},
		{"PROBLEM=disk page", "sh", nil, sh("PROBLEM=disk page"), ""},
		{"problem,solved=page", "page", Filter{"problem", "solved"}, sh("page"), ""},
		{"decision=https://h.example.org/secret?x=y", "h.example.org", Filter{"decision"}, nil, "https://h.example.org/secret?x=y"},
		{"http://h:8080/x?a=b", "h:8080", nil, nil, "http://h:8080/x?a=b"},
	} {
		h, err := Parse(c.spec)
		require.NoError(t, err, c.spec)
		require.Equal(t, Hook{
			Name: c.name, Events: c.events, Command: c.command, URL: c.url, Timeout: DefaultTimeout, Concurrency: 1,
			Queue: DefaultQueue,
		}, h, c.spec)
	}
}

func TestParseErrors(t *testing.T) {
	for spec, want := range map[string]string{
		"":                      "has no command",
		"nodeup=":               "has no command",
		"nodeupp=page":          `unknown event "nodeupp": want one of *, nodeup`,
		"nodeup,synced=page":    `unknown event "synced"`,
		"nodeup:[=page":         "pattern",
		"nodeup=https://":       "URL",
		"nodeup=http:///secret": "URL",
	} {
		_, err := Parse(spec)
		require.ErrorContains(t, err, want, spec)
		require.NotContains(t, err.Error(), "/secret\"")
	}
}

func TestNewRejectsInvalidHooks(t *testing.T) {
	short := filepath.Join(t.TempDir(), "short")
	require.NoError(t, os.WriteFile(short, []byte("topsecret\n"), 0o600))
	for want, h := range map[string]Hook{
		"unknown event": {Command: []string{"x"}, Events: Filter{"up"}},
		"has 9 bytes":   {URL: "http://h/", SecretFile: short},
		"no such file":  {URL: "http://h/", SecretFile: short + "er"},
	} {
		_, err := New(Config{Hooks: []Hook{h}})
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "topsecret")
	}
}

func TestDuplicateHookNamesAreNumbered(t *testing.T) {
	r, err := New(Config{Hooks: []Hook{{Command: []string{"/a/x"}}, {Command: []string{"/b/x"}}, {URL: "http://h/x"}}})
	require.NoError(t, err)
	var names []string
	for _, s := range r.Stats() {
		names = append(names, s.Name)
	}
	require.Equal(t, []string{"x", "x-2", "h"}, names)
}

func TestFilterMatch(t *testing.T) {
	up, down := events.NodeUp{Node: "db1@h"}, events.NodeDown{Node: "web1@h"}
	decided, failed := events.Decision{Node: "db1@h"}, events.StrategyFailed{Source: "s"}
	for _, c := range []struct {
		filter Filter
		want   []events.Event
	}{
		{nil, []events.Event{up, down}},
		{Filter{"nodeup"}, []events.Event{up}},
		{Filter{"*"}, []events.Event{up, down, decided, failed}},
		{Filter{"*:db*@*"}, []events.Event{up, decided}},
		{Filter{"nodedown:db*@*"}, nil},
		{Filter{"nodedown:db*@*", "nodedown:web?@h"}, []events.Event{down}},
		{Filter{"decision", "strategy_failed"}, []events.Event{decided, failed}},
	} {
		var got []events.Event
		for _, ev := range []events.Event{up, down, decided, failed, events.Synced{}, events.Skipped{}} {
			if _, ok := c.filter.match(eventjson.New("", ev)); ok {
				got = append(got, ev)
			}
		}
		require.Equal(t, c.want, got, "%v", c.filter)
	}
}

func TestProblemsAreDecisionsUnlessSelectedOnlyByName(t *testing.T) {
	for _, c := range []struct {
		filter, want string
		checks       bool
	}{
		{"*", "decision decision decision", false},
		{"decision", "decision decision decision", false},
		{"*,problem", "decision decision decision", true},
		{"problem", "problem", true},
		{"nodeup,solved:db*@*", "solved", true},
		{"problem:web*@*", "", true},
		{"decision:web*@*,problem,solved", "problem solved", true},
	} {
		filter := Filter(strings.Split(c.filter, ","))
		var got []string
		for _, kind := range []string{"failed", "problem", "solved"} {
			if ev, ok := filter.match(eventjson.New("", events.Decision{Kind: kind, Node: "db1@h"})); ok {
				require.Equal(t, kind, ev.Kind)
				got = append(got, ev.Name)
			}
		}
		require.Equal(t, c.want, strings.Join(got, " "), c.filter)
		require.Equal(t, c.checks, filter.NeedsHealthChecks(), c.filter)
	}
}

// FuzzParse checks that New accepts every hook that Parse returns.
func FuzzParse(f *testing.F) {
	for _, spec := range []string{
		"", "=", "nodeup,nodedown:db*@*=page x", "*=https://h/x", "http://", "a=b=c", "nodeup:[=x", "\u00a0",
	} {
		f.Add(spec)
	}
	f.Fuzz(func(t *testing.T, spec string) {
		h, err := Parse(spec)
		if err != nil {
			return
		}
		require.NotEmpty(t, h.Name)
		require.NotEqual(t, h.URL == "", len(h.Command) == 0)
		_, err = New(Config{Hooks: []Hook{h}})
		require.NoError(t, err)
	})
}

func TestSplitHookSpecs(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                    {""},
		"nodeup=a":                            {"nodeup=a"},
		"nodeup=a\nnodedown,decision:x@*=b\n": {"nodeup=a", "nodedown,decision:x@*=b\n"},
		"nodeup=a\nX=1\nb\n*=c":               {"nodeup=a\nX=1\nb", "*=c"},
		"a\nnodeup=1\nb":                      {"a\nnodeup=1\nb"}, // one script that assigns a variable named nodeup
	} {
		require.Equal(t, want, Split(text))
	}
	for text, want := range map[string][]string{
		"nodeup=a":                            {"nodeup=a"},
		"nodeup,nodedown=a":                   {"nodeup,nodedown=a"},
		"nodeup=a,nodedown=b":                 {"nodeup=a", "nodedown=b"},
		"nodeup=a, nodedown:db*@*=b x,y":      {"nodeup=a", " nodedown:db*@*=b x,y"},
		"nodeup=a\nnodedown=b\nc":             {"nodeup=a", "nodedown=b\nc"},
		"nodeup,nodedown=a 1,2,*=https://h/x": {"nodeup,nodedown=a 1,2", "*=https://h/x"},
		"page --on nodeup,nodedown=1":         {"page --on nodeup,nodedown=1"},
		"":                                    {""},
	} {
		require.Equal(t, want, Split(text), text)
	}
}

func TestReferenceListsAllEventsAndVariables(t *testing.T) {
	reference, err := os.ReadFile("../../../docs/hooks.md")
	require.NoError(t, err)
	for _, item := range append(eventjson.Selectable(), new(activeHook).environment(eventjson.Event{}, 0)...) {
		name, _, _ := strings.Cut(item, "=")
		require.Contains(t, string(reference), "`"+name+"`")
	}
}
