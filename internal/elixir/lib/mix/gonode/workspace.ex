defmodule Mix.Gonode.Workspace do
  @moduledoc """
  Makes the go command use the version of gonode that Mix has fetched.

  A `go.work` file in the build directory replaces gonode, and leaves the other versions to the
  program's `go.mod`. It also works where the `replace` directive in that file doesn't, as in a
  dependency, and where gonode needs more than the file lists.

  If the program can't be built that way, gonode joins the workspace as a second module. Then all
  of its dependencies count, even those that the program doesn't import.
  """

  alias Gonode.Build
  alias Gonode.Go
  alias Gonode.Program

  @typedoc "The parts of a `go.mod` file that matter here."
  @type go_mod :: %{
          dir: Path.t(),
          name: String.t(),
          go: String.t(),
          toolchain: [String.t()],
          godebug: [String.t()],
          require: [String.t()],
          replace: [String.t()]
        }

  @doc "Writes the workspace of a program, and returns how to build the program in it with `env`."
  @spec setup(Program.t(), Go.env()) :: Build.setup()
  def setup(program, env \\ []) do
    gonode = gonode()
    [file, flags] = Go.settings!(program.dir, ["GOMOD", "GOFLAGS"])
    File.regular?(file) || raise "#{program.dir} is not in a Go module: run go mod init there"
    go_mod = read(file)

    # A workspace refuses -mod=mod, and has no vendor directory.
    flags = Go.flags(String.replace(flags, ~r/(^|\s)--?mod=\w+/, ""))

    [alone, joined] =
      for kind <- [:alone, :joined],
          do: [{"GOWORK", write(program, go_mod, gonode, kind)}, flags | env]

    env =
      if gonode.name in names(go_mod.require), do: choose(program, alone, joined), else: joined

    # Mix recompiles the dependents of a package that it has fetched whenever that changes.
    pinned = if Mix.Project.deps_scms()[:gonode].fetchable?(), do: [gonode.dir], else: []
    %{env: env, pinned: pinned, advise: fn -> check_go_mod(program.dir, flags) end}
  end

  defp write(program, go_mod, gonode, kind) do
    path = Path.join([Mix.Project.manifest_path(), "gonode", program.name, "#{kind}.work"])
    File.mkdir_p!(Path.dirname(path))
    File.write!(path, render(go_mod, gonode, kind))

    # Go would need the network for checksums that the program's go.sum lacks.
    with {:ok, sums} <- File.read(Path.join(gonode.dir, "go.sum")),
         do: File.write!(path <> ".sum", sums)

    path
  end

  defp choose(%{dir: dir}, alone, joined) do
    with {:error, output} <- compile(dir, alone),
         {:ok, _} <- compile(dir, joined) do
      Mix.shell().info(
        "Building #{dir} with other versions than its go.mod selects, because with those:\n" <>
          String.trim(output)
      )

      joined
    else
      _ -> alone
    end
  end

  # Go caches the compiled packages, so the build that follows only has to link them.
  defp compile(dir, env), do: Go.run(dir, ["list", "-export", "-f", "{{/* nothing */}}"], env)

  # Editors and go test don't use the workspace, so they need a go.mod that lists what gonode needs.
  defp check_go_mod(dir, flags) do
    with {:error, output} <- Go.run(dir, ["list", "-deps", "-test"], [flags, {"GOPROXY", "off"}]),
         true <- output =~ ~r/updates to go.mod needed|missing go.sum entry|go mod tidy/ do
      Mix.shell().info("Run go mod tidy in #{dir}; go test and editors need an updated go.mod")
    end
  end

  @doc "Returns the `go.mod` of the gonode dependency."
  @spec gonode() :: go_mod()
  def gonode, do: read(Path.join(Map.fetch!(Mix.Project.deps_paths(), :gonode), "go.mod"))

  @doc "Returns the environment that makes the go command build for this machine."
  @spec host_env(Path.t()) :: [{String.t(), String.t()}]
  def host_env(dir),
    do: Enum.zip(["GOOS", "GOARCH"], Go.settings!(dir, ["GOHOSTOS", "GOHOSTARCH"]))

  @doc "Reads a `go.mod` file."
  @spec read(Path.t()) :: go_mod()
  def read(file) do
    text = String.replace(File.read!(file), ~r{//.*}, "")

    %{
      dir: Path.dirname(Path.expand(file)),
      name: String.trim(List.first(directives(text, "module"), ""), ~s/"/),
      go: List.first(directives(text, "go"), "1.16"),
      toolchain: directives(text, "toolchain"),
      godebug: directives(text, "godebug"),
      require: directives(text, "require"),
      replace: directives(text, "replace")
    }
  end

  @doc "Returns the `go.work` file for a program's module, alone or joined by gonode."
  @spec render(go_mod(), go_mod(), :alone | :joined) :: String.t()
  def render(program, gonode, kind \\ :joined) do
    go = Enum.max_by([program.go, gonode.go], &version/1)

    # In a workspace, Go ignores the toolchain and godebug directives of the modules.
    directives =
      [go: [go], toolchain: program.toolchain, godebug: program.godebug] ++
        modules(program, gonode, kind)

    for {verb, values} <- directives, value <- values, into: "", do: "#{verb} #{value}\n"
  end

  defp modules(program, gonode, :alone) do
    missing = Enum.reject(gonode.replace, &(name(&1) in names(program.replace)))
    [use: [inspect(program.dir)], replace: ["#{gonode.name} => #{inspect(gonode.dir)}" | missing]]
  end

  defp modules(program, gonode, :joined) do
    # Go reads the go.mod of the required version, even though the workspace overrides it.
    own =
      for requirement <- Enum.uniq(program.require),
          name(requirement) == gonode.name,
          do: "#{requirement} => #{inspect(gonode.dir)}"

    # Without gonode's own replacements, an older copy of them in the program would be a conflict.
    uses = for dir <- Enum.uniq([program.dir, gonode.dir]), do: inspect(dir)
    [use: uses, replace: own ++ gonode.replace]
  end

  # Returns the module that a require or replace directive is about.
  defp name(value), do: hd(String.split(value))
  defp names(values), do: Enum.map(values, &name/1)

  # A directive has one value, or a block with one value on each line.
  defp directives(text, verb) do
    for [values] <- captures(~r/^[ \t]*#{verb}(?|[ \t]*\(([^)]*)\)|[ \t]+(.*))/m, text),
        line <- String.split(values, "\n"),
        String.trim(line) != "",
        do: String.trim(line)
  end

  defp version(text),
    do: for([number] <- captures(~r/(\d+)/, text), do: String.to_integer(number))

  defp captures(regex, text), do: Regex.scan(regex, text, capture: :all_but_first)
end
