defmodule Gonode.Sources do
  @moduledoc "Finds the local files that a Go program is built from, including new ones."

  alias Gonode.Go

  @typedoc "A file, the source files in a directory, or what a `//go:embed` pattern matches."
  @type t :: {:file, Path.t()} | {:package, Path.t()} | {:embed, Path.t(), String.t()}

  # Modules from the module cache are left out, because go.mod determines their content.
  @template ~S"""
  {{with .Module}}{{if or .Main (and .Replace (not .Replace.Version))}}
  file{{"\t"}}{{.GoMod}}
  package{{"\t"}}{{$.Dir}}
  {{range $.EmbedFiles}}file{{"\t"}}{{$.Dir}}/{{.}}
  {{end}}{{range $.EmbedPatterns}}embed{{"\t"}}{{$.Dir}}{{"\t"}}{{.}}
  {{end}}{{end}}{{end}}
  """

  @extensions ~w(.go .c .cc .cpp .cxx .m .h .hh .hpp .hxx .f .F .for .f90 .s .S .sx) ++
                ~w(.swig .swigcxx .syso .pgo)

  @doc "Asks Go for the sources of the program in `dir`. Paths within the project are relative."
  @spec list!(Path.t(), Go.env()) :: [t()]
  def list!(dir, env) do
    Go.run!(dir, ["list", "-e", "-deps", "-f", @template], env)
    |> String.split("\n")
    |> Enum.uniq()
    |> Enum.flat_map(&parse(String.split(&1, "\t")))
  end

  @doc "Leaves out the sources in the given directories."
  @spec outside([t()], [Path.t()]) :: [t()]
  def outside(sources, dirs) do
    prefixes = Enum.map(dirs, &(&1 <> "/"))
    Enum.reject(sources, &String.starts_with?(Path.expand(elem(&1, 1)) <> "/", prefixes))
  end

  @doc "Returns the current files of the sources."
  @spec files([t()]) :: [Path.t()]
  def files(sources), do: sources |> Enum.flat_map(&expand/1) |> Enum.sort() |> Enum.dedup()

  @doc "Returns a checksum of the names and contents of the current files."
  @spec checksum([t()]) :: binary()
  def checksum(sources) do
    :erlang.md5(for file <- files(sources), {:ok, text} <- [File.read(file)], do: [file, text])
  end

  defp parse(["file", path]), do: [{:file, relative(path)}]
  defp parse(["package", dir]), do: [{:package, relative(dir)}]
  defp parse(["embed", dir, pattern]), do: [{:embed, relative(dir), pattern}]
  defp parse(_other_output), do: []

  defp relative(path), do: Path.relative_to_cwd(Path.expand(path))

  defp expand({:file, path}), do: [path]

  defp expand({:package, dir}) do
    for path <- entries(dir, [".", "_"]),
        Path.extname(path) in @extensions and not String.ends_with?(path, "_test.go"),
        do: path
  end

  defp expand({:embed, dir, "all:" <> pattern}), do: embedded(dir, pattern, [])
  defp expand({:embed, dir, pattern}), do: embedded(dir, pattern, [".", "_"])

  defp embedded(dir, pattern, hidden) do
    :filelib.wildcard(to_charlist(pattern), to_charlist(dir))
    |> Enum.flat_map(&walk(Path.join(dir, &1), hidden))
  end

  defp walk(path, hidden) do
    case File.lstat(path) do
      {:ok, %{type: :directory}} -> Enum.flat_map(entries(path, hidden), &walk(&1, hidden))
      {:ok, %{type: :regular}} -> [path]
      _ -> []
    end
  end

  defp entries(dir, hidden) do
    for {:ok, names} <- [File.ls(dir)],
        name <- names,
        not String.starts_with?(name, hidden),
        do: Path.join(dir, name)
  end
end
