defmodule Gonode.ChildTest do
  # These tests need no Go. The tests in integration/run use real programs.
  use ExUnit.Case
  import Gonode.TestHelpers

  alias Gonode.{Acceptor, Child, Parent, Program, Service, Transport}

  setup do
    dir = Path.join(System.tmp_dir!(), "gonode-#{System.pid()}-#{System.unique_integer()}")
    File.mkdir_p!(dir)
    on_exit(fn -> File.rm_rf!(dir) end)
    %{dir: dir, client: Service.client(Shop.Stock, name: :stock, dir: "native/stock")}
  end

  defp start_error(client, path) do
    Parent.start_node()
    assert {:error, message} = Child.start_link(client, path: path)
    message
  end

  @tag :capture_log
  test "an executable that can't run is explained", %{client: client, dir: dir} do
    path = Path.join(dir, "program")
    assert start_error(client, path) =~ ~r/has not been built.*mix deps.compile/
    File.write!(path, "")
    assert start_error(client, path) =~ "chmod +x"

    for {content, expected} <- [
          {"\x7FELF for another platform", "another platform"},
          {"#!/missing/loader\n", "dynamic loader"},
          {"#!/bin/sh\necho panic; exit 2\n", ~r/status 2\npanic$/}
        ] do
      File.write!(path, content)
      File.chmod!(path, 0o700)
      assert start_error(client, path) =~ expected
    end

    assert start_error(client, Path.join(path, "ebin/stock")) =~ "escript"
  end

  test "an unnamed node gets a fixed name, and its child a unique one", %{client: client} do
    assert %{id: Shop.Stock} = Child.child_spec(client, [])
    assert node() == :nonode@localhost
    assert Program.node_name(client.program) == :"nonode_gonode_stock_#{System.pid()}@localhost"
  end

  test "a custom epmd module needs only port_please/3" do
    script = """
    defmodule Epmd, do: def(port_please(_name, _host, _timeout), do: {:port, 4711, 5})
    Process.register(self(), :parent)
    IO.write(Map.new(Gonode.Parent.environment(:program@host, 1, []))[~c"GONODE_PARENT_PORT"])
    """

    args = ["--erl", "-epmd_module Elixir.Epmd", "-pa", Mix.Project.compile_path(), "-e", script]
    assert System.cmd("elixir", args) == {"4711", 0}
  end

  test "a node is not named while Mnesia is running", %{client: client} do
    Node.stop()
    Process.register(self(), :mnesia_sup)
    assert_raise RuntimeError, ~r/runtime.exs/, fn -> Child.child_spec(client, []) end
    refute Node.alive?()
  end

  @tag :capture_log
  test "the loopback port refuses other nodes, and stays open for the program" do
    Parent.start_node()
    acceptor = Acceptor.open(:program@localhost)

    for {name, status} <- [{"stranger@localhost", "snot_allowed"}, {"program@localhost", "sok"}] do
      options = [:binary, active: false, packet: 2]
      {:ok, socket} = :gen_tcp.connect({127, 0, 0, 1}, Acceptor.port(acceptor), options)
      flags = 0x0000_0014_0307_0F94
      :ok = :gen_tcp.send(socket, <<?N, flags::64, 1::32, byte_size(name)::16, name::binary>>)
      assert :gen_tcp.recv(socket, 0) == {:ok, status}
    end
  end

  # A script stands in for the executable, and the test sends the messages of the Go side.
  describe "a program" do
    setup %{client: client, dir: dir} do
      Parent.start_node()
      path = Path.join(dir, "program")
      write_program(path, "the first build")
      :logger.add_primary_filter(:test, {&forward_log/2, self()})
      on_exit(fn -> :logger.remove_primary_filter(:test) end)
      %{path: path, node: Program.node_name(client.program)}
    end

    test "has started when it is ready, and runs only once", %{client: client} = context do
      {starting, child} = start(context)
      os_pid = await_launch(child)
      send(child, {:started, os_pid, self()})
      send(child, {:started, os_pid + 1, child})
      send(child, {:ready, child})
      assert %{phase: {:starting, _}, acceptor: acceptor} = :sys.get_state(child)
      assert {:error, _closed} = :inet.port(acceptor)
      send(child, {:ready, self()})
      assert Task.await(starting, :infinity) == {:ok, child}
      assert Child.start_link(%{client | module: Shop.Prices}, path: context.path) == :ignore
    end

    test "is named by the exit of a call if nothing runs it", %{client: client} do
      assert {:noproc, {_, _, [_, [servers: [{_, reason}]]]}} =
               catch_exit(Transport.call(client, :get, timeout: 0))

      assert reason =~ "has a supervisor started Shop.Stock?"
    end

    test "isn't restarted if it exits before it is ready", context do
      {starting, child} = start(context)
      send(child, {:started, await_launch(child), self()})
      exit_program(child, 3)
      assert Task.await(starting, :infinity) == {:error, "the Go program exited with status 3"}
      refute Process.alive?(child)
    end

    test "is restarted if it disconnects without exiting", context do
      {_starting, child} = start(context)
      {os_pid, pid} = {await_launch(child), serve(:never)}
      Enum.each([{:started, os_pid, pid}, {:ready, pid}], &send(child, &1))
      :sys.get_state(child)
      Process.exit(pid, :kill)
      assert_receive {:error, "stock: the Go program has exited or disconnected"}
      await_launch(child, os_pid)
    end

    test "is restarted at most once a second, and killed if it hangs", %{node: node} = context do
      began = System.monotonic_time(:millisecond)
      {child, os_pid} = run(context)
      send(child, {:nodedown, node, nodedown_reason: :connection_closed})
      send(child, {:nodedown, :other@localhost, nodedown_reason: :net_tick_timeout})
      exit_program(child, 3)
      assert_receive {:error, message}
      assert message =~ "status 3"

      connect(child, os_pid)
      assert System.monotonic_time(:millisecond) - began >= 1000
      send(child, {:nodedown, node, nodedown_reason: :net_tick_timeout})
      assert_receive {:error, "stock: the Go program exited with status 137"}
    end

    test "is asked to stop, and only a failure to do so is an error", context do
      for status <- [0, 1] do
        {child, _os_pid} = run(context)
        %{port: port} = :sys.get_state(child)
        stopping = Task.async(GenServer, :stop, [child])
        assert_receive :stop
        Port.command(port, "#{status}\n")
        Task.await(stopping, :infinity)
      end

      assert_received {:error, message}
      assert message == "stock: the Go program exited with status 1"
    end

    test "is replaced if its executable has changed", %{client: client} = context do
      {child, os_pid} = run(context)
      refute Child.refresh(client)
      write_program(context.path, "the next build")
      describing = :gen_server.send_request(child, :await_program)
      refreshing = Task.async(Child, :refresh, [client])
      assert_receive :stop
      refute Child.refresh(client)
      exit_program(child, 0)
      assert Task.await(refreshing, :infinity)
      assert :gen_server.wait_response(describing, 0) == :timeout

      connect(child, os_pid)
      assert :gen_server.wait_response(describing, :infinity) == {:reply, self()}
      refute Child.refresh(client)
      refute_received {:error, _}
    end

    test "waits until its predecessor has disconnected", %{node: node} = context do
      start_peer(hd(:string.split(to_charlist(node), ~c"@")))
      assert Node.connect(node)
      {_starting, child} = start(context)
      eventually(fn -> match?({:starting, _}, :sys.get_state(child).phase) end)
      assert :sys.get_state(child).port == nil
      Node.disconnect(node)
      await_launch(child)
    end
  end

  # An executable can't start while it is open for writing.
  defp write_program(path, build) do
    File.write!(path <> ".new", "#!/bin/sh\nread status; exit $status # #{build}\n")
    File.chmod!(path <> ".new", 0o700)
    File.rename!(path <> ".new", path)
  end

  defp forward_log(%{meta: %{program: _}, level: level, msg: {:string, text}}, test) do
    send(test, {level, text})
    :stop
  end

  defp forward_log(_event, _test), do: :ignore

  # Returns a task with the result of start_link/2, and the process that it starts.
  defp start(%{client: client, path: path}) do
    task =
      Task.async(fn ->
        result = Child.start_link(client, path: path)
        with {:ok, child} <- result, do: Process.unlink(child)
        result
      end)

    child = eventually(fn -> Process.whereis(Shop.Stock.GoChild) end)
    on_exit(fn -> Process.exit(child, :kill) && await_exit(child) end)
    {task, child}
  end

  defp run(context) do
    {starting, child} = start(context)
    os_pid = connect(child, nil)
    Task.await(starting, :infinity)
    {child, os_pid}
  end

  # Returns the OS process ID of the program that follows `old`.
  defp await_launch(child, old \\ nil) do
    eventually(fn -> with ^old <- :sys.get_state(child).os_pid, do: nil end)
  end

  defp connect(child, old) do
    os_pid = await_launch(child, old)
    Enum.each([{:started, os_pid, self()}, {:ready, self()}], &send(child, &1))
    os_pid
  end

  defp exit_program(child, status), do: Port.command(:sys.get_state(child).port, "#{status}\n")
end
