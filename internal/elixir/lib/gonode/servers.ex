defmodule Gonode.Servers do
  @moduledoc """
  Decides which servers can take a request, and explains why the others cannot.

  If a connection closes during a call, the caller cannot tell whether the call has run. So
  requests are only sent to a node that has a watcher: a process here that monitors the service
  there, and exits with it. A Go node that shuts down stops its services first, and stays
  connected until the calls that were already on their way have been refused.

  A node that hangs or has lost power stays connected for about a minute. When a call times
  out or its caller is killed, a process therefore pings the node, and the other servers are used
  for as long as it waits.

  The connection to such a node may also fill up. Erlang then suspends every process that sends a
  message, a monitor or an exit signal to the node, and no timeout ends that wait.
  """

  alias Gonode.Connection
  alias Gonode.Deadline
  alias Gonode.Settings

  # Callers wait for a ping only until it is this many milliseconds old.
  @ping_wait 1000

  @typedoc "A server as `GenServer.whereis/1` returns it."
  @type t :: pid() | {atom(), node()}

  @doc "Looks up servers, and returns them in the order to try them: connected nodes first."
  @spec order([GenServer.server()]) :: [t()]
  def order([server]), do: List.wrap(GenServer.whereis(server))

  def order(servers) do
    nodes = [node() | Node.list(:connected)]

    {connected, others} =
      servers
      |> Enum.map(&GenServer.whereis/1)
      |> Enum.reject(&is_nil/1)
      |> Enum.split_with(&(node_of(&1) in nodes))

    connected ++ others
  end

  @doc "Returns what is known about the connection to the node of a server."
  @spec connection(Settings.client(), t()) :: Connection.t()
  def connection(client, server), do: Connection.get(client.module, node_of(server))

  @doc "Returns whether a request may be sent to a server. Connects to its node if necessary."
  @spec available?(Settings.client(), t(), Deadline.t()) :: boolean()
  def available?(client, server, deadline) do
    node = node_of(server)

    cond do
      node == node() -> true
      Process.whereis(watcher(client, node)) && connected?(node) -> true
      connected?(node) -> start_watcher(client, server, deadline)
      child?(client, node) or not addressable?(node) -> false
      true -> start_watcher(client, server, deadline)
    end
  end

  @doc """
  Returns whether a request to a server would suspend the caller. This doesn't block.

  Only a write can tell, and it costs as much as the request. So while replies keep arriving, the
  calls of one millisecond share a probe. Once the node hangs, each call makes its own.
  """
  @spec full?(Settings.client(), t()) :: boolean()
  def full?(client, server) do
    connection = connection(client, server)

    cond do
      Connection.has_room?(connection) and Connection.responsive?(connection) ->
        false

      probe(node_of(server), [:nosuspend]) == :nosuspend ->
        true

      true ->
        Connection.mark_room(connection)
        false
    end
  end

  @doc """
  Returns the first of the servers whose connection is no longer full, or `nil`.

  This waits for up to a second, but leaves half of the time for other servers.
  """
  @spec await_room([t()], Deadline.t()) :: t() | nil
  def await_room(servers, deadline) do
    senders =
      Map.new(servers, fn server ->
        {pid, ref} = spawn_monitor(fn -> probe(node_of(server), []) end)
        {ref, {pid, server}}
      end)

    first =
      receive do
        {:DOWN, ref, _, _, _} when is_map_key(senders, ref) -> elem(senders[ref], 1)
      after
        patience(deadline) -> nil
      end

    for {ref, {pid, _server}} <- senders do
      Process.demonitor(ref, [:flush])
      Process.exit(pid, :kill)
    end

    first
  end

  @doc "Pings the node of a server in the background, unless a ping is in progress."
  @spec start_ping(Settings.client(), t()) :: :ok
  def start_ping(client, server), do: start_ping(client, node_of(server), @ping_wait)

  @doc """
  Has another process run `fun` if the calling process exits before it calls the returned function.

  A task is often killed just before its call would time out, so it can't clean up itself. On a
  node that is at its process limit, nothing runs.
  """
  @spec if_killed((-> term())) :: (-> term())
  def if_killed(fun) do
    caller = self()
    observer = spawn(fn -> observe_caller(caller, fun) end)
    fn -> send(observer, :done) end
  rescue
    SystemLimitError -> fn -> :ok end
  end

  @doc """
  Returns false if the node of a server has not responded to its latest ping.

  If that ping is recent, this waits for it, but leaves half of the time for other servers.
  """
  @spec responds?(Settings.client(), t(), Deadline.t()) :: boolean()
  def responds?(client, server, deadline) do
    with pid when is_pid(pid) <- Process.whereis(ping(client, node_of(server))),
         {:dictionary, dictionary} <- Process.info(pid, :dictionary) do
      wait = Deadline.remaining(dictionary[:wait_until] || Deadline.new(@ping_wait))
      ref = Process.monitor(pid)
      responded? = down?(ref, min(wait, patience(deadline)))
      Process.demonitor(ref, [:flush])
      responded? and connected?(node_of(server))
    else
      nil -> true
    end
  end

  @doc """
  Records that a server has refused a request.

  A node refuses calls as soon as it begins to shut down, before its services stop.
  """
  @spec mark_unavailable(Settings.client(), t()) :: :ok
  def mark_unavailable(client, server) do
    if pid = Process.whereis(watcher(client, node_of(server))), do: Process.exit(pid, :kill)
    :ok
  end

  @doc "Returns why none of the servers can ever become available, or `nil` if one can."
  @spec unreachable(Settings.client(), [GenServer.server()]) :: String.t() | nil
  def unreachable(client, servers) do
    cond do
      Node.alive?() or not Enum.all?(servers, &on_other_node?/1) -> nil
      Enum.any?(servers, &child?(client, node_of(&1))) -> child_not_running(client)
      true -> "this node has no name: use --name or --sname, or Node.start/1"
    end
  end

  @doc "Returns why a server cannot be called."
  @spec diagnose(Settings.client(), GenServer.server()) :: String.t()
  def diagnose(client, server) do
    case GenServer.whereis(server) do
      nil -> "no process is registered under this name"
      found -> diagnose_node(client, node_of(found))
    end
  end

  defp observe_caller(caller, fun) do
    ref = Process.monitor(caller)

    receive do
      :done -> :ok
      {:DOWN, ^ref, _, _, _} -> fun.()
    end
  end

  defp start_watcher(client, server, deadline) do
    caller = self()
    timeout = min(Deadline.remaining(deadline), 1000)
    {pid, ref} = spawn_monitor(fn -> watch(client, server, caller, timeout) end)

    receive do
      {^pid, :running} ->
        Process.demonitor(ref, [:flush])
        true

      {:DOWN, ^ref, _, _, _} ->
        false
    end
  end

  # The monitor connects to the node if necessary. If the server is not running, the monitor
  # fires before the node responds to the request that follows it.
  defp watch(client, server, caller, timeout) do
    node = node_of(server)
    ref = Process.monitor(server)
    response = :rpc.call(node, :erlang, :node, [], timeout)

    if response != {:badrpc, :nodedown} and connected?(node) and not down?(ref, 0) do
      if response == {:badrpc, :timeout}, do: start_ping(client, node, @ping_wait - timeout)
      first? = register(self(), watcher(client, node))
      if first?, do: Connection.reset(client.module, node)
      send(caller, {self(), :running})
      first? and down?(ref, :infinity)
    end
  end

  # The process exits when the node responds or disconnects. It is registered before this function
  # returns, so that the caller's next request finds it.
  defp start_ping(client, node, wait) do
    if node != node() and connected?(node) and Process.whereis(ping(client, node)) == nil do
      pid =
        spawn(fn ->
          Process.put(:wait_until, Deadline.new(wait))
          :rpc.call(node, :erlang, :node, [])
        end)

      register(pid, ping(client, node)) or Process.exit(pid, :kill)
    end

    :ok
  end

  # On Go and Erlang nodes, rex ignores this message. One for an unknown name would count as lost.
  defp probe(node, _options) when node == node(), do: :ok
  defp probe(node, options), do: :erlang.send({:rex, node}, :probe, [:noconnect | options])

  defp patience(deadline), do: div(min(Deadline.remaining(deadline), 2 * @ping_wait), 2)

  defp down?(ref, timeout) do
    receive do
      {:DOWN, ^ref, _, _, _} -> true
    after
      timeout -> false
    end
  end

  defp register(pid, name) do
    Process.register(pid, name)
  rescue
    ArgumentError -> false
  end

  defp watcher(client, node), do: Connection.get(client.module, node).watcher

  defp ping(client, node), do: Connection.get(client.module, node).ping

  defp connected?(node), do: node == node() or node in Node.list(:connected)

  # A Go program that this node runs opens the connection itself.
  defp child?(client, node), do: is_tuple(client.node) and node == Settings.default_node(client)

  # Erlang logs an error for each attempt to connect a short node name with a long one.
  defp addressable?(node) do
    case :net_kernel.longnames() do
      true -> String.contains?(host_of(node), [".", ":"])
      false -> not String.contains?(host_of(node), ".")
      _not_alive -> false
    end
  end

  defp on_other_node?({name, node}), do: name != :global and node != node()
  defp on_other_node?(server), do: is_pid(server) and node(server) != node()

  defp node_of({_name, node}), do: node
  defp node_of(pid), do: node(pid)

  defp host_of(node), do: node |> Atom.to_string() |> String.split("@") |> List.last()

  defp diagnose_node(client, node) do
    cond do
      Process.whereis(ping(client, node)) -> "#{node} has not responded since a timeout"
      probe(node, [:nosuspend]) == :nosuspend -> "the connection to #{node} is full"
      connected?(node) -> "#{node} is connected, but this service is not running on it"
      child?(client, node) -> child_not_running(client)
      not Node.alive?() -> "this node has no name"
      not addressable?(node) -> "#{node()} cannot connect to #{node}: short and long names differ"
      true -> diagnose_connection(node, host_of(node))
    end
  end

  defp diagnose_connection(node, host) do
    case :rpc.call(node(), :net_adm, :names, [String.to_charlist(host)], 1000) do
      {:ok, names} ->
        running = Enum.map(names, fn {name, _port} -> "#{name}@#{host}" end)

        if "#{node}" in running,
          do: "#{node} is running, but the connection failed: do the cookies match?",
          else: "#{node} is not running"

      {_error, reason} ->
        "#{node} is not running, or its host is unreachable (epmd: #{inspect(reason)})"
    end
  end

  defp child_not_running(client) do
    "the Go program is not running: has a supervisor started #{inspect(client.module)}?"
  end
end
