# Tests Shop.Catalog without the Go service. A list takes the place of a stream.
# First generate prices.ex, as main.go shows. Then run:
#
#     cd examples/prices && elixir -r prices.ex -r catalog.ex catalog_test.exs
ExUnit.start()

defmodule Shop.FakePrices do
  @behaviour Shop.Prices

  @impl true
  def export("berlin"), do: for(i <- 1..9, do: %{sku: "tea-#{i}", cents: 100 * i})

  @impl true
  def raise_by(_percent), do: for(done <- 1..4, do: %{done: done, of: 4})
end

defmodule Shop.CatalogTest do
  use ExUnit.Case

  setup do
    Application.put_env(:shop, :prices, Shop.FakePrices)
  end

  test "finds dear items" do
    assert [%{sku: "tea-6"}, %{sku: "tea-7"}] = Shop.Catalog.dearer_than(500, 2)
  end

  test "reports the progress" do
    assert Shop.Catalog.raise_by(10, &send(self(), &1)) == :ok
    assert_received 25
    assert_received 100
  end
end
