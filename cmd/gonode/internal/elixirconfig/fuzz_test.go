package elixirconfig

import "testing"

// FuzzTopologies checks that no text causes a panic or an endless loop.
func FuzzTopologies(f *testing.F) {
	for _, seed := range []string{
		`config :libcluster, topologies: [a: [strategy: Cluster.Strategy.Gossip, config: [port: 1, secret: f("x")]]]`,
		`[a: [strategy: Cluster.Strategy.X, b: "#{x}" <> y, c: ?", d: ~D[2026-01-02]] ++ z]`,
		"config :a, :dns_cluster_query, System.get_env(\"A\")\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(_ *testing.T, text string) {
		_, _ = Topologies(text)
	})
}
