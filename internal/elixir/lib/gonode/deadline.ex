defmodule Gonode.Deadline do
  @moduledoc """
  The time at which a timeout expires.

  Deadlines can be compared, because `:infinity` is greater than any number.
  """

  @type t :: integer() | :infinity

  @doc "Returns the deadline of a timeout that begins now."
  @spec new(timeout()) :: t()
  def new(:infinity), do: :infinity
  def new(timeout), do: :erlang.monotonic_time(:millisecond) + timeout

  @doc "Returns the milliseconds until a deadline, or 0 if it has passed."
  @spec remaining(t()) :: timeout()
  def remaining(:infinity), do: :infinity
  def remaining(deadline), do: max(deadline - :erlang.monotonic_time(:millisecond), 0)
end
