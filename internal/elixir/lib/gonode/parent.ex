defmodule Gonode.Parent do
  @moduledoc "Names this node, and passes its identity and network settings to a Go program."

  @name :nonode@localhost

  @compile {:no_warn_undefined, {:net_kernel, :start, 2}}

  @doc """
  Gives this node a name unless it has one. The node doesn't listen, and doesn't need epmd.

  The name is the same in every run, because Mnesia stores its tables under it.
  """
  @spec start_node() :: :ok
  def start_node do
    cond do
      Node.alive?() ->
        :ok

      System.otp_release() < "25" ->
        raise "before OTP 25, a Go program needs a node with a name\n" <>
                "Start it with one, as in: elixir --sname shop -S mix test"

      true ->
        result = :net_kernel.start(@name, %{name_domain: :shortnames, dist_listen: false})
        if Node.alive?(), do: :ok, else: raise("can't name this node: #{inspect(result)}")
    end
  end

  @doc "Like `start_node/0`, but raises if Mnesia is running, because it would hang."
  @spec start_node_late(module()) :: :ok
  def start_node_late(module) do
    if not Node.alive?() and Process.whereis(:mnesia_sup) != nil do
      raise "#{inspect(module)} needs a node with a name, but Mnesia has started without one\n" <>
              "Add this line to config/runtime.exs: " <>
              "if Code.ensure_loaded?(#{inspect(module)}), do: #{inspect(module)}.start_node()"
    end

    start_node()
  end

  @doc "Returns whether this node has the name that `start_node/0` gives it."
  @spec default_name?() :: boolean()
  def default_name?, do: node() == @name

  @doc """
  Returns the environment of a program that runs as `node`, and connects to `loopback_port`.

  The calling process becomes its parent. `custom` can override everything but the identity.
  """
  @spec environment(node(), :inet.port_number(), Enumerable.t()) :: [{charlist(), charlist()}]
  def environment(node, loopback_port, custom) do
    protocol = to_string(argument(:proto_dist))
    tick_time = :net_kernel.get_net_ticktime()
    {:registered_name, process} = Process.info(self(), :registered_name)

    defaults = [
      ERL_EPMD_PORT: argument(:epmd_port),
      GONODE_LISTEN: listen_address(protocol),
      GONODE_TICK_TIME: is_integer(tick_time) && "#{tick_time}s",
      GONODE_TLS_OPTFILE: protocol =~ "tls" && argument(:ssl_dist_optfile)
    ]

    identity = [
      GONODE_COOKIE: Node.get_cookie(),
      GONODE_NAME: node,
      GONODE_PARENT: node(),
      GONODE_PARENT_FLAGS: flags(),
      GONODE_PARENT_LOOPBACK: loopback_port,
      GONODE_PARENT_PORT: cluster_port(),
      GONODE_PARENT_PROCESS: process
    ]

    Enum.concat([defaults, custom, identity])
    |> Enum.filter(fn {_name, value} -> value end)
    |> Map.new(fn {name, value} -> {to_charlist(name), to_charlist(value)} end)
    |> Map.to_list()
  end

  # The program takes its TLS options from these flags.
  defp flags do
    :init.get_arguments()
    |> Enum.filter(fn {flag, _} -> flag in [:proto_dist, :ssl_dist_opt, :ssl_dist_optfile] end)
    |> Enum.flat_map(fn {flag, values} -> ["-#{flag}" | values] end)
    |> Enum.join("\n")
  end

  # Returns the port that all nodes use if there is no epmd, or this node's port in epmd, or nil.
  defp cluster_port do
    [name, host] = :string.split(Atom.to_charlist(node()), ~c"@")

    with {:ok, 0} <- :erl_epmd.listen_port_please(name, host),
         {:port, port, _} <- port_please(:net_kernel.epmd_module(), name) do
      port
    else
      {:ok, port} -> port
      _ -> nil
    end
  end

  # A custom epmd module may have either arity.
  defp port_please(epmd, name) do
    Code.ensure_loaded(epmd)

    cond do
      function_exported?(epmd, :port_please, 2) -> epmd.port_please(name, {127, 0, 0, 1})
      function_exported?(epmd, :port_please, 3) -> epmd.port_please(name, {127, 0, 0, 1}, 5000)
      true -> :noport
    end
  end

  # The program listens on the same interface as this node.
  defp listen_address(protocol) do
    options = Application.get_env(:kernel, :inet_dist_listen_options, [])
    default = Enum.reduce(options, :any, &bound_address/2)

    case to_ip(Application.get_env(:kernel, :inet_dist_use_interface, default)) do
      :loopback -> if protocol =~ "inet6", do: "[::1]:0", else: "127.0.0.1:0"
      ip when tuple_size(ip) == 4 -> "#{:inet.ntoa(ip)}:0"
      ip when tuple_size(ip) == 8 -> "[#{:inet.ntoa(ip)}]:0"
      _ -> protocol =~ "inet6" && String.ends_with?("#{node()}", "@localhost") && "[::1]:0"
    end
  end

  # As in :gen_tcp, the last option with an address wins. A wildcard doesn't limit the program.
  defp bound_address({name, address}, _earlier) when name in [:ip, :ifaddr] do
    if to_ip(address) in [{0, 0, 0, 0}, {0, 0, 0, 0, 0, 0, 0, 0}], do: :any, else: address
  end

  defp bound_address(_other, earlier), do: earlier

  defp to_ip(%{addr: address}), do: address
  defp to_ip(address), do: address

  defp argument(name) do
    case :init.get_argument(name) do
      {:ok, [[value | _] | _]} -> value
      _ -> nil
    end
  end
end
