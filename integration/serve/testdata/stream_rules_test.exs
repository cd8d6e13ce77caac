# stream_rules_test.go runs this file, with the service log on log@127.0.0.1 and its module. The
# node allows only one open stream, so the tests run in order.
ExUnit.start(timeout: :infinity, seed: 0)

defmodule StreamRulesTest do
  use ExUnit.Case

  @server {:log, :"log@127.0.0.1"}

  setup do: Application.put_env(:log, Log, timeout: 60_000)

  test "a stream whose context expires raises the cause" do
    assert failure(Log.limited()) == "context deadline exceeded"
    assert_no_messages()
  end

  test "a stream whose service stops raises the cause" do
    stream = Stream.each(Log.follow(), fn _ -> GenServer.stop(@server) end)
    assert "the service log has stopped: " <> _ = failure(stream)
    assert_no_messages()
  end

  test "the slot is free after a panic" do
    for _ <- 1..3, do: assert({{{:panic, _}, _}, _} = catch_exit(Enum.to_list(Log.page(7))))
    assert_no_messages()
  end

  test "the slot is free as soon as a stream has finished or was halted" do
    for _ <- 1..30, do: assert(Enum.to_list(Log.page(0)) == [1, 2, 3])
    for _ <- 1..30, do: assert(Enum.take(Log.tokens(), 1) == [0])
    assert_no_messages()
  end

  test "open_stream reports whether a stream opens, before it is read" do
    assert Log.open_stream(&Log.forbidden/0) == {:error, "not yours"}
    assert {:ok, opened} = Log.open_stream(fn -> Stream.map(Log.page(0), &(&1 * 2)) end)
    assert Log.open_stream(&Log.follow/0) == {:error, :overloaded}
    assert Enum.to_list(opened) == [2, 4, 6]
    assert Log.open_stream(fn -> [:mocked] end) == {:ok, [:mocked]}
    assert_no_messages()
  end

  test "a reader can ask for one item at a time" do
    assert {:ok, stream} = GenServer.call(@server, :tokens, 60_000)
    for i <- 0..9, do: assert(GenServer.call(stream, {:next, 1}, 60_000) == {:ok, [i]})
    assert_no_messages()
  end

  defp failure(stream) do
    Enum.to_list(stream)
  rescue
    error -> Exception.message(error)
  end

  defp assert_no_messages, do: assert(Process.info(self(), :messages) == {:messages, []})
end
