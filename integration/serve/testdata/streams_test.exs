# availability_test.go runs this file, with the service data on go@127.0.0.1 and its module.
ExUnit.start(timeout: :infinity)

defmodule StreamsTest do
  use ExUnit.Case

  alias Shop.Data

  @server {:data, :"go@127.0.0.1"}

  setup do: Application.put_env(:shop, Data, timeout: 60_000)

  test "an io.Reader takes all iodata, as a whole and as the elements of a stream" do
    large = String.duplicate("x", 200_000)

    for data <- [[], [[] | ""], [?{, [?", "a" | "\""], ?: | "1}"], [large, [1 | large] | large]] do
      expected = {:ok, IO.iodata_to_binary(data)}
      assert Data.read(data) == expected
      assert Data.read(Stream.map([data], & &1)) == expected
      assert GenServer.call(@server, {:read, data}, 60_000) == expected
    end

    assert_raise ArgumentError, fn -> Data.read(["a" | :b]) end
  end

  test "the items of a list arrive complete and in order" do
    mixed =
      for i <- 1..300, do: String.duplicate("x", Enum.at([1, 30, 900, 40_000], rem(i * i, 7), 5))

    for items <- [mixed, Enum.to_list(1..65), List.duplicate(7, 5000), List.duplicate([], 100)] do
      assert Data.collect(items) == {:ok, items}
    end
  end

  test "an error names the position of an item in the whole list" do
    rows = List.replace_at(List.duplicate(%{id: 1}, 5000), 4321, %{id: "one"})
    assert {:error, {:badarg, "sum: rows[4321]: " <> _}} = Data.sum(rows)
  end

  test "a function may return before it has read a list" do
    assert Data.ignore(Enum.to_list(1..100_000)) == :ok
  end

  test "a suspended stream sends no message to its reader when it is closed" do
    suspend = fn item, _ -> {:suspend, item} end
    {:suspended, 1, continue} = Enumerable.reduce(Data.follow(), {:cont, nil}, suspend)
    {:monitored_by, watchers} = Process.info(self(), :monitored_by)
    [stream] = Enum.filter(watchers, &(node(&1) != node()))

    ref = Process.monitor(stream)
    Process.exit(stream, :shutdown)
    assert_receive {:DOWN, ^ref, _, _, :shutdown}, 60_000
    assert Process.info(self(), [:messages, :monitors]) == [messages: [], monitors: []]

    # The stream may have been closed before the monitor request reached it.
    try do
      continue.({:cont, nil})
      flunk("the stream has continued")
    rescue
      Data.ShutdownError -> :ok
    catch
      :exit, {:noproc, _} -> :ok
    end
  end

  test "reporting a timeout closes only the stream of the caller's latest call" do
    report = fn -> :ok = :gen.call(@server, :system, {:timed_out, self()}, 60_000) |> elem(1) end
    {:ok, kept} = GenServer.call(@server, :follow, 60_000)
    {:ok, ""} = GenServer.call(@server, {:read, ""}, 60_000)
    report.()
    {:ok, late} = GenServer.call(@server, :follow, 60_000)
    report.()

    assert {reason, _} = catch_exit(GenServer.call(late, {:next, :infinity}, 60_000))
    assert reason in [:noproc, :normal]
    assert GenServer.call(kept, {:next, :infinity}, 60_000) == {:ok, [1]}
  end
end
