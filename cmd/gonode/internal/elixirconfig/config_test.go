package elixirconfig

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// describe returns a value in a short notation, with unknown values in angle brackets.
func describe(v Value) string {
	var items []string
	for _, item := range v.Items {
		items = append(items, describe(item))
	}
	text := v.Text
	switch key, _, isPair := v.Pair(); {
	case isPair:
		text = key + ": " + items[1]
	case v.Kind == Unknown:
		return "<" + v.Source + ">"
	case v.Kind == List:
		text = "[" + strings.Join(items, ", ") + "]"
	case v.Kind == Tuple:
		text = "{" + strings.Join(items, ", ") + "}"
	}
	return strings.TrimSuffix(text+"$"+v.Env, "$")
}

func describeAll(t *testing.T, text string) string {
	t.Helper()
	topologies, err := Topologies(strings.ReplaceAll(text, "CS.", "Cluster.Strategy."))
	require.NoError(t, err, text)
	var all []string
	for _, topology := range topologies {
		all = append(all, topology.Name+"="+strings.ReplaceAll(describe(topology.Options), "Cluster.Strategy.", ""))
	}
	return strings.Join(all, " ")
}

// TestTopologies covers the ways to write and name a topology.
func TestTopologies(t *testing.T) {
	for text, want := range map[string]string{
		`config :libcluster, topologies: [a: [strategy: CS.A], "b c": [strategy: CS.B]]`: `a=[strategy: A] b c=[strategy: B]`,
		"a:\u00a0[\u00a0strategy:\u00a0CS.A]":                                            `a=[strategy: A]`,
		`a: [strategy: Elixir.CS.A]`:                                                     `a=[strategy: A]`,
		`%{key: {:a, [strategy: CS.A]}}`:                                                 `a=[strategy: A]`,
		`%{:a => [strategy: CS.A], b: %{strategy: CS.B}}`:                                `a=[strategy: A] b=[strategy: B]`,
		`x = [strategy: CS.A]; all |> Keyword.put(:a, x)`:                                `a=[strategy: A]`,
		`x = [strategy: CS.A]; [{:a, x} | [b: x]]`:                                       `a=[strategy: A] b=[strategy: A]`,
		`x = [strategy: CS.A]; [a: x ++ [config: [port: 1]]]`:                            `a=[strategy: A, config: [port: 1]]`,
		`[a: [strategy: CS.A] ++ more]`:                                                  `a=[strategy: A, <more>]`,
		"@x [strategy: CS.A]\ndef f, do: [a: @x]":                                        `a=[strategy: A]`,
		`[a: if(x, do: [strategy: CS.A], else: [strategy: CS.B])]`:                       `a=[strategy: A] a=[strategy: B]`,
		"x = case y do\n1 -> [strategy: CS.A]\n_ -> [strategy: CS.B]\nend\n[a: x]":       `a=[strategy: A] a=[strategy: B]`,
		`[{name, [strategy: CS.A]}, {f(), [strategy: CS.B]}]`:                            `=[strategy: A] =[strategy: B]`,
		"alias CS.{A, B}\nalias CS.C, as: D\n[a: [strategy: B], b: [strategy: D]]":       `a=[strategy: B] b=[strategy: C]`,
		`[a: [strategy: s, config: []]]`:                                                 `a=[strategy: <s>, config: []]`,
		`config :a, topologies: [a: [strategy: Own], b: f()]`:                            `a=[strategy: Own] b=<f()>`,

		`opts = [strategy: :one_for_one, name: App.Supervisor]`:            ``,
		"\"\"\"\na: [strategy: CS.A]\n\"\"\"\n# b: [strategy: CS.A]":       ``,
		`~r/["(]/u; ?"; "#{f("]")}"; x not in [:+]; [a: [strategy: CS.A]]`: `a=[strategy: A]`,

		`config :a, :dns_cluster_query, System.get_env("Q")`: `dns=[query: <System.get_env("Q")>]`,
		`config :a, dns_cluster_query: "q", other: 1`:        `dns=[query: q]`,
		`DNSCluster.start_link(name: :a, query: "q")`:        `a=[name: a, query: q]`,
		"config :a, :dns_cluster_query, \"q\"\n" +
			"{DNSCluster, query: Application.get_env(:a, :dns_cluster_query) || :ignore}": `dns=[query: q]`,

		"config :skycluster, port: 1, ttl: 2\nconfig :skycluster, strategy: CS.A, port: 3":   `main=[ttl: 2, strategy: A, port: 3]`,
		"config(:libcluster, strategy: CS.A)":                                                `main=[strategy: A]`,
		"config :skycluster, strategy: CS.Epmd\nconfig :kernel, sync_nodes_optional: [:a@b]": `main=[strategy: Epmd, hosts: [a@b]]`,
	} {
		require.Equal(t, want, describeAll(t, text), text)
	}
}

func TestOptionValuesAreEvaluatedOrLeftUnknown(t *testing.T) {
	const before = `app = "shop"; old = 1; {old, _} = f(); if x do inner = 1 end; db = [a: 1, b: 2];`
	for text, want := range map[string]string{
		`10_000`:                              `10000`,
		`5 * 1000`:                            `5000`,
		`:timer.seconds(2)`:                   `2000`,
		`~w(a@b c@d)a`:                        `[a@b, c@d]`,
		`~c"a"`:                               `a`,
		`:"#{app}@db1"`:                       `shop@db1`,
		`app <> ".internal"`:                  `shop.internal`,
		`"#{host}"`:                           `<"#{host}">`,
		`old`:                                 `<old>`,
		`inner`:                               `<inner>`,
		`name || "a"`:                         `<name || "a">`,
		`db[:b]`:                              `2`,
		`Keyword.take(db, [:a])`:              `[a: 1]`,
		`Keyword.merge(db, a: 3)`:             `[b: 2, a: 3]`,
		`Repo.config() |> Keyword.put(:a, 1)`: `[<Repo.config()>, a: 1]`,
		`System.fetch_env!("A")`:              `<System.fetch_env!("A")>`,
		`System.get_env("A") || :ignore`:      `<System.get_env("A") || :ignore>`,
		`System.get_env("A") || System.get_env("B") || "c"`:                              `c$A or B`,
		`String.to_integer(System.get_env("A", "1"))`:                                    `1$A`,
		`System.get_env("A", "a,b") |> String.split(",") |> Enum.map(&String.to_atom/1)`: `[a, b]$A`,
		`{:system, "A"}`:                      `<{:system, "A"}>`,
		`{:system, :integer, "A"}`:            `<{:system, :integer, "A"}>`,
		`{:system, "A", "b"}`:                 `b$A`,
		`{:system, A, {1, 2, 3, 4}}`:          `{1, 2, 3, 4}$A`,
		`{:system, :module, "A", B}`:          `B$A`,
		`{:system, {M, :cast, []}, "A", "b"}`: `b$A`,
	} {
		require.Equal(t, "a=[strategy: A, v: "+want+"]", describeAll(t, before+"[a: [strategy: CS.A, v: "+text+"]]"), text)
	}
	require.Equal(t, "a=[strategy: A, v: <app>]", describeAll(t, before+"fn app -> [a: [strategy: CS.A, v: app]] end"))
}

// TestSyntaxErrors checks that a syntax error is reported, and that the topologies around it are still found.
func TestSyntaxErrors(t *testing.T) {
	const topology = "[a: [strategy: Cluster.Strategy.Gossip]"
	for text, want := range map[string]string{
		"\n" + topology:              "line 2: [ has no matching ]",
		topology + "]\n)":            "line 2: unexpected )",
		topology + ",\n\"b: 1]":      "line 2: a string has no closing quote",
		topology + "\nb: 1]":         "line 2: a comma is missing",
		"if a do\n" + topology + "]": "line 1: do has no matching end",
	} {
		found, err := Topologies(text)
		require.ErrorContains(t, err, want)
		require.Len(t, found, 1, text)
	}
	const whole = `x = if a, do: %{b: "#{c}", d: ~w(e)a}; @f fn g -> <<?h>> end; alias A.{B}; {:system, "I"}`
	for end := range whole {
		_, _ = Topologies(whole[:end])
	}
}

// Memory use grows only linearly with the input, even if the program's values grow quadratically or exponentially.
func TestEvaluationMemoryGrowsLinearly(t *testing.T) {
	for _, line := range []string{
		"a = a ++ a\n", "a = [a, a]\n", "s = s <> s\n", "s = \"#{s}#{s}\"\n", "a = a ++ [1]\n", "[a: [strategy: Cluster.X, ",
		"config :skycluster, a\n", "a = if x, do: a, else: a\n", "\"#{",
	} {
		allocated := func(lines int) uint64 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = Topologies("a = [1]\ns = \"s\"\n" + strings.Repeat(line, lines))
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		// Four times the input should take about four times the memory, not sixteen times. Compare two runs, because the
		// race detector changes the absolute amounts.
		require.Less(t, allocated(4000), 8*allocated(1000)+16<<20, line)
	}
}
