defmodule Shop.Database do
  @moduledoc """
  Starts Mnesia, with a copy of every table on every node's disc.

  No boot creates a database or chooses between copies, because a node can't know what the nodes
  that are down have stored. An operator does that, with `create/0` and `retire/2`.
  """

  require Logger

  alias Shop.Volume

  # The options are those of :mnesia.create_table/2. A table that you add is created by the first
  # node that boots with it. Changing the options doesn't change a table that exists.
  @tables [
    orders: [attributes: [:id, :item]],
    customers: [attributes: [:id, :name]]
  ]

  @call_timeout 5_000

  ## Starting

  @doc "Starts Mnesia, and returns once this node has loaded its own copy of every table."
  @spec start() :: :ok
  def start do
    if not Volume.has_data?() do
      Logger.warning(
        "This node has no data, and waits for a node that has loaded the tables. " <>
          "Only in the first deployment, run Shop.Database.create()."
      )
    end

    case await_data() do
      :on_disc -> load()
      {:on_peer, peer} -> Volume.receive_copy(fn -> copy_from(peer) end)
    end
  end

  @doc "Starts a database that belongs to no cluster, for development and tests."
  @spec start_standalone() :: :ok
  def start_standalone do
    if not Volume.has_data?(), do: :ok = Volume.create_schema()
    load()
  end

  # An empty node must not start Mnesia any earlier. In a cold start, Mnesia can choose the copy of
  # the node whose name sorts first, and would then empty the tables on all nodes.
  defp await_data do
    cond do
      Volume.has_data?() ->
        :on_disc

      peer = Enum.find(Node.list(), &has_loaded_tables?/1) ->
        {:on_peer, peer}

      true ->
        Process.sleep(500)
        await_data()
    end
  end

  defp has_loaded_tables?(peer) do
    tables = :erpc.call(peer, :mnesia, :system_info, [:tables], @call_timeout) -- [:schema]

    tables != [] and
      :erpc.call(peer, :mnesia, :wait_for_tables, [tables, 0], @call_timeout) == :ok
  catch
    # The peer doesn't run Mnesia, or doesn't respond.
    _kind, _reason -> false
  end

  defp load do
    {:ok, _} = Application.ensure_all_started(:mnesia, :permanent)
    await_tables()
    store_tables()
  end

  defp await_tables do
    # Mnesia doesn't notice the nodes that gonode has connected since the last attempt.
    {:ok, _} = :mnesia.change_config(:extra_db_nodes, Node.list())

    case :mnesia.wait_for_tables(existing_tables(), 5_000) do
      :ok ->
        :ok

      {:timeout, tables} ->
        Logger.warning(
          "Waiting for the tables #{inspect(tables)}. These nodes are down, and may have newer " <>
            "data: #{inspect(down_nodes())}. Start those that ran until the outage. " <>
            "For the others, see Shop.Database.retire/2."
        )

        await_tables()
    end
  end

  defp copy_from(peer) do
    {:ok, _} = Application.ensure_all_started(:mnesia, :permanent)
    {:ok, [^peer]} = :mnesia.change_config(:extra_db_nodes, [peer])
    await_copy(peer)
    store_tables()
  end

  # If the peer goes away, this node exits at once, so that it has no part in a cold start.
  defp await_copy(peer) do
    with {:timeout, _tables} <- :mnesia.wait_for_tables(existing_tables(), 200) do
      if peer in down_nodes(), do: raise("#{peer} went down before this node had its tables.")
      await_copy(peer)
    end
  end

  defp store_tables do
    ensure(:mnesia.change_table_copy_type(:schema, node(), :disc_copies))

    for {table, options} <- @tables do
      ensure(:mnesia.create_table(table, [disc_copies: [node()]] ++ options))
      ensure(:mnesia.add_table_copy(table, node(), :disc_copies))
      await_local_copy(table)
    end

    flush()
  end

  defp ensure({:atomic, :ok}), do: :ok
  defp ensure({:aborted, reason}) when elem(reason, 0) == :already_exists, do: :ok
  defp ensure({:aborted, reason}), do: raise("Mnesia can't store a table: #{inspect(reason)}")

  # :mnesia.wait_for_tables/2 returns as soon as a table can be read from another node.
  defp await_local_copy(table) do
    case :mnesia.table_info(table, :where_to_read) do
      here when here == node() ->
        :ok

      :nowhere ->
        raise "The nodes that have #{inspect(table)} went down before this node had copied it."

      _peer ->
        Process.sleep(100)
        await_local_copy(table)
    end
  end

  ## Commands for operators

  @doc """
  Creates the database, which lets the nodes finish their boot. Run it once, on one node, after the
  first deployment.

  It raises if a node in the cluster has a database. It can't know about nodes that are down.
  """
  @spec create() :: :ok
  def create do
    with {:error, reason} <- Gonode.Events.await_cluster(30_000) do
      raise "This node hasn't joined the cluster, which may have a database: #{inspect(reason)}"
    end

    :global.trans({__MODULE__, self()}, fn ->
      case Enum.filter([node() | Node.list()], &has_database?/1) do
        [] -> :ok = Volume.create_schema()
        nodes -> raise "The database exists already, on #{inspect(nodes)}."
      end
    end)
  end

  # A node that doesn't respond makes this raise, because it may have one.
  defp has_database?(node) do
    :erpc.call(node, :mnesia, :system_info, [:use_dir], @call_timeout)
  catch
    # The node has no Mnesia, like a Go node.
    :error, {:exception, :undef, _stacktrace} -> false
  end

  @doc """
  Removes a node whose data is lost or out of date. Otherwise, a cold start can wait for it forever.
  The node can return later, but only with an empty volume.

  If a cold start is waiting already, the call raises unless you pass `force: true`. This node's
  copy then replaces all others, and **the writes that it has missed are lost.**
  """
  @spec retire(node(), force: boolean()) :: :ok
  def retire(old, options \\ []) do
    [force: force?] = Keyword.validate!(options, force: false)

    if :mnesia.system_info(:is_running) != :yes do
      raise "Mnesia isn't running on #{node()}. Run this on a node that has the data."
    end

    if old not in down_nodes() do
      raise "Only a node that is down can be retired. These are: #{inspect(down_nodes())}"
    end

    case :mnesia.wait_for_tables(existing_tables(), 0) do
      :ok -> :ok
      {:timeout, tables} when force? == true -> Enum.each(tables, &force_load/1)
      {:timeout, tables} -> raise needs_force(old, tables)
    end

    {:atomic, :ok} = :mnesia.del_table_copy(:schema, old)
    flush()
  end

  defp force_load(table), do: :yes = :mnesia.force_load_table(table)

  defp needs_force(old, tables) do
    """
    Nothing has changed, because the tables #{inspect(tables)} aren't loaded. These nodes are \
    down, and may have newer data: #{inspect(down_nodes())}. Start those that ran until the outage.
    If the tables still don't load, call Shop.Database.retire(#{inspect(old)}, force: true) on \
    the node that stopped last. Its copy replaces all others, and the writes that it has missed \
    are lost.\
    """
  end

  ## Helpers

  defp existing_tables, do: :mnesia.system_info(:tables) -- [:schema]
  defp down_nodes, do: :mnesia.system_info(:db_nodes) -- :mnesia.system_info(:running_db_nodes)

  # Without this, a power cut could undo a change of the schema on only some of the nodes.
  defp flush do
    :erpc.multicall(:mnesia.system_info(:running_db_nodes), :mnesia, :sync_log, [], @call_timeout)
    :ok
  end
end
