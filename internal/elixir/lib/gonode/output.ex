defmodule Gonode.Output do
  @moduledoc """
  Buffers the output of a Go program, and passes it to Logger.

  A log record is a line that begins with the byte 1E and a letter for its level, and has the byte
  1F for each newline. Plain output has no level. It waits for a moment, because it is an error if
  the program exits next.

  Another process calls Logger, so that a slow Logger can't fill the mailbox of the buffer's owner.
  If Logger falls behind, the oldest output is dropped. The owner must call `flush/2` when it
  receives `:flush`, or a `:DOWN` message for a local process, and `logged/2` when it receives
  `{:logged, times}`.

  After a burst, Logger drops all events for up to a second. The report of a failure then waits
  until that second is over. In the buffer, a record with the letter P marks that pause.
  """

  @opaque t :: %{
            name: String.t(),
            data: binary(),
            dropped: non_neg_integer(),
            due: integer(),
            flushing: boolean(),
            logged_at: [integer()]
          }

  # How long plain output waits, in milliseconds.
  @plain_delay 500

  # By default, Logger drops events after 500 in 1000 ms. This leaves room for other processes.
  @burst_events 400
  @burst_time 1100

  @max_size 1_048_576
  @levels %{"D" => :debug, "I" => :info, "W" => :warning, "E" => :error}

  @doc "Returns an empty buffer for the program called `name`."
  @spec new(String.t()) :: t()
  def new(name) do
    %{name: name, data: "", dropped: 0, due: now(), flushing: false, logged_at: []}
  end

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
      # After a hot upgrade, the buffer may be from a version without this key.
      times = Map.get(output, :logged_at, [])
      owner = self()
      spawn_monitor(fn -> send(owner, {:logged, log_all(name, batch, dropped, times)}) end)
      hold(%{output | data: drop(data, size), dropped: 0}, 0)
    end
  end

  @doc "Stores the times at which the latest events were logged, newest first."
  @spec logged(t(), [integer()]) :: t()
  def logged(output, times), do: Map.put(output, :logged_at, times)

  @doc "Logs a message about the program called `name`."
  @spec log(String.t(), :logger.level(), binary()) :: :ok
  def log(name, level, text) do
    text = if String.valid?(text), do: text, else: inspect(text, binaries: :as_strings)
    :logger.log(level, "#{name}: #{text}", %{domain: [:elixir], program: name})
  end

  defp log_all(name, data, dropped, times) do
    if dropped > 0, do: log(name, :warning, "dropped #{dropped} bytes of output")

    ~r/\x1E([DIWEP])([^\n]*)|(?:[^\x1E\n]+\n?){1,50}/
    |> Regex.scan(data)
    |> Enum.reduce(times, fn
      [_, "P", _], times -> await_logger(times)
      [_, level, text], times -> emit(name, @levels[level], restore_newlines(text), times)
      [lines], times -> emit(name, :info, String.trim_trailing(lines, "\n"), times)
    end)
    |> Enum.take(@burst_events)
  end

  # Logs an event, and adds its time to `times` unless Logger ignores its level.
  defp emit(name, level, text, times) do
    log(name, level, text)
    if :logger.allow(level, __MODULE__), do: [now() | times], else: times
  end

  defp await_logger(times) do
    if start = Enum.at(times, @burst_events - 1) do
      Process.sleep(max(start + @burst_time - now(), 0))
    end

    times
  end

  defp restore_newlines(text), do: String.replace(text, "\x1F", "\n")

  defp drop(binary, size), do: binary_part(binary, size, byte_size(binary) - size)

  defp match_size(regex, data) do
    with [{0, size}] <- Regex.run(regex, data, return: :index), do: size
  end

  defp now, do: System.monotonic_time(:millisecond)
end
