defmodule Shop.Volume do
  @moduledoc "Manages the files of Mnesia on this node, while Mnesia is not running."

  @doc "Returns whether this node has a copy of the database, and has finished receiving it."
  @spec has_data?() :: boolean()
  def has_data?, do: :mnesia.system_info(:use_dir) and not File.exists?(marker())

  @doc "Raises if the volume has the data of a node with another name, which Mnesia would ignore."
  @spec check_owner!() :: :ok
  def check_owner! do
    schemas = Path.wildcard(Path.join(Path.dirname(directory()), "*/schema.DAT"))
    owners = Enum.map(schemas, &Path.basename(Path.dirname(&1)))

    case owners -- [Path.basename(directory())] do
      [] ->
        :ok

      others ->
        raise "This node is #{node()}, but its volume has the data of #{Enum.join(others, ", ")}. " <>
                "Start the node under its old name, or move that directory out of the volume."
    end
  end

  @doc """
  Runs a function that copies the database from another node.

  Mnesia stores the schema before the rows. If the node exits in between, its files look like a
  database with empty tables, so a marker file tells the next boot that they are incomplete.
  """
  @spec receive_copy((-> :ok)) :: :ok
  def receive_copy(copy) do
    if File.exists?(marker()), do: File.rm_rf!(directory())
    File.write!(marker(), "", [:sync])
    :ok = copy.()
    File.rm!(marker())
  end

  @doc "Creates a database without tables. It fails if this node has one."
  @spec create_schema() :: :ok | {:error, term()}
  def create_schema do
    File.mkdir_p!(directory())

    with :ok <- :mnesia.create_schema([node()]) do
      File.rm_rf!(marker())
      :ok
    end
  end

  defp directory, do: List.to_string(:mnesia.system_info(:directory))
  defp marker, do: directory() <> ".incomplete"
end
