# client_call_test.go runs this file, with the service jobs on go@127.0.0.1 and spare@127.0.0.1, and
# its module. Of every 100 calls, one times out, and one has its caller killed.
alias Shop.Jobs

servers = [{:jobs, :"go@127.0.0.1"}, {:jobs, :"spare@127.0.0.1"}]

call = fn
  n when rem(n, 100) == 0 ->
    try do
      raise inspect(Jobs.with_timeout(Enum.random(1..10), &Jobs.block/0))
    catch
      :exit, {:timeout, _} -> :ok
      # With two servers, the time can run out during the pings that follow earlier timeouts.
      :exit, {:noproc, _} -> :ok
    end

  n when rem(n, 100) == 50 ->
    task = Task.async(&Jobs.block/0)
    Process.sleep(Enum.random(0..10))
    nil = Task.shutdown(task, :brutal_kill)

  n ->
    {:ok, ^n} = Jobs.echo(n)
end

run = fn servers, calls ->
  Application.put_env(:shop, Jobs, servers: servers, timeout: 60_000)

  caller = fn ->
    Enum.each(1..div(calls, 50), call)
    [messages: [], monitors: []] = Process.info(self(), [:messages, :monitors])
  end

  Task.await_many(for(_ <- 1..50, do: Task.async(caller)), :infinity)
end

# The watchers of both nodes stay, so they must have started before the processes are counted.
Enum.each(servers, &run.([&1], 50))
before = Process.list()

for _ <- 1..5, count <- 1..2 do
  run.(Enum.take(servers, count), 100_000)
  IO.puts("100,000 calls have ended")
end

# The only monitor on a service is that of its watcher.
left_on = fn {name, node} = server ->
  pid = :erpc.call(node, :erlang, :whereis, [name])
  {:monitored_by, monitors} = :erpc.call(node, :erlang, :process_info, [pid, :monitored_by])
  load = Map.take(:sys.get_state(server, 60_000), ~w(running waiting bytes))
  (monitors -- before) ++ for({key, value} <- load, value != "0", do: {key, value})
end

left = fn -> (Process.list() -- before) ++ Enum.flat_map(servers, left_on) end
Enum.any?(1..300, fn _ -> left.() == [] or (Process.sleep(100) && false) end)
[] = left.()
IO.puts("nothing is left")
IO.gets("")
