# iex --name shop@127.0.0.1 examples/thumbnails/thumbnails.ex
# iex> Thumbnails.shrink(File.read!("photo.png"), 200)
defmodule Thumbnails do
  @doc "Resizes a PNG. Tries the nodes in order, skipping those that are down or shutting down."
  def shrink(png, width, nodes \\ [:"thumbnails@127.0.0.1"])

  def shrink(png, width, [node | others]) do
    GenServer.call({:thumbnails, node}, %{image: png, width: width})
  catch
    :exit, {:noproc, _} when others != [] -> shrink(png, width, others)
    :exit, {{:nodedown, _}, _} when others != [] -> shrink(png, width, others)
  end
end
