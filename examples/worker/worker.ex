# iex --name shop@127.0.0.1 examples/worker/worker.ex
# iex> Supervisor.start_link([{Worker, [:"worker@127.0.0.1", self(), 5]}], strategy: :one_for_one)
#
# While the Go node is down, each restart fails immediately. Give the worker its own supervisor, and choose max_restarts
# and max_seconds so that your Go program has time to restart.
defmodule Worker do
  def child_spec(args), do: %{id: __MODULE__, start: {__MODULE__, :start_link, args}}

  # A local task acts as the supervisor's child on behalf of the Go function. They are linked, so they exit together.
  def start_link(node, report, rounds) do
    Task.start_link(fn ->
      Process.flag(:trap_exit, true)
      Node.spawn_link(node, :worker, :run, [report, rounds])
      receive do: ({:EXIT, _, reason} -> exit(reason))
    end)
  end
end
