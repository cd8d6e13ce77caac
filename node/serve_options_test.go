package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/node/nodetest"
)

func TestTrailingPointerAcceptsElixirStructWithOtherKeys(t *testing.T) {
	type size struct{ Width int }
	type product struct {
		Name  string
		Size  size
		Exact size `etf:",strict"`
	}
	n, elixir := nodetest.Pair(t)
	methods := node.Methods{"name(p)": func(p *product) string { return p.Name }}
	require.NoError(t, node.ServeMethods(n, "shop", methods))
	require.NoError(t, node.ServeMethods(n, "strict", methods, node.DisallowUnknownFields()))

	for _, argument := range []string{
		`%Product{__meta__: %Metadata{}, name: "tea", price: 1}`,
		`%{__meta__: 1, name: "tea", __struct__: Product}`,
		`%Product{name: "tea", size: %{width: 1, unit: :cm}}`,
		`[name: "tea", size: %Size{width: 1, unit: :cm}]`,
		`%{name: "tea", size: %{unit: :cm, width: 1, __struct__: Size}}`,
	} {
		elixir.Call("shop", `{:name, `+argument+`}`).Returns(`{:ok, "tea"}`)
	}

	const why = ": a trailing pointer parameter holds options, so only an Elixir struct may have other keys"
	for argument, problem := range map[string]string{
		`%{name: "tea", price: 1}`:                    "p: unknown key price" + why,
		`[price: 1]`:                                  "p: unknown key price" + why,
		`[size: %Size{width: 1}, price: 1]`:           "p: unknown key price" + why,
		`[size: %{width: 1, unit: :cm}]`:              "p.size: unknown key unit" + why,
		`[nmae: "tea"]`:                               "p: unknown key nmae: did you mean name?",
		`[1, name: "tea"]`:                            `p: [1, {:name, \"tea\"}] doesn't fit node_test.product`,
		`%Product{exact: %Size{width: 1, unit: :cm}}`: "p.exact: unknown key unit",
	} {
		elixir.Call("shop", `{:name, `+argument+`}`).Returns(`{:error, {:badarg, "name: ` + problem + `"}}`)
	}
	elixir.Call("strict", `{:name, %Product{name: "tea", price: 1}}`).Returns(`{:error, {:badarg, "name: p: unknown key price"}}`)
}
