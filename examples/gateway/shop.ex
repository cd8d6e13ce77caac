# A shop in Elixir for the gateway; see docs/routing.md.
defmodule Shop.Ready do
  @moduledoc "Keeps the node in the group `:shops` while the application runs."
  use GenServer, shutdown: 10_000

  @spec start_link(timeout()) :: GenServer.on_start()
  def start_link(drain_time), do: GenServer.start_link(__MODULE__, drain_time)

  @impl true
  def init(drain_time) do
    Process.flag(:trap_exit, true)
    :ok = :pg.join(:shops, self())
    {:ok, drain_time}
  end

  @impl true
  def terminate(_reason, drain_time) do
    :pg.leave(:shops, self())
    Process.sleep(drain_time)
  end
end

defmodule Shop.Orders do
  @moduledoc "Takes orders, and prints them."
  use GenServer

  @spec start_link(term()) :: GenServer.on_start()
  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: :orders)

  @impl true
  def init(nil), do: {:ok, nil}

  @impl true
  def handle_call({:order, customer, item}, _from, state) do
    receipt = "#{item} for #{customer} from #{node()}"
    IO.puts(receipt)
    {:reply, receipt, state}
  end
end

defmodule Shop do
  @moduledoc "The application."
  use Application

  @impl true
  def start(_type, _args) do
    children = [
      %{id: :pg, start: {:pg, :start_link, []}},
      Shop.Orders,
      {Shop.Ready, 3000}
    ]

    Supervisor.start_link(children, strategy: :one_for_one)
  end

  @doc "Starts the application without a Mix project."
  @spec main() :: :ok
  def main do
    :ok = :application.load({:application, :shop, mod: {Shop, []}})
    :ok = Application.start(:shop)
  end
end
