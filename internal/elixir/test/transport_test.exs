defmodule Gonode.TransportTest do
  # Settings and deadlines, with servers on this node.
  use ExUnit.Case
  import Gonode.TestHelpers

  alias Gonode.Transport

  @client %{module: Stock, app: :shop, service: :stock, node: :go@host}

  defp call(options \\ []), do: Transport.call(@client, :get, options)
  defp with_timeout(timeout, fun), do: Transport.with_timeout(@client, timeout, fun)

  # Returns the timeout that was left for the server.
  defp limit(options \\ []) do
    assert {:timeout, {GenServer, :call, [_, :get, limit]}} = catch_exit(call(options))
    limit
  end

  # Returns a function that returns `servers`, and tells the test.
  defp announce(servers) do
    test = self()
    fn -> tap(servers, fn _ -> send(test, :looking) end) end
  end

  test "servers take every form that GenServer.call takes" do
    start_supervised!({Registry, keys: :unique, name: Names})

    for name <- [:local, {:global, {:stock, 1}}, {:via, Registry, {Names, :stock}}] do
      pid = serve(name, name: name)

      for servers <- [
            name,
            pid,
            [:missing, {:global, :missing}, name],
            fn -> name end,
            fn -> MapSet.new([name]) end,
            {List, :wrap, [name]}
          ] do
        configure(Stock, servers: servers, timeout: :infinity, key_of_the_application: true)
        assert call() == name
      end
    end
  end

  test "the caller's timeout overrides the function's, which overrides the setting" do
    server = serve(:never)
    configure(Stock, servers: server, timeout: 20)
    assert limit() <= 20
    configure(Stock, servers: server, timeout: :infinity)
    assert limit(timeout: 30) <= 30

    with_timeout(10, fn ->
      assert with_timeout(0, &limit/0) == 0
      assert limit(timeout: :infinity) <= 10
    end)

    assert Transport.put_timeout(@client, timeout: 30) == [timeout: 30]
    assert_raise ArgumentError, fn -> with_timeout("1", &call/0) end
  end

  test "the time to find a server counts toward the timeout" do
    server = serve(:never)
    configure(Stock, servers: fn -> Process.sleep(20) && server end, timeout: 20)
    assert limit() == 0
  end

  test "a call doesn't wait for a server for as long as its function may run" do
    for settings <- [[timeout: 10], [timeout: :infinity, connect_timeout: 0]] do
      configure(Stock, [servers: :missing] ++ settings)
      assert {:noproc, {Stock, :call_service, [:get, _]}} = catch_exit(call(timeout: :infinity))
    end
  end

  test "a call makes no attempt that has too little time to finish" do
    Gonode.Parent.start_node()
    configure(Stock, servers: announce([]), timeout: 200)
    assert {:noproc, "there are no servers: " <> _} = catch_exit(call())
    assert leftovers() == [:looking]
  end

  test "a call waits for a server to start" do
    configure(Stock, servers: announce(:late), timeout: :infinity, connect_timeout: :infinity)
    task = Task.async(&call/0)
    for _ <- 1..2, do: assert_receive(:looking)
    serve(:started, name: :late)
    assert Task.await(task, :infinity) == :started
  end

  @tag :capture_log
  test "a repeatable call may wait for a server again after a lost connection" do
    # A busy machine may use up the second wait, too.
    eventually(fn ->
      {losing, next} = {serve({:exit, {:nodedown, :go@host}}), serve(:next)}
      servers = fn -> if Process.alive?(losing), do: Process.sleep(50) && losing, else: next end
      configure(Stock, servers: servers, timeout: :infinity, connect_timeout: 50)
      catch_exit(exit(call(repeat: true))) == :next
    end)
  end

  @tag :capture_log
  test "a call that crashes its server isn't repeated" do
    configure(Stock, servers: [serve({:exit, :crash}), serve(:second)], timeout: :infinity)
    assert {:crash, _} = catch_exit(call(repeat: true))
  end

  test "a node without a name doesn't wait for other nodes" do
    Node.stop()
    configure(Stock, timeout: :infinity, connect_timeout: :infinity)
    assert {:noproc, "this node has no name" <> _} = catch_exit(call())
  end
end
