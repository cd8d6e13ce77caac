defmodule Shop.Billing do
  @moduledoc "Stands for your singleton, a process that must run on only one node."
  use GenServer

  require Logger

  @impl true
  @spec init([]) :: {:ok, nil}
  def init([]) do
    Logger.info("Billing has started on #{node()}.")
    {:ok, nil}
  end
end
