defmodule Shop.Application do
  @moduledoc false
  use Application

  @impl true
  @spec start(Application.start_type(), term()) :: {:ok, pid()}
  def start(_type, _args) do
    # The basename is the part of your Go nodes' names before the @.
    events = {Gonode.Events, basename: "gonode", connected: true}
    {:ok, root} = Supervisor.start_link([events], strategy: :one_for_one, name: Shop.Supervisor)

    cond do
      Application.get_env(:shop, :standalone, false) ->
        Shop.Database.start_standalone()
        start_children(root)

      Node.alive?() ->
        Shop.Volume.check_owner!()
        await_cluster()
        Shop.Database.start()
        # If this node went on without gonode, it may not know its peers' global names yet.
        :ok = :global.sync()
        start_children(root)

      # bin/shop eval runs without a node name, and must not start a second database or singleton.
      true ->
        :ok
    end

    {:ok, root}
  end

  # List everything here that needs the database, such as your endpoint.
  defp start_children(root) do
    children = [{Shop.Singleton, Shop.Billing}]
    Enum.each(children, fn child -> {:ok, _} = Supervisor.start_child(root, child) end)
  end

  # A node that has the data doesn't depend on gonode, because Mnesia can dial the nodes that it
  # knows. But it keeps waiting for a peer that it can't reach, or it would disconnect healthy nodes.
  defp await_cluster do
    case Gonode.Events.await_cluster(10_000) do
      :ok -> :ok
      {:error, reason} -> if can_go_on?(reason), do: :ok, else: await_cluster()
    end
  end

  defp can_go_on?(reason), do: Gonode.Events.gonode_failure?(reason) and Shop.Volume.has_data?()
end
