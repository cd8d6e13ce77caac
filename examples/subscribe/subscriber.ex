# iex --name shop@127.0.0.1 --cookie secret examples/subscribe/subscriber.ex
# iex> Subscriber.start_link(:"subscribe@127.0.0.1")
defmodule Subscriber do
  @moduledoc """
  Prints the nodes that a Go node reports. It can start before the Go node, or before its own
  node has a name, and subscribes again whenever the Go node has restarted or was unreachable.
  """
  use GenServer

  @spec start_link(node()) :: GenServer.on_start()
  def start_link(node), do: GenServer.start_link(__MODULE__, node)

  @impl true
  def init(node) do
    send(self(), :subscribe)
    {:ok, %{server: {Cluster.Events, node}, nodes: MapSet.new()}}
  end

  # The view is cleared here, because events may still arrive after :DOWN.
  @impl true
  def handle_info(:subscribe, state) do
    if Node.alive?() do
      # A cast can't fail. If the server is unreachable, the monitor reports that.
      Process.monitor(state.server)
      GenServer.cast(state.server, {:subscribe, self(), [:replay]})
    else
      Process.send_after(self(), :subscribe, 1000)
    end

    {:noreply, %{state | nodes: MapSet.new()}}
  end

  def handle_info({:DOWN, _ref, :process, _server, _reason}, state) do
    if MapSet.size(state.nodes) > 0, do: IO.puts("the Go node is gone")
    Process.send_after(self(), :subscribe, 1000)
    {:noreply, state}
  end

  def handle_info({:nodeup, node}, state) do
    if node not in state.nodes, do: IO.puts("up #{node}")
    {:noreply, %{state | nodes: MapSet.put(state.nodes, node)}}
  end

  def handle_info({:nodedown, node}, state) do
    if node in state.nodes, do: IO.puts("down #{node}")
    {:noreply, %{state | nodes: MapSet.delete(state.nodes, node)}}
  end
end
