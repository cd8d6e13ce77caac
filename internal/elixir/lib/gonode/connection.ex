defmodule Gonode.Connection do
  @moduledoc """
  What the callers of a module share about its connection to a node.

  Every call needs this, so it is a persistent term, which takes no lock to read. The term never
  changes, and stays for as long as the atoms in it. What does change is kept in atomics.
  """

  alias Gonode.Deadline

  @typedoc """
  The names of the node's watcher and ping (see `Gonode.Servers`), and the atomics.

  Until the node has had a watcher, `:state` is `nil`, and nothing is remembered.
  """
  @type t :: %{watcher: atom(), ping: atom(), state: :atomics.atomics_ref() | nil}

  # The indexes in the state. The first holds 0 or 1, and the others the deadline of their fact.
  @refuses 1
  @responsive 2
  @has_room 3

  @doc "Returns the connection of a module to a node."
  @spec get(module(), node()) :: t()
  def get(module, node) do
    with nil <- :persistent_term.get({__MODULE__, module, node}, nil) do
      ping = Module.concat([module, "Ping", node])
      %{watcher: Module.concat(module, node), ping: ping, state: nil}
    end
  end

  @doc "Forgets what is known about an earlier connection. Only a new watcher may call this."
  @spec reset(module(), node()) :: :ok
  def reset(module, node) do
    connection = get(module, node)
    state = connection.state || :atomics.new(3, [])
    :atomics.put(state, @refuses, 0)
    :atomics.put(state, @responsive, Deadline.new(0))
    :atomics.put(state, @has_room, Deadline.new(0))

    # Storing an equal term has no effect.
    :persistent_term.put({__MODULE__, module, node}, %{connection | state: state})
  end

  @doc "Records that the node has refused the signal of `Gonode.Call`."
  @spec mark_refusal(t()) :: :ok
  def mark_refusal(connection), do: put(connection, @refuses, 1)

  @doc "Returns whether the node has refused the signal of `Gonode.Call`."
  @spec refuses?(t()) :: boolean()
  def refuses?(%{state: nil}), do: false
  def refuses?(%{state: state}), do: :atomics.get(state, @refuses) == 1

  @doc "Records that the node has just replied to a call."
  @spec mark_reply(t()) :: :ok
  def mark_reply(connection), do: put(connection, @responsive, Deadline.new(2))

  @doc "Returns whether the node has replied within the last two milliseconds."
  @spec responsive?(t()) :: boolean()
  def responsive?(connection), do: holds?(connection, @responsive)

  @doc "Records that a probe has just found room on the connection."
  @spec mark_room(t()) :: :ok
  def mark_room(connection), do: put(connection, @has_room, Deadline.new(1))

  @doc "Returns whether a probe has found room within the last millisecond."
  @spec has_room?(t()) :: boolean()
  def has_room?(connection), do: holds?(connection, @has_room)

  defp holds?(%{state: nil}, _index), do: false
  defp holds?(%{state: state}, index), do: Deadline.remaining(:atomics.get(state, index)) > 0

  defp put(%{state: nil}, _index, _value), do: :ok
  defp put(%{state: state}, index, value), do: :atomics.put(state, index, value)
end
