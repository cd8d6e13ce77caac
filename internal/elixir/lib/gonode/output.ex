defmodule Gonode.Output do
  @moduledoc """
  Buffers the output of a Go program, and passes it to Logger.

  A log record is a line that begins with the byte 1E and a letter for its level, and has the byte
  1F for each newline. Plain output has no level. It waits for a moment, because it is an error if
  the program exits next.

  Another process calls Logger, so that a slow Logger can't fill the mailbox of the buffer's owner.
  If Logger falls behind, the oldest output is dropped. The owner must call `flush/2` when it
  receives `:flush`, or a `:DOWN` message for a local process.

  After a burst from any process, a log handler drops all events for up to a second. The report of
  a failure then waits until that second is over. In the buffer, a record with the letter P marks
  that pause.
  """

  @opaque t :: %{
            name: String.t(),
            data: binary(),
            dropped: non_neg_integer(),
            due: integer(),
            flushing: boolean()
          }

  # How long plain output waits, in milliseconds.
  @plain_delay 500

  # The longest pause before the report of a failure, in milliseconds.
  @max_pause 1100

  # A log handler that has used this share of its burst limit may reach the limit at any moment.
  @near_limit 0.9

  @max_size 1_048_576
  @levels %{"D" => :debug, "I" => :info, "W" => :warning, "E" => :error}

  @doc "Returns an empty buffer for the program called `name`."
  @spec new(String.t()) :: t()
  def new(name), do: %{name: name, data: "", dropped: 0, due: now(), flushing: false}

  @doc "Returns whether some output has not been logged yet."
  @spec pending?(t()) :: boolean()
  def pending?(output), do: output.flushing

  @doc "Adds output."
  @spec append(t(), binary()) :: t()
  def append(%{flushing: false} = output, data) do
    Process.send_after(self(), :flush, 20)
    append(%{output | flushing: true}, data)
  end

  def append(%{data: ""} = output, data), do: hold(%{output | data: data}, 0)

  def append(%{data: old} = output, data) when byte_size(old) + byte_size(data) <= @max_size do
    %{output | data: old <> data}
  end

  def append(output, data) do
    data = output.data <> data
    excess = div(byte_size(data), 2)
    %{output | data: drop(data, excess), dropped: output.dropped + excess}
  end

  @doc "Makes plain output wait `time` milliseconds longer than usual."
  @spec hold(t(), non_neg_integer()) :: t()
  def hold(output, time), do: %{output | due: max(output.due, now() + time + @plain_delay)}

  @doc "Returns the waiting lines that are not log records, such as the stack trace of a panic."
  @spec plain_lines(t()) :: [binary()]
  def plain_lines(output), do: String.split(output.data, ~r/\x1E[^\n]*|\n/, trim: true)

  @doc "Records that the program has exited. If there are `errors`, they replace the plain lines."
  @spec finish(t(), [binary()]) :: t()
  def finish(output, []), do: %{output | due: now()}

  def finish(output, errors) do
    records = for [record] <- Regex.scan(~r/\x1E[^\n]*/, output.data), do: record <> "\n"
    errors = for chunk <- Enum.chunk_every(errors, 50), do: "\x1EE#{Enum.join(chunk, "\x1F")}\n"
    append(%{output | data: ""}, Enum.join(records ++ ["\x1EP\n" | errors]))
  end

  @doc "Logs the output that is due, or all of it if the program is not running."
  @spec flush(t(), boolean()) :: t()
  def flush(%{data: ""} = output, _running?), do: %{output | flushing: false}

  def flush(%{name: name, data: data, dropped: dropped} = output, running?) do
    size =
      cond do
        not running? -> byte_size(data)
        records = match_size(~r/\A(?:\x1E[^\n]*\n)++/, data) -> records
        now() >= output.due -> match_size(~r/\A.*\n/s, data) || byte_size(data)
        true -> 0
      end

    if size == 0 do
      Process.send_after(self(), :flush, 50)
      output
    else
      batch = binary_part(data, 0, size)
      spawn_monitor(fn -> log_all(name, batch, dropped) end)
      hold(%{output | data: drop(data, size), dropped: 0}, 0)
    end
  end

  @doc "Logs a message about the program called `name`."
  @spec log(String.t(), :logger.level(), binary()) :: :ok
  def log(name, level, text) do
    text = if String.valid?(text), do: text, else: inspect(text, binaries: :as_strings)
    :logger.log(level, "#{name}: #{text}", %{domain: [:elixir], program: name})
  end

  defp log_all(name, data, dropped) do
    if dropped > 0, do: log(name, :warning, "dropped #{dropped} bytes of output")

    Enum.each(Regex.scan(~r/\x1E([DIWEP])([^\n]*)|(?:[^\x1E\n]+\n?){1,50}/, data), fn
      [_, "P", _] -> Process.sleep(pause())
      [_, level, text] -> log(name, @levels[level], String.replace(text, "\x1F", "\n"))
      [lines] -> log(name, :info, String.trim_trailing(lines, "\n"))
    end)
  end

  # Returns how long it will take until all of OTP's log handlers accept events.
  defp pause do
    deadline = now() + @max_pause

    times =
      for %{module: module, id: id} <- :logger.get_handler_config(),
          module in [:logger_std_h, :logger_disk_log_h],
          do: accepts_at(:"#{module}_#{id}", deadline)

    [now() | times] |> Enum.max() |> min(deadline) |> time_until()
  end

  # A handler responds when it has processed the events in its queue. Its state is undocumented.
  defp accepts_at(handler, deadline) do
    case :sys.get_state(handler, time_until(deadline)) do
      %{mode: :drop} -> deadline
      %{burst_limit_enable: false} -> now()
      %{burst_msg_count: n, burst_limit_max_count: max} when n < max * @near_limit -> now()
      %{burst_win_ts: micros, burst_limit_window_time: window} -> div(micros, 1000) + window + 1
      _unknown -> deadline
    end
  catch
    :exit, _no_response -> deadline
  end

  defp time_until(time), do: max(time - now(), 0)

  defp drop(binary, size), do: binary_part(binary, size, byte_size(binary) - size)

  defp match_size(regex, data) do
    with [{0, size}] <- Regex.run(regex, data, return: :index), do: size
  end

  defp now, do: System.monotonic_time(:millisecond)
end
