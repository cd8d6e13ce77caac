defmodule Gonode.OutputTest do
  use ExUnit.Case

  alias Gonode.Output

  setup do
    forward = fn
      %{level: level, msg: {:string, text}}, test ->
        send(test, {level, text})
        :stop

      _progress_report, _test ->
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

  # Adds a handler, and replaces its process with one that has a changed state.
  defp fake_handler(change) do
    :ok = :logger.add_handler(:fake, :logger_std_h, %{level: :none})
    on_exit(fn -> :logger.remove_handler(:fake) end)
    real = Process.whereis(:logger_std_h_fake)
    state = change.(:sys.get_state(real))
    Process.unregister(:logger_std_h_fake)
    {:ok, fake} = Agent.start(fn -> state end, name: :logger_std_h_fake)

    on_exit(fn ->
      Agent.stop(fake)
      Process.register(real, :logger_std_h_fake)
    end)
  end

  # Reports a failure, and returns for how many milliseconds the report has paused.
  defp pause_of_report(output) do
    tracer = self()
    :erlang.trace_pattern({Output, :pause, 0}, [{:_, [], [{:return_trace}]}], [:local])

    spawn_link(fn ->
      :erlang.trace(self(), true, [:call, :set_on_spawn, tracer: tracer])
      output |> Output.finish(["panic"]) |> Output.flush(false)
    end)

    assert_receive {:trace, _, :return_from, {Output, :pause, 0}, pause}
    assert_receive {:error, "go: panic"}
    pause
  end

  # A window that lasts an hour is still open, however slowly the test runs.
  defp after_events(state, count) do
    %{state | burst_msg_count: count, burst_limit_window_time: 3_600_000}
  end

  test "a failure is reported at once if there was no burst", %{output: output} do
    fake_handler(&after_events(&1, 449))
    assert pause_of_report(output) == 0
  end

  test "a failure is reported at once if the burst is over", %{output: output} do
    fake_handler(&%{&1 | burst_msg_count: 500, burst_win_ts: &1.burst_win_ts - 2_000_000})
    assert pause_of_report(output) == 0
  end

  test "a failure is reported at once if bursts are not limited", %{output: output} do
    fake_handler(&%{after_events(&1, 500) | burst_limit_enable: false})
    assert pause_of_report(output) == 0
  end

  defp assert_report_waits(output) do
    start = System.monotonic_time(:millisecond)
    output |> Output.finish(["panic"]) |> Output.flush(false)
    assert_receive {:error, "go: panic"}
    assert System.monotonic_time(:millisecond) - start >= 1000
  end

  test "the report of a failure waits after a burst of other processes", %{output: output} do
    fake_handler(&after_events(&1, 450))
    assert_report_waits(output)
  end

  test "the report of a failure waits for a handler in drop mode", %{output: output} do
    fake_handler(&%{&1 | mode: :drop})
    assert_report_waits(output)
  end

  test "the report of a failure waits for a handler with an unknown state", %{output: output} do
    fake_handler(fn _state -> :unknown end)
    assert_report_waits(output)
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
