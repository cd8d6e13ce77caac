defmodule Subscriber do
  @moduledoc "Runs Gonode.Events for events_subscriber_test.go, and calls each node on its nodeup."
  use GenServer

  @spec start([Gonode.Events.option()]) :: :ok
  def start(options) do
    {:ok, _} = Application.ensure_all_started(:logger)
    {:ok, _} = GenServer.start(__MODULE__, options, name: __MODULE__)
    :ok
  end

  @doc "Returns how many calls have succeeded, and everything else that has happened."
  @spec outcome() :: {non_neg_integer(), [tuple()]}
  def outcome do
    {calls, others} = Enum.split_with(:sys.get_state(__MODULE__), &match?({:called, _, :ok}, &1))
    {length(calls), others}
  end

  @impl true
  def init(options) do
    {:ok, _} = Gonode.Events.start_link(options)
    :ok = Gonode.Events.subscribe()
    {:ok, []}
  end

  @impl true
  def handle_info({:nodeup, node}, log) do
    owner = self()
    log = if node in Node.list(), do: log, else: [{:not_joined, node} | log]
    spawn_link(fn -> send(owner, {:called, node, :rpc.call(node, :timer, :sleep, [100])}) end)
    {:noreply, log}
  end

  def handle_info(message, log), do: {:noreply, [message | log]}
end
