defmodule TrapsTest do
  use ExUnit.Case
  alias Traps.{Jobs, Other}
  alias Traps.Jobs.GoChild

  @restarts String.to_integer(System.get_env("RESTARTS", "4"))

  # The module whose compilation builds the program, in a self-contained file or with the package.
  @builder if Code.ensure_loaded?(Jobs.GoBuild), do: Jobs.GoBuild, else: Jobs

  setup_all do
    unless Node.alive?() do
      assert catch_exit(Jobs.pid()) ==
               {:noproc, "the Go program is not running: has a supervisor started Traps.Jobs?"}
    end

    Application.put_env(:traps, Jobs, timeout: 60_000)
    Application.put_env(:traps, Other, timeout: 60_000)
  end

  # The test receives the program's log. A filter runs in the process that logs, so it can also
  # simulate a Logger that is stuck.
  setup do
    :ok = :logger.add_primary_filter(:traps, {&forward/2, self()})
    on_exit(fn -> :logger.remove_primary_filter(:traps) end)
    file = Path.expand("file#{System.unique_integer([:positive])}")
    {:ok, path: file}
  end

  defp forward(
         %{meta: %{program: "traps"}, level: level, msg: {:string, "traps: " <> text}},
         test
       ) do
    unless text =~ ~r/a record|plain output/, do: send(test, {level, text})
    if gate = Process.whereis(:stuck_logger), do: await_exit(gate)
    :stop
  end

  defp forward(_event, _test), do: :ignore

  defp await_exit(pid) do
    ref = Process.monitor(pid)
    receive do: ({:DOWN, ^ref, _, _, _} -> :ok)
  end

  # Starts children under a supervisor with the default restart limit, like that of an application.
  defp supervise(children) do
    start = {Supervisor, :start_link, [children, [strategy: :one_for_one]]}
    start_supervised!(%{id: :app, start: start, type: :supervisor, restart: :temporary})
  end

  defp signal(pid, name), do: :os.cmd(~c"kill -#{name} #{pid}")

  # Returns the process ID of the program that follows `old`.
  defp successor(old) do
    case Jobs.pid() do
      {:ok, ^old} -> successor(old)
      {:ok, new} -> new
    end
  catch
    :exit, {{:nodedown, _}, _} -> successor(old)
  end

  # Waits until the supervisor's new child has been asked to start the program.
  defp await_successor(old) do
    pid = Process.whereis(GoChild)

    unless pid not in [nil, old] and match?({:starting, _}, :sys.get_state(pid).phase) do
      Process.sleep(1)
      await_successor(old)
    end
  end

  # Runs `fun` while 20 processes call the service. Returns the IDs of successful and failed calls.
  defp under_load(file, fun) do
    callers = for _ <- 1..20, do: Task.async(fn -> call_until_done(file, []) end)
    fun.()
    for task <- callers, do: send(task.pid, :done)

    {answered, failed} =
      callers |> Enum.flat_map(&Task.await(&1, :infinity)) |> Enum.split_with(&is_integer/1)

    assert answered != []
    {answered, failed}
  end

  defp call_until_done(file, results) do
    id = System.unique_integer([:positive])

    result =
      try do
        :ok = Jobs.record(file, id)
        id
      catch
        :exit, reason -> {id, reason}
      end

    receive do
      :done -> [result | results]
    after
      1 -> call_until_done(file, [result | results])
    end
  end

  defp recorded(file),
    do: file |> File.read!() |> String.split() |> Enum.map(&String.to_integer/1)

  test "the next child starts when the service is ready, and stops before it" do
    test = self()

    supervise([
      Jobs,
      %{
        id: :next,
        start:
          {Agent, :start_link,
           [
             fn ->
               send(test, GenServer.call({:jobs, :sys.get_state(GoChild).node}, :greeting))
             end
           ]}
      }
    ])

    assert_received {:ok, "HELLO"}
    assert Node.list() == []
    stop_supervised(:app)
    assert_received {:info, "closing the database"}
    refute_received {:error, _}
  end

  test "clean restarts fail no call", %{path: file} do
    app = supervise([Jobs])

    {answered, failed} =
      under_load(file, fn ->
        for _ <- 1..@restarts do
          for id <- 1..20, do: :ok = Jobs.record(file <> ".pace", id)
          :ok = Supervisor.terminate_child(app, Jobs)
          {:ok, _} = Supervisor.restart_child(app, Jobs)
        end
      end)

    assert failed == []
    assert Enum.sort(answered) == Enum.sort(recorded(file))
  end

  test "kills run no call twice, never stop the application, and restart once a second", %{
    path: file
  } do
    begin = System.monotonic_time(:millisecond)
    app = supervise([Jobs])

    {answered, failed} =
      under_load(file, fn ->
        Enum.reduce(1..@restarts, successor(nil), fn _, pid ->
          for id <- 1..20, do: :ok = Jobs.record(file <> ".pace", id)
          signal(pid, "KILL")
          successor(pid)
        end)
      end)

    assert Process.alive?(app)
    assert System.monotonic_time(:millisecond) - begin >= @restarts * 1000
    ran = recorded(file)
    assert ran == Enum.uniq(ran)
    assert answered -- ran == []
    for failure <- failed, do: assert({_id, {{:nodedown, _}, _}} = failure)
  end

  test "a new program waits for its predecessor", %{path: file} do
    app = supervise([Jobs])
    {:ok, old} = Jobs.pid()
    call = Task.async(fn -> Jobs.wait_for(file) end)
    assert_receive {:info, "waiting for the file"}
    owner = Process.whereis(GoChild)
    Process.exit(owner, :kill)
    await_successor(owner)
    assert :sys.get_state(GoChild).port == nil
    File.touch!(file)
    assert Task.await(call, :infinity) == :ok
    assert successor(old) != old
    assert Process.alive?(app)
  end

  test "the exit status is kept if the program dies just as it is stopped" do
    supervise([Jobs])
    {:ok, pid} = Jobs.pid()
    %{port: port} = :sys.get_state(GoChild)
    ref = Port.monitor(port)
    :sys.suspend(GoChild)
    signal(pid, "KILL")
    assert_receive {:DOWN, ^ref, :port, _, :normal}
    stop_supervised(:app)
    assert_received {:error, "the Go program exited with status 137"}
  end

  test "the program restarts although a subprocess keeps its output open" do
    supervise([Jobs])
    {:ok, old} = Jobs.pid()
    {:ok, subprocess} = Jobs.share_output()
    on_exit(fn -> signal(subprocess, "KILL") end)
    assert {{:nodedown, _}, _} = catch_exit(Jobs.crash())
    assert successor(old) != old
    assert_receive {:error, "the Go program " <> text}
    assert text =~ "panic: out of tea"
  end

  test "signals for the whole service, and the parent's environment, don't affect the program" do
    inherited = %{
      "NOTIFY_SOCKET" => "/missing",
      "LIBCLUSTER_STRATEGY" => "wrong",
      "GONODE_NAME" => "a@b"
    }

    System.put_env(inherited)
    on_exit(fn -> for {name, _} <- inherited, do: System.delete_env(name) end)
    supervise([{Jobs, env: [{"COLOR", "green"}], args: ["--log-level", "debug"]}])
    {:ok, pid} = Jobs.pid()
    for name <- ~w(TERM INT TERM HUP), do: signal(pid, name)
    assert Jobs.getenv("COLOR") == {:ok, "green"}
    assert Jobs.getenv("NOTIFY_SOCKET") == {:ok, ""}
    assert Jobs.getenv("LIBCLUSTER_STRATEGY") == {:ok, ""}
    assert Jobs.getenv("GONODE_PARENT_PROCESS") == {:ok, ""}
    assert Jobs.memory_limit() == {:ok, 0x7FFF_FFFF_FFFF_FFFF}
    assert Jobs.pid() == {:ok, pid}
    stop_supervised(:app)
    assert_received {:info, "shutting down reason=\"the parent has requested it\"" <> _}
    refute_received {:warning, _}
    refute_received {:info, "traps: warning" <> _}
  end

  test "a flood of output neither delays replies nor piles up while Logger is stuck" do
    supervise([Jobs])
    gate = spawn_link(fn -> receive do: (:open -> :ok) end)
    Process.register(gate, :stuck_logger)
    assert Jobs.flood(200_000) == :ok
    assert byte_size(:sys.get_state(GoChild).output.data) <= 1_048_576
    send(gate, :open)
    assert_receive {:warning, "dropped " <> _}
    assert_receive {:warning, "the flood is over"}
  end

  test "levels come from records and from the exit status, not from the text" do
    supervise([Jobs])
    :ok = Jobs.log()
    assert_receive {:warning, "two\nlines sku=tea"}
    assert_receive {:error, "failed"}
    assert_receive {:info, ~S("panic: only a word \xFF")}
    catch_exit(Jobs.crash())
    assert_receive {:error, "the Go program " <> text}
    assert text =~ ~r/panic: out of tea\n.*goroutine \d+/s
  end

  test "two services of one program share it" do
    app = supervise([Jobs, Other])
    assert Other.pid() == Jobs.pid()
    assert {Other, :undefined, _, _} = List.keyfind(Supervisor.which_children(app), Other, 0)
  end

  test "a program that can't start fails its supervisor with Go's error" do
    Process.flag(:trap_exit, true)
    result = Supervisor.start_link([{Jobs, env: %{FAIL: 1}}], strategy: :one_for_one)
    assert {:error, {:shutdown, {:failed_to_start_child, Jobs, reason}}} = result
    assert reason =~ "no database"
    assert_received {:error, "the Go program " <> text}
    assert text =~ "no database"
    assert_raise ArgumentError, ~r/:arg/, fn -> Jobs.child_spec(arg: []) end
  end

  test "each module that doesn't match its service is reported" do
    supervise([Jobs, Other])
    assert_receive {:warning, "Traps.Other is out of date; " <> _}
    refute_received {:warning, "Traps.Jobs" <> _}
  end

  @tag :recompile
  test "after a recompilation, even after a failed one, the next call runs the new code" do
    supervise([{Jobs, env: [CHATTY: 1]}, Other])
    owner = Process.whereis(GoChild)
    refute @builder.__mix_recompile__?()
    assert Jobs.version() == {:ok, 1}
    file = "native/traps/main.go"
    source = File.read!(file)

    File.write!(file, String.replace(source, "version = 1", "version = two"))
    assert @builder.__mix_recompile__?()

    assert ExUnit.CaptureIO.capture_io(:stderr, fn -> IO.write(:stderr, recompile()) end) =~
             "undefined: two"

    File.write!(file, String.replace(source, "version = 1", "version = 2"))
    recompile()
    assert Jobs.version() == {:ok, 2}
    assert Process.whereis(GoChild) == owner
    refute @builder.__mix_recompile__?()
    :ok = Jobs.log()
    assert_receive {:error, "failed"}
  end

  @tag :recompile
  @tag skip: Version.match?(System.version(), "< 1.11.0") and "needs __mix_recompile__?/0"
  test "a recompilation restarts a program that another Mix command has built" do
    supervise([Jobs])
    file = "native/traps/main.go"
    source = File.read!(file)
    on_exit(fn -> File.write!(file, source) end)
    {:ok, old} = Jobs.version()
    File.write!(file, String.replace(source, ~r/version = \d+/, "version = 3"))
    assert {_, 0} = System.cmd("mix", ["compile"], env: [{"MIX_ENV", "test"}])
    assert Jobs.version() == {:ok, old}

    recompile()
    assert Jobs.version() == {:ok, 3}
    {:ok, pid} = Jobs.pid()
    recompile()
    assert Jobs.pid() == {:ok, pid}
  end

  @tag :recompile
  test "the program keeps running while Mix has removed only some modules of the library" do
    supervise([Jobs])
    owner = Process.whereis(GoChild)
    output = if @builder == Jobs, do: Gonode.Output, else: Jobs.Gonode.Output
    {^output, binary, file} = :code.get_object_code(output)

    File.rm!(file)
    :code.purge(output)
    true = :code.delete(output)
    send(owner, :flush)

    try do
      :sys.get_state(owner)
    after
      File.write!(file, binary)
    end

    :ok = Jobs.log()
    assert_receive {:error, "failed"}
    assert Process.whereis(GoChild) == owner
  end

  # Returns what the compiler prints. Depending on the version of Elixir, a failure exits.
  defp recompile do
    ExUnit.CaptureIO.capture_io(fn ->
      try do
        IEx.Helpers.recompile()
      catch
        :exit, {:shutdown, 1} -> :error
      end
    end)
  end
end
