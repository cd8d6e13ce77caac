package config

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

func TestClusterKeyIsAppliedAndReloaded(t *testing.T) {
	var sources *Sources
	for _, test := range []struct{ keys, want string }{{"", ""}, {", cluster: main", "main"}, {", cluster: b", "b"}, {"", ""}} {
		cfg, err := parse("topologies: {a: {strategy: local-epmd" + test.keys + "}}")
		require.NoError(t, err)
		sources, err = cfg.Sources(strategy.Env{}, sources)
		require.NoError(t, err)
		require.Equal(t, test.want, sources.List()[0].Cluster)
	}

	_, err := parse(`topologies: {a: {strategy: local-epmd, cluster: "my shop"}}`)
	require.ErrorContains(t, err, `topologies.a.cluster is "my shop": want up to 64 letters`)
}

func TestPartlyFormedClusterCausesWarning(t *testing.T) {
	for keys, warnings := range map[string]int{"": 0, ", cluster: web": 1, ", cluster: web, form: true": 0} {
		cfg, err := parse("topologies: {web: {strategy: local-epmd, form: true}, jobs: {strategy: local-epmd" + keys + "}}")
		require.NoError(t, err)
		require.Len(t, cfg.Warnings, warnings, keys)
	}
}

func TestStrategyKeepsItsOwnClusterOption(t *testing.T) {
	var tasks struct {
		strategy.Strategy

		Cluster string `config:"cluster"`
	}
	kind := strategy.Kind{Name: "ecs", New: func(string, *slog.Logger) strategy.Strategy { return &tasks }}
	cfg, err := Merge([]strategy.Kind{kind}, layer(t, "f.yaml", "topologies: {a: {strategy: ecs, cluster: eu/prod}}"))
	require.NoError(t, err)
	sources, err := cfg.Sources(strategy.Env{}, nil)
	require.NoError(t, err)
	require.Equal(t, "eu/prod", tasks.Cluster)
	require.Empty(t, sources.List()[0].Cluster)
}
