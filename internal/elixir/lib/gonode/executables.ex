defmodule Gonode.Executables do
  @moduledoc """
  Removes the executables that no module needs any longer, so that they don't end up in releases.

  Mix doesn't delete them with their modules, so a manifest lists the file of each module. If the
  last of these files is deleted, Mix may run none of this code, and only `mix clean` helps.
  """

  alias Gonode.Program

  @doc "Records that the module in `file` runs a program, and removes unused executables."
  @spec register(Program.t(), Path.t()) :: :ok
  def register(program, file) do
    entry = {Program.file_name(program), Path.relative_to_cwd(file), program.dir}
    update(Enum.filter([entry], &used?/1))
  end

  @doc "Removes the executables whose modules are gone, or no longer run them."
  @spec remove_unused() :: :ok
  def remove_unused, do: if(Enum.all?(read(), &used?/1), do: :ok, else: update([]))

  # Mix compiles and checks several modules at the same time.
  defp update(new) do
    :global.trans({manifest(), self()}, fn -> keep_used(Enum.uniq(read() ++ new)) end, [node()])
  end

  defp keep_used(entries) do
    {used, unused} = Enum.split_with(entries, &used?/1)

    for {name, _file, _dir} <- unused,
        not List.keymember?(used, name, 0),
        do: File.rm(Path.join(Mix.Project.compile_path(), name))

    File.mkdir_p!(Mix.Project.manifest_path())
    File.write!(manifest(), :erlang.term_to_binary(used))
  end

  defp manifest, do: Path.join(Mix.Project.manifest_path(), "gonode.etf")

  defp read do
    :erlang.binary_to_term(File.read!(manifest()))
  rescue
    _missing_or_damaged -> []
  end

  defp used?({_name, file, dir}) do
    case File.read(file) do
      {:ok, source} -> source =~ inspect(dir)
      {:error, _} -> false
    end
  end
end
