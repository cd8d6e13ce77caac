defmodule Shop.Singleton do
  @moduledoc """
  Runs a GenServer under the name `{:global, module}`, or waits to take over from the node that does.

  Each side of a netsplit runs its own. When the sides reconnect, `:global` kills one of the two.
  """
  use Task, restart: :permanent

  @spec start_link(module()) :: {:ok, pid()}
  def start_link(module), do: Task.start_link(__MODULE__, :run, [module])

  @doc false
  @spec run(module()) :: no_return()
  def run(module) do
    monitor =
      case GenServer.start_link(module, [], name: {:global, module}) do
        {:ok, pid} -> Process.monitor(pid)
        {:error, {:already_started, pid}} -> Process.monitor(pid)
      end

    receive do
      {:DOWN, ^monitor, :process, _pid, _reason} -> run(module)
    end
  end
end
