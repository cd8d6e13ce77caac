package config

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

// TestFormAndFormExcludeKeysAreApplied checks the keys "form" and "form_exclude". Setting "form" makes the node hidden,
// unless the file sets "hidden" to false.
func TestFormAndFormExcludeKeysAreApplied(t *testing.T) {
	for _, c := range []struct {
		text   string
		hidden bool
	}{
		{"topologies: {a: {strategy: gossip}}", false},
		{"topologies: {a: {strategy: gossip, form: true}}", true},
		{"{hidden: false, topologies: {a: {strategy: gossip, form: true}}}", false},
		{"{visible: true, topologies: {a: {strategy: gossip, form: true}}}", false},
		{"{hidden: true, topologies: {a: {strategy: gossip, form: true}}}", true},
	} {
		cfg, err := parse(c.text)
		require.NoError(t, err, c.text)
		require.Equal(t, c.hidden, cfg.Node.Hidden, c.text)
	}

	cfg, err := parse(`topologies: {a: {strategy: gossip, form: true, form_exclude: ["x@*", b@h]}, b: gossip}`)
	require.NoError(t, err)
	sources, err := cfg.Sources(strategy.Env{}, nil)
	require.NoError(t, err)
	a, b := sources.List()[0], sources.List()[1]
	require.True(t, a.Form)
	require.Equal(t, "x@*,b@h", a.Exclude)
	require.False(t, b.Form)

	_, err = parse("topologies: {a: {strategy: gossip, form: maybe}}")
	require.ErrorContains(t, err, "topologies.a.form")
}

// TestHiddenNodeDisablesMesh checks that mesh_interval defaults to never for a hidden node.
func TestHiddenNodeDisablesMesh(t *testing.T) {
	for text, want := range map[string]string{
		"hidden: false": "5s",
		"hidden: true":  "never",
		"topologies: {a: {strategy: gossip, form: true}}": "never",
		"{hidden: true, mesh_interval: 7s}":               "7s",
	} {
		cfg, err := parse(text)
		require.NoError(t, err)
		i := slices.IndexFunc(cfg.Settings(), func(s Setting) bool { return s.Key == "mesh_interval" })
		require.Equal(t, want, cfg.Settings()[i].Value, text)
	}
}

func TestFormExampleConfigFileIsValid(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/form/gonode.yaml")
	require.NoError(t, err)
	cfg, err := parse(string(text))
	require.NoError(t, err)
	require.True(t, cfg.Node.Hidden)
}

// If a strategy isn't compiled into the program, the error shows the code to add. If the strategy was selected by
// LIBCLUSTER_STRATEGY, the error is only a warning.
func TestErrorForMissingStrategyShowsCodeToAdd(t *testing.T) {
	for text, name := range map[string]string{
		"kubernetes": "kubernetes", "Cluster.Strategy.Kubernetes": "kubernetes", "Kubernetes": "kubernetes",
		"postgres": "postgres", "LibclusterPostgres.Strategy": "postgres", "Elixir.LibclusterPostgres.Strategy": "postgres",
	} {
		_, flagErr := FindStrategy(nil, text)
		require.Error(t, flagErr)
		_, fileErr := Merge(nil, layer(t, "f", "topologies: {a: {strategy: "+text+", config: {selector: x}}}"))
		require.Error(t, fileErr)
		c, err := Merge(nil, must(FromEnv(nil, vars{"LIBCLUSTER_STRATEGY": text}.lookup)))
		require.NoError(t, err)
		require.Len(t, c.Warnings, 1)
		for _, message := range []string{flagErr.Error(), fileErr.Error(), c.Warnings[0]} {
			require.Contains(t, message, `import "gonode/strategy/`+name+`"`)
			require.Contains(t, message, "Strategies: []strategy.Kind{"+name+".Kind()}")
		}
	}

	included := []strategy.Kind{{Name: "postgres", Modules: []string{"LibclusterPostgres.Strategy"}}}
	name, err := FindStrategy(included, "Elixir.LibclusterPostgres.Strategy")
	require.NoError(t, err)
	require.Equal(t, "postgres", name)
	_, err = FindStrategy(included, "Postgres")
	require.EqualError(t, err, "unknown strategy: did you mean postgres?")
}
