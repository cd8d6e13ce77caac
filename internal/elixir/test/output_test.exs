defmodule Gonode.OutputTest do
  use ExUnit.Case

  alias Gonode.Output

  setup do
    forward = fn %{level: level, msg: {:string, text}}, test ->
      send(test, {level, text})
      :stop
    end

    :ok = :logger.add_primary_filter(:output_test, {forward, self()})
    on_exit(fn -> :logger.remove_primary_filter(:output_test) end)
    %{output: Output.new("go")}
  end

  test "records keep their levels and their newlines", %{output: output} do
    output |> Output.append("\x1EWtwo\x1Flines\n\x1EEfai") |> Output.flush(true)
    assert_receive {:warning, "go: two\nlines"}
    assert_receive {:DOWN, _, _, _, :normal}
    refute_received {:error, _}
  end

  test "plain output waits while the program runs", %{output: output} do
    output = output |> Output.append("hello\n") |> Output.hold(600_000) |> Output.flush(true)
    assert Output.plain_lines(output) == ["hello"]
    Output.flush(output, false)
    assert_receive {:info, "go: hello"}
  end

  test "errors replace plain output, but not records", %{output: output} do
    output
    |> Output.append("panic\n\x1EIstarted\n")
    |> Output.finish(["exited", "panic"])
    |> Output.flush(false)

    assert_receive {:error, "go: exited\npanic"}
    assert_received {:info, "go: started"}
    refute_received {:info, _}
  end

  # Times that lie far ahead make a pause last longer than the test.
  defp fail_after_events(output, count) do
    times = List.duplicate(System.monotonic_time(:millisecond) + 3_600_000, count)
    output |> Output.logged(times) |> Output.finish(["panic"]) |> Output.flush(false)
  end

  test "a failure is reported at once if there was no burst", %{output: output} do
    fail_after_events(output, 399)
    assert_receive {:error, "go: panic"}
  end

  test "the report of a failure waits after a burst", %{output: output} do
    start = System.monotonic_time(:millisecond)
    output = output |> Output.append(String.duplicate("\x1EWlow\n", 500)) |> Output.flush(true)
    assert_receive {:logged, times}
    output |> Output.logged(times) |> Output.finish(["panic"]) |> Output.flush(false)
    assert_receive {:error, "go: panic"}
    assert System.monotonic_time(:millisecond) - start >= 1000
  end

  test "events that Logger ignores are no burst", %{output: output} do
    :ok = :logger.set_module_level(Output, :warning)
    on_exit(fn -> :logger.unset_module_level(Output) end)
    output |> Output.append("\x1EIloaded\n\x1EWlow\n") |> Output.flush(true)
    assert_receive {:logged, [_warning]}
  end

  test "the oldest output is dropped when too much is waiting", %{output: output} do
    line = String.duplicate("x", 1023) <> "\n"
    output = Enum.reduce(1..10_000, output, fn _, output -> Output.append(output, line) end)
    assert length(Output.plain_lines(output)) <= 1025
    Output.flush(output, false)
    assert_receive {:warning, "go: dropped " <> _}
    assert_receive {:DOWN, _, _, _, :normal}
  end
end
