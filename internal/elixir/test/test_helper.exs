seed = String.to_integer(System.get_env("GONODE_TEST_SEED", "0"))
ExUnit.start(assert_receive_timeout: 60_000, timeout: 600_000, seed: seed)

{:module, _, server_code, _} =
  defmodule Gonode.TestServer do
    @moduledoc "Replies to every call with its state, or exits with it, or never replies."
    use GenServer

    def init(state), do: {:ok, state}
    def handle_call(_request, _from, :never), do: {:noreply, :never}
    def handle_call(_request, _from, {:exit, reason}), do: {:stop, reason, nil}
    def handle_call(_request, _from, reply), do: {:reply, reply, reply}
  end

defmodule Gonode.TestHelpers do
  @moduledoc "Servers, and other nodes to run them on."
  import ExUnit.{Assertions, Callbacks}

  alias Gonode.Deadline

  @server_code server_code

  def configure(module, settings) do
    Application.put_env(:shop, module, settings)
    on_exit(fn -> Application.delete_env(:shop, module) end)
  end

  @doc "Starts a `Gonode.TestServer` on this node."
  def serve(reply, options \\ []) do
    {:ok, pid} = GenServer.start(Gonode.TestServer, reply, options)
    on_exit(fn -> Process.exit(pid, :kill) end)
    pid
  end

  @doc "Starts a `Gonode.TestServer` called `:stock` on a peer."
  def serve_on(peer, reply) do
    {:ok, pid} = run_on(peer, GenServer, :start, [Gonode.TestServer, reply, [name: :stock]])
    on_exit(fn -> run_on(peer, :erlang, :exit, [pid, :kill]) end)
    {:stock, peer.node}
  end

  @doc "Starts a node. It is controlled through its standard input, so it is not connected."
  def start_peer(name) do
    args =
      ~w(+S 1 +sbwt none -kernel logger_level none -pa)c ++ [:code.lib_dir(:elixir) ++ ~c"/ebin"]

    options = %{name: name, host: ~c"localhost", args: args, connection: :standard_io}
    {:ok, pid, node} = :peer.start(Map.put(options, :wait_boot, 60_000))
    on_exit(fn -> :peer.stop(pid) end)
    peer = %{pid: pid, node: node}
    run_on(peer, :code, :load_binary, [Gonode.TestServer, ~c"", @server_code])
    Map.put(peer, :os_pid, run_on(peer, :os, :getpid, []))
  end

  def run_on(peer, module, fun, args), do: :peer.call(peer.pid, module, fun, args, :infinity)

  @doc "Calls `fun` until it returns a truthy value, and returns that."
  def eventually(fun, deadline \\ Deadline.new(45_000)) do
    assert Deadline.remaining(deadline) > 0
    fun.() || (Process.sleep(2) && eventually(fun, deadline))
  end

  def await_exit(pid) do
    ref = Process.monitor(pid)
    receive do: ({:DOWN, ^ref, _, _, _} -> :ok)
  end

  @doc "Returns the messages and monitors of the calling process."
  def leftovers, do: Enum.flat_map(Process.info(self(), [:messages, :monitors]), &elem(&1, 1))
end
