package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/util/nearest"
	"gonode/strategy"
	"gonode/strategy/gossip"
)

// vars is a fake set of environment variables.
type vars map[string]string

func (v vars) lookup(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

func given(t *testing.T, values ...Value) *Layer {
	t.Helper()
	l, err := Given(values...)
	require.NoError(t, err)
	return l
}

func flagOrigin(name string) Origin { return Origin{Name: "--" + name} }

func TestLaterLayersOverrideEarlierOnesKeyByKey(t *testing.T) {
	file := layer(t, "f.yaml", "tick_time: 10s\nsetup_time: 1s\nwait: 1s\nepmd_address: [10.0.0.1, 10.0.0.2]\n"+
		"topologies:\n  a: {strategy: gossip, port: 1000, ttl: 2}\n  b: local-epmd\n")
	env := given(t, Value{Key: "tick_time", Text: "20s", Origin: Origin{Name: "GONODE_TICK_TIME"}},
		Value{Key: "setup_time", Text: "2s", Origin: Origin{Name: "GONODE_SETUP_TIME"}},
		Value{Key: "epmd_address", Text: "10.0.0.3,10.0.0.4", Origin: Origin{Name: "GONODE_EPMD_ADDRESS"}})
	flags := given(t, Value{Key: "tick_time", Text: "30s", Origin: flagOrigin("tick-time")},
		Value{Key: "topologies.a.port", YAML: "2000", Origin: flagOrigin("set")},
		Value{Key: "topologies.c.strategy", Text: "local-epmd", Origin: flagOrigin("strategy")},
		Value{Key: "topologies.b.interval", Text: "7s", Origin: flagOrigin("option")},
		Value{Key: "topologies.a.interfaces", YAML: "[eth0, '10.0.0.1']", Origin: flagOrigin("set")})
	c, err := Merge(more(), file, env, flags)
	require.NoError(t, err)
	require.Equal(
		t, []time.Duration{30 * time.Second, 2 * time.Second, time.Second},
		[]time.Duration{c.Node.TickTime, c.Node.SetupTime, c.Node.Wait},
	)
	require.Equal(t, []string{"10.0.0.3", "10.0.0.4"}, c.Node.EPMDAddresses, "a list is replaced whole")
	s, err := c.Sources(strategy.Env{}, nil)
	require.NoError(t, err)
	g := s.List()[0].Strategy.(*gossip.Strategy)
	require.Equal(t, []any{2000, 2, []string{"eth0", "10.0.0.1"}}, []any{g.Port, g.TTL, g.MulticastInterfaces})
	var names []string
	for _, top := range c.Topologies {
		names = append(names, top.Name+" "+top.Strategy+" "+top.Origin.String())
	}
	require.Equal(t, []string{"a gossip f.yaml:6:3", "b local-epmd f.yaml:7:3", "c local-epmd --strategy"}, names)

	from := map[string]string{}
	for _, set := range c.Settings() {
		from[set.Key] = set.Value + " " + set.Origin.String()
	}
	for key, want := range map[string]string{
		"tick_time": "30s --tick-time", "setup_time": "2s GONODE_SETUP_TIME", "wait": "1s f.yaml:3:7",
		"prune":        "never default",
		"epmd_address": "[10.0.0.3, 10.0.0.4] GONODE_EPMD_ADDRESS", "topologies.a.port": "2000 --set",
		"topologies.a.ttl":      "2 f.yaml:6:42",
		"topologies.a.strategy": "gossip f.yaml:6:17", "topologies.b.strategy": "local-epmd f.yaml:7:6",
		"topologies.b.interval":   "7s --option",
		"topologies.a.interfaces": "[eth0, 10.0.0.1] --set", "topologies.a.interval": "5s default",
		"topologies.a.secret": "unset default",
	} {
		require.Equal(t, want, from[key], key)
	}

	// A later layer overrides a key even if the two layers use different aliases for it.
	c, err = Merge(
		more(), layer(t, "f", "topologies: {a: {strategy: gossip, multicast_ttl: 2}}"),
		given(t, Value{Key: "topologies.a.ttl", Text: "3", Origin: flagOrigin("set")}),
	)
	require.NoError(t, err)
	s, err = c.Sources(strategy.Env{}, nil)
	require.NoError(t, err)
	require.Equal(t, 3, s.List()[0].Strategy.(*gossip.Strategy).TTL)
}

func TestErrorsIdentifyTheFlagOrVariable(t *testing.T) {
	tests := []struct {
		value Value
		want  string
	}{
		{Value{Key: "tick_time", Text: "soon", Origin: Origin{Name: "GONODE_TICK_TIME"}},
			`GONODE_TICK_TIME is "soon": want a duration with a unit, such as 500ms, 10s or 2m`},
		{Value{Key: "tick", YAML: "5s", Origin: flagOrigin("set tick")}, `--set tick: unknown key "tick": did you mean tick_time?`},
		{Value{Key: "topologies.a.strategy", Text: "dsn", Origin: flagOrigin("strategy")}, `--strategy is "dsn": unknown strategy: did you mean dns?`},
		{Value{Key: "topologies.a b.strategy", Text: "dns", Origin: flagOrigin("set x")}, `--set x: invalid topology name "a b": want up to 64 letters, digits, - and _ (mesh is reserved)`},
		{Value{Key: "topologies.mesh.strategy", Text: "dns", Origin: flagOrigin("set x")}, `--set x: invalid topology name "mesh": want up to 64 letters, digits, - and _ (mesh is reserved)`},
		{Value{Key: "topologies.a.strategy", Text: "file", Origin: flagOrigin("strategy")}, `--strategy: path is missing: specify the path of a node list`},
		{Value{Key: "epmd_address", Text: "10.0.0.1,x", Origin: flagOrigin("epmd-address")}, `--epmd-address is "x": want an IP address, such as 127.0.0.1`},
		{Value{Key: "name", YAML: "[", Origin: flagOrigin("set name")}, `--set name is "[": invalid node name "[": missing @host`},
		{Value{Key: "topologies", Text: "x", Origin: flagOrigin("set topologies")}, `--set topologies: want keys with values, such as "main: {strategy: gossip}"`},
		{Value{Key: "..", Text: "x", Origin: flagOrigin("set")}, `--set is "..": want KEY=VALUE, with dots in KEY`},
	}
	for _, tt := range tests {
		l, err := Given(tt.value)
		if err == nil {
			_, err = Merge(more(), l)
		}
		require.EqualError(t, err, tt.want)
	}
}

func TestLoadErrors(t *testing.T) {
	_, err := Load("testdata/none.yaml")
	require.EqualError(t, err, "read the configuration: open testdata/none.yaml: no such file or directory")
	require.ErrorIs(t, err, os.ErrNotExist)
	big := filepath.Join(t.TempDir(), "big")
	require.NoError(t, os.WriteFile(big, []byte(strings.Repeat("#", maxFile+1)), 0o600))
	_, err = Load(big)
	require.EqualError(t, err, "read the configuration: "+big+" has more than 1048576 bytes")
	require.NoError(t, os.WriteFile(big, nil, 0o600))
	l, err := Load(big)
	require.NoError(t, err)
	_, err = Merge(more(), l)
	require.NoError(t, err, "an empty file is valid")
}

// TestYAMLAliasesExpandWithinLimits checks that aliases work, and that their expanded values count toward the limits.
func TestYAMLAliasesExpandWithinLimits(t *testing.T) {
	c, err := parse("topologies:\n  a: &g {strategy: gossip, port: 1000}\n  b: *g\n")
	require.NoError(t, err)
	require.Len(t, c.Topologies, 2)
	bomb := "a: &a [x, x, x, x, x, x, x, x, x, x]\n"
	for i := byte('b'); i < 'k'; i++ {
		bomb += fmt.Sprintf("%c: &%[1]c [%s]\n", i, strings.Repeat(fmt.Sprintf("*%c, ", i-1), 10))
	}
	_, err = parse(bomb)
	require.ErrorContains(t, err, "want at most 100000 values, counting each use of an alias")
}

func TestErrorCountIsLimited(t *testing.T) {
	var unknown strings.Builder
	for i := range 40_000 {
		fmt.Fprintf(&unknown, "unknownkey%d: 1\n", i)
	}
	_, err := parse(unknown.String())
	require.Len(t, err, maxErrors, "reading stops at maxErrors")
}

func TestRecursiveAliasIsRejected(t *testing.T) {
	_, err := parse("name: &a [*a]")
	require.ErrorContains(t, err, "32 levels")
}

func TestLibclusterVariablesDefineTopology(t *testing.T) {
	for _, name := range []string{"gossip", "Cluster.Strategy.Gossip", "Elixir.Cluster.Strategy.Gossip", " gossip "} {
		l, err := FromEnv(more(),
			vars{"LIBCLUSTER_STRATEGY": name, "LIBCLUSTER_MULTICAST_PORT": "1000",
				"LIBCLUSTER_MULTICAST_PORT_IF_ADDR": "127.0.0.1",
				"LIBCLUSTER_MULTICAST_ADDR":         "230.1.1.252", "LIBCLUSTER_MULTICAST_TTL": "7",
				"LIBCLUSTER_KUBERNETES_SELECTOR": "app=x"}.lookup)
		require.NoError(t, err)
		g := strategyOf[*gossip.Strategy](t, l)
		require.Equal(t, []any{1000, "127.0.0.1", "230.1.1.252", 7}, []any{g.Port, g.MulticastInterfaces[0], g.Groups[0].String(), g.TTL})
		require.Empty(t, l.warnings)
	}
}

func TestLibclusterVariablesRankBetweenFileAndFlags(t *testing.T) {
	c, err := Merge(more(),
		layer(t, "f", "topologies: {libcluster: {strategy: gossip, port: 1, ttl: 2}, other: local-epmd}"),
		must(FromEnv(more(), vars{
			"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_PORT": "3"}.lookup)),
		given(t, Value{Key: "topologies.libcluster.ttl", Text: "4", Origin: flagOrigin("set")}))
	require.NoError(t, err)
	require.Len(t, c.Topologies, 2)
	s, err := c.Sources(strategy.Env{}, nil)
	require.NoError(t, err)
	g := s.List()[0].Strategy.(*gossip.Strategy)
	require.Equal(t, []int{3, 4}, []int{g.Port, g.TTL})
}

func must(l *Layer, err error) *Layer {
	if err != nil {
		panic(err)
	}
	return l
}

// The variables may be meant for another program, so an invalid value must not be an error.
func TestInvalidLibclusterVariablesOnlyWarn(t *testing.T) {
	const group = "want a multicast address such as 230.1.1.251, or skycluster (230.1.1.251) or libcluster (233.252.1.32, since version 3.3)"
	for _, tt := range []struct {
		env        vars
		topologies int
		want       string
	}{
		{vars{}, 0, ""},
		{vars{"LIBCLUSTER_MULTICAST_PORT": "1"}, 0, "LIBCLUSTER_MULTICAST_PORT has no effect without LIBCLUSTER_STRATEGY"},
		{vars{"LIBCLUSTER_STRATEGY": "Cluster.Strategy.Gosip"}, 0, `ignored: LIBCLUSTER_STRATEGY is "Cluster.Strategy.Gosip": unknown strategy: did you mean gossip?`},
		{vars{"LIBCLUSTER_STRATEGY": "ClusterEC2.Strategy.Tags", "LIBCLUSTER_MULTICAST_PORT": "1"}, 0,
			`ignored: LIBCLUSTER_STRATEGY is "ClusterEC2.Strategy.Tags": ` +
				"unknown strategy: want one of " + strings.Join(Strategies(more()), ", ")},
		{vars{"LIBCLUSTER_STRATEGY": "Cluster.Strategy.Epmd"}, 0, "ignored: LIBCLUSTER_STRATEGY has neither nodes nor hosts: set hosts to a list of host names or node names"},
		{vars{"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_PORT": "many"}, 1, `ignored: LIBCLUSTER_MULTICAST_PORT is "many": want a whole number, 1 to 65535`},
		{vars{"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_PORT_IF_ADDR": "eth0"}, 1, `ignored: LIBCLUSTER_MULTICAST_PORT_IF_ADDR is "eth0": want an IP address, such as 127.0.0.1`},
		{vars{"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_TTL": "0"}, 1, `ignored: LIBCLUSTER_MULTICAST_TTL is "0": want a whole number, 1 to 255`},
		{vars{"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_ADDR": "x"}, 1, `ignored: LIBCLUSTER_MULTICAST_ADDR is "x": ` + group},
		{vars{"LIBCLUSTER_STRATEGY": "gossip", "LIBCLUSTER_MULTICAST_ADDR": "10.0.0.1"}, 0,
			"ignored: LIBCLUSTER_MULTICAST_ADDR: 10.0.0.1 is not a multicast address: want 224.0.0.0 to 239.255.255.255, such as 233.252.1.32"},
	} {
		c, err := Merge(more(), must(FromEnv(more(), tt.env.lookup)))
		require.NoError(t, err)
		require.Equal(t, tt.want, strings.Join(c.Warnings, "; "))
		require.Len(t, c.Topologies, tt.topologies)
	}
	_, err := Merge(
		more(), must(FromEnv(more(), vars{"LIBCLUSTER_STRATEGY": "gossip"}.lookup)),
		given(t, Value{Key: "topologies.libcluster.ttl", Text: "x", Origin: flagOrigin("set")}),
	)
	require.ErrorContains(t, err, "--set", "a flag is meant for this program")
}

func TestChangedKeysAreClassifiedAsLiveOrNeedingRestart(t *testing.T) {
	base := "name: a@127.0.0.1\nprune: never\ntopologies: {a: {strategy: gossip, secret: one}, b: local-epmd}\n"
	before, err := parse(base)
	require.NoError(t, err)
	changes := func(from, to string) Changes {
		after, err := parse(strings.Replace(base, from, to, 1))
		require.NoError(t, err)
		return before.Changes(after)
	}
	require.Zero(t, changes("", ""))
	require.Zero(t, changes("prune: never\n", ""), "it is the default")
	require.Equal(t, Changes{Live: []string{"prune"}}, changes("never", "now"))
	require.Equal(t, Changes{Live: []string{"topologies.a.secret"}}, changes("one", "two"))
	require.Equal(
		t,
		Changes{
			Live: []string{
				"topologies.b.strategy", "topologies.b.form", "topologies.b.form_exclude", "topologies.b.cluster", "topologies.b.interval",
			},
		}, changes(", b: local-epmd", ""),
	)
	require.Equal(t, Changes{Live: []string{"min_members"}, Restart: []string{"name"}}, changes("a@127.0.0.1", "b@127.0.0.1\nmin_members: 3"))
	require.Equal(t, Changes{Restart: []string{"tick_time"}}, changes("prune", "tick_time: 5s\nprune"))
}

func TestSuggestsNearestKey(t *testing.T) {
	known := []string{"name", "hidden", "listen", "tick_time", "topologies", "min_members"}
	for word, want := range map[string]string{
		"nmae": "name", "Name": "name", "tick-time": "tick_time", "ticktimes": "tick_time", "topology": "topologies",
		"minimum_members": "min_members", "members": "min_members", "x": "", "": "", "zzzzzz": "",
		strings.Repeat("name", 30): "",
	} {
		require.Equal(t, want, nearest.Word(word, known), word)
	}
}
