# iex --name shop@127.0.0.1 examples/client/stock.ex
# iex> Stock.start_link([])
defmodule Stock do
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @impl true
  def init(_), do: {:ok, %{"nut" => %{name: "nut", count: 17, tags: [:metal, :small]}}}

  @impl true
  def handle_call({:find, name}, _from, items) when name != "" do
    case items do
      %{^name => item} -> {:reply, {:ok, item}, items}
      %{} -> {:reply, {:error, :not_found}, items}
    end
  end
end
