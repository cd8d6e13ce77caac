package kubernetes

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/daemon/config"
	"gonode/strategy"
)

// kinds lists the strategies that aren't built into package config.
var kinds = []strategy.Kind{Kind()}

// vars is a set of environment variables.
type vars map[string]string

func (v vars) lookup(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

// merge combines the YAML in text with the variables in env.
func merge(t *testing.T, text string, env vars) (*config.Config, error) {
	t.Helper()
	file, err := config.Parse("f.yaml", []byte(text))
	require.NoError(t, err)
	variables, err := config.FromEnv(kinds, env.lookup)
	require.NoError(t, err)
	return config.Merge(kinds, file, variables)
}

// configured loads a configuration with a single topology, and returns that topology's strategy.
func configured(t *testing.T, text string, env vars) *Strategy {
	t.Helper()
	c, err := merge(t, text, env)
	require.NoError(t, err)
	sources, err := c.Sources(strategy.Env{Self: "me@h", EPMDPort: 1}, nil)
	require.NoError(t, err)
	require.Len(t, sources.List(), 1)
	return sources.List()[0].Strategy.(*Strategy)
}

// TestExampleIsValidAndComplete checks that example.yaml is valid and has all options.
func TestExampleIsValidAndComplete(t *testing.T) {
	part, err := os.ReadFile("example.yaml")
	require.NoError(t, err)
	c, err := merge(t, "topologies:\n  "+strings.ReplaceAll(string(part), "\n", "\n  "), nil)
	require.NoError(t, err)
	require.Empty(t, c.Warnings)
	for _, s := range c.Settings() {
		name, isOurs := strings.CutPrefix(s.Key, "topologies.pods.")
		if isOurs && !strings.HasPrefix(name, "form") && name != "cluster" { // all topologies have these keys
			require.Regexp(t, `(?m)^ *(# )?`+name+`: ?`, string(part), "the example lacks %s", name)
		}
	}
}

func TestDocumentedDefaultsAreValid(t *testing.T) {
	c, err := merge(t, "topologies: {a: {strategy: kubernetes, selector: a=b}}", nil)
	require.NoError(t, err)
	text := "topologies:\n  a:\n"
	for _, s := range c.Settings() {
		if name, isOurs := strings.CutPrefix(s.Key, "topologies.a."); isOurs && s.Value != "" {
			require.NotContains(t, s.Value, " ", s.Key)
			text += "    " + name + ": " + s.Value + "\n"
		}
	}
	require.Contains(t, text, "lookup: endpointslices")
	configured(t, text, nil)
}

// TestLibclusterOptions loads libcluster topologies that have been converted to YAML.
func TestLibclusterOptions(t *testing.T) {
	for _, tt := range []struct {
		name, block string
		want        Strategy
	}{
		{"pods by address", `
strategy: Cluster.Strategy.Kubernetes
config:
  mode: :ip
  kubernetes_ip_lookup_mode: :pods
  kubernetes_node_basename: "orders"
  kubernetes_selector: "app=orders"
  kubernetes_namespace: "prod"
  polling_interval: 10_000`,
			Strategy{Mode: ModeIP, Lookup: LookupPods, Basename: "orders", Selector: "app=orders", Namespace: "prod"}},
		{"pods by name", `
strategy: Elixir.Cluster.Strategy.Kubernetes
config:
  mode: :hostname
  kubernetes_service_name: "orders-headless"
  kubernetes_node_basename: :orders
  kubernetes_selector: "app=orders"
  kubernetes_cluster_name: "blue"
  kubernetes_use_cached_resources: true`,
			Strategy{Mode: ModeHostname, Service: "orders-headless", Basename: "orders", Selector: "app=orders",
				ClusterDomain: "blue.local"}},
		{"keyword list", `
strategy: Cluster.Strategy.Kubernetes
config: [mode: :dns, kubernetes_node_basename: "orders", kubernetes_selector: "app=orders"]`,
			Strategy{Mode: ModeDNS, Basename: "orders", Selector: "app=orders"}},
		{"without config", `
strategy: Cluster.Strategy.Kubernetes
kubernetes_selector: app=x
kubernetes_node_basename: app
kubernetes_ip_lookup_mode: pods`,
			Strategy{Lookup: LookupPods, Basename: "app", Selector: "app=x"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Self = "me@h"
			tt.want.EPMDPort = 1
			for _, newline := range []string{"\n", "\r\n"} {
				text := "topologies:\n  orders:" + strings.ReplaceAll(tt.block, "\n", newline+"    ") + newline
				require.Equal(t, &tt.want, configured(t, text, nil))
			}
		})
	}
}

func TestLibclusterEnvironmentVariables(t *testing.T) {
	s := configured(t, "", vars{
		"LIBCLUSTER_STRATEGY":                 "Cluster.Strategy.Kubernetes",
		"LIBCLUSTER_KUBERNETES_SELECTOR":      "app=shop",
		"LIBCLUSTER_KUBERNETES_NODE_BASENAME": "shop",
		"LIBCLUSTER_MULTICAST_PORT":           "",
	})
	require.Equal(t, []string{"app=shop", "shop"}, []string{s.Selector, s.Basename})
}

// Errors include the position and the name of the option.
func TestConfigErrors(t *testing.T) {
	t.Setenv("KUBECONFIG", "/nowhere")
	const missing = "selector is missing: specify labels such as app=shop, or a service"
	for options, want := range map[string]string{
		"":                                    "f.yaml:2:3: topologies.t." + missing,
		", selector: app=x, lookup: endpoint": `topologies.t.lookup is "endpoint": want one of endpointslices, endpoints, pods`,
	} {
		_, err := merge(t, "topologies:\n  t: {strategy: kubernetes"+options+"}", nil)
		require.ErrorContains(t, err, want)
		require.Regexp(t, `^f\.yaml:2:\d+: `, err.Error())
	}
	c, err := merge(t, "name: a@h", vars{"LIBCLUSTER_STRATEGY": "kubernetes"})
	require.NoError(t, err)
	require.Equal(t, []string{"ignored: LIBCLUSTER_STRATEGY: " + missing}, c.Warnings)
	require.Empty(t, c.Topologies)
}
