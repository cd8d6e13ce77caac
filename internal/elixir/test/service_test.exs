defmodule Gonode.ServiceTest do
  use ExUnit.Case
  import Gonode.TestHelpers

  defmodule Stock do
    use Gonode.Service, name: :stock, node: :go@host, otp_app: :shop, streams: true
    def count(sku), do: Gonode.Transport.call(@client, {:count, sku})
    def list, do: Gonode.Download.stream(@client, :list)
  end

  defmodule Prices do
    use Gonode.Service, name: :prices, node: :go@host, otp_app: :shop
    def get, do: Gonode.Transport.call(@client, :get)
    def list, do: Gonode.Download.stream(@client, :list)
  end

  defmodule Clashing do
    use Gonode.Service, name: :clashing, node: :go@host, streams: true
    def with_timeout(_a, _b), do: @client.service
    def open_stream(_a), do: @client.service
  end

  defp answer(module, reply, timeout),
    do: configure(module, servers: serve(reply), timeout: timeout)

  test "with_timeout/2 affects only its own module" do
    answer(Stock, :never, :infinity)
    answer(Prices, :never, 10)
    assert {:timeout, _} = catch_exit(Stock.with_timeout(10, fn -> Stock.count("tea") end))
    assert {:timeout, _} = catch_exit(Stock.with_timeout(:infinity, &Prices.get/0))
  end

  test "open_stream/1 opens only the streams of its own module" do
    answer(Stock, {:error, :missing}, :infinity)
    answer(Prices, {:error, :missing}, :infinity)
    assert Stock.open_stream(&Stock.list/0) == {:error, :missing}
    assert {:ok, _lazy} = Stock.open_stream(&Prices.list/0)
  end

  test "only a module with streams has open_stream/1 and an exception" do
    assert Exception.message(struct(Stock.ShutdownError)) =~ "leaving the cluster"
    refute Code.ensure_loaded?(Prices.ShutdownError)
    refute function_exported?(Prices, :open_stream, 1)
  end

  test "the functions of a service take precedence over the helpers" do
    assert Clashing.with_timeout(1, 2) == :clashing
    assert Clashing.open_stream(1) == :clashing
  end

  test "an invalid setting raises an error that names the module and the value" do
    for {settings, message} <- [
          {[server: :a], "got: :server$"},
          {[nodes: [:a]], "got: :nodes$"},
          {[servers: [], timeuot: 1], "got: :timeuot$"},
          {[timeout: "5000"], ~s(:timeout to be .* got: "5000")},
          {[timeout: -1], ":timeout to be"},
          {[connect_timeout: nil], ":connect_timeout to be"},
          {[servers: nil], ":servers to contain .* got: nil"},
          {[servers: [{:stock, "go@host"}]], ":servers to contain"},
          {[servers: fn -> "stock" end], ":servers to contain"},
          {%{timeout: 1}, "expected a keyword list"}
        ] do
      configure(Stock, settings)
      assert_raise ArgumentError, ~r/Stock: .*#{message}/, fn -> Stock.count("tea") end
    end
  end

  test "a program is named after its directory" do
    for {dir, name} <- [
          {"native/stock", "stock"},
          {"native/stock/cmd/server", "stock_cmd_server"},
          {"../go services/v1.2", "go_services_v1_2"},
          {".", "go"}
        ] do
      assert Gonode.Service.client(Stock, name: :stock, dir: dir).program.name == name
    end
  end
end
