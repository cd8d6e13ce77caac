defmodule Mix.Gonode.Modules do
  @moduledoc "Finds and writes the generated modules of the current Mix project."

  @marker "# This file is generated. Do not edit it."

  @doc "Returns the file, the name and the options of each module that runs a Go program."
  @spec children() :: [{Path.t(), module(), keyword()}]
  def children do
    for {file, module, source} <- generated(),
        options = options(source),
        options[:dir] != nil,
        do: {file, module, options}
  end

  @doc "Returns the name for a service's module, such as `Shop.Stock`."
  @spec default_name(String.t()) :: module()
  def default_name(service) do
    app = Atom.to_string(Mix.Project.config()[:app])
    Module.concat(Macro.camelize(app), Macro.camelize(String.replace(service, "-", "_")))
  end

  @doc "Returns the file that contains a generated module, or the usual place for a new one."
  @spec file!(module()) :: Path.t()
  def file!(module) do
    usual = "lib/#{Macro.underscore(module)}.ex"

    case List.keyfind(generated(), module, 1) do
      {file, _module, _source} -> file
      nil -> if File.exists?(usual), do: raise("#{usual} already exists"), else: usual
    end
  end

  @doc "Returns whether a file has this source, apart from its formatting."
  @spec current?(Path.t(), String.t()) :: boolean()
  def current?(file, source) do
    case File.read(file) do
      {:ok, old} -> code(String.replace(old, "\r\n", "\n")) == code(source)
      {:error, _} -> false
    end
  end

  @doc "Replaces a file atomically, unless it is up to date."
  @spec write!(Path.t(), String.t()) :: :ok
  def write!(file, source) do
    if current?(file, source) do
      Mix.shell().info("#{file} is up to date")
    else
      File.mkdir_p!(Path.dirname(file))
      File.write!(file <> ".new", source)
      File.rename!(file <> ".new", file)
      Mix.shell().info([:green, "* writing ", :reset, file])
    end
  end

  defp code(source) do
    with {:ok, quoted} <- Code.string_to_quoted(source) do
      Macro.prewalk(quoted, &Macro.update_meta(&1, fn _ -> [] end))
    end
  end

  # The files are searched instead of parsed, because a merge may have left conflicts in them.
  defp generated do
    for dir <- Mix.Project.config()[:elixirc_paths],
        file <- Path.wildcard(Path.join(dir, "**/*.ex")),
        source = File.read!(file),
        source =~ @marker,
        [_, name] <- [Regex.run(~r/^defmodule (\S+) do/m, source)],
        do: {file, Module.concat([name]), source}
  end

  # Returns the options of `use` that a new module keeps.
  defp options(source) do
    for [statement] <- [Regex.run(~r/use Gonode\.Service,.*?(?:\n\s*\n|\z)/s, source)],
        key <- [:name, :dir, :otp_app],
        [_, value] <- [Regex.run(~r/\b#{key}:\s+(:?"(?:[^"\\]|\\.)*"|:[^\s,]+)/, statement)],
        do: {key, Code.string_to_quoted!(value)}
  end
end
