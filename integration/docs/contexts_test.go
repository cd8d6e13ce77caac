package docs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
)

// shop is an application with a Phoenix context whose results look like Ecto's.
const shop = `
defmodule Shop.SoldOut do
  defexception [:sku]
  def message(e), do: "#{e.sku} is sold out"
end

defmodule Shop.Catalog do
  def list_products(opts), do: List.duplicate(%{name: "Tea", status: :draft}, opts[:limit])

  def create_product(%{name: "", status: :draft}) do
    {:error, %{__struct__: Ecto.Changeset, changes: %{}, errors: [name: {"can't be blank", [validation: :required]}]}}
  end

  def reserve!(sku), do: raise(Shop.SoldOut, sku: sku)
end

IO.puts("started")
IO.gets("")
`

func TestPhoenixContextRecipes(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		p, _ := c.Script(shop)
		(&harness.Newcomer{C: c}).Shows(p, "started")
		n, ctx := c.GoNode("go"), harness.Context(t)
		call := func(function string, result any, args ...any) error {
			return n.RPC(ctx, "shop@127.0.0.1", "Elixir.Shop.Catalog", function, result, args...)
		}

		type product struct {
			Name   string
			Status string `etf:",atom"`
		}
		var products []product
		require.NoError(t, call("list_products", &products, etf.Keyword("limit", 2)))
		require.Equal(t, []product{{"Tea", "draft"}, {"Tea", "draft"}}, products)

		err := call("create_product", etf.OK(nil), product{Status: "draft"})
		require.ErrorContains(t, err, "invalid changeset: name can't be blank")
		require.Equal(t, map[string][]string{"name": {"can't be blank"}}, etf.FieldErrors(err))

		require.ErrorContains(t, call("reserve!", nil, "tea"), "on shop@127.0.0.1: (Shop.SoldOut) tea is sold out")
		require.ErrorContains(t, call("create_product", nil, 1),
			"function_clause: (FunctionClauseError) no function clause matching in Shop.Catalog.create_product/1")
	})
}
