defmodule Mix.Gonode.Workspace do
  @moduledoc """
  Makes the go command use the version of gonode that Mix has fetched.

  A `go.work` file in the build directory joins the program's module and gonode. It also works
  where the `replace` directive in the program's `go.mod` doesn't, as in a dependency.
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

  @doc "Writes the workspace of a program, and returns how to build the program in it."
  @spec setup(Program.t()) :: Build.setup()
  def setup(program) do
    gonode = gonode()
    [file, flags] = Go.settings!(program.dir, ["GOMOD", "GOFLAGS"])
    File.regular?(file) || raise "#{program.dir} is not in a Go module: run go mod init there"

    path = Path.join([Mix.Project.manifest_path(), "gonode", program.name, "go.work"])
    File.mkdir_p!(Path.dirname(path))
    File.write!(path, render(read(file), gonode))

    # Mix recompiles the dependents of a package that it has fetched whenever that changes.
    pinned = if Mix.Project.deps_scms()[:gonode].fetchable?(), do: [gonode.dir], else: []

    # A workspace refuses -mod=mod, and has no vendor directory.
    flags = Go.flags(String.replace(flags, ~r/(^|\s)--?mod=\w+/, ""))
    advise = fn -> check_go_mod(program.dir, flags) end
    %{env: [{"GOWORK", path}, flags], pinned: pinned, advise: advise}
  end

  # Editors and go test don't use the workspace, so they need a go.mod that lists what gonode needs.
  defp check_go_mod(dir, flags) do
    options = [cd: dir, env: [flags, {"GOPROXY", "off"}], stderr_to_stdout: true]
    {output, status} = System.cmd("go", ["list", "-deps", "-test"], options)

    if status != 0 and output =~ ~r/updates to go.mod needed|missing go.sum entry|go mod tidy/ do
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

  @doc "Returns the `go.work` file for a program's module and gonode."
  @spec render(go_mod(), go_mod()) :: String.t()
  def render(program, gonode) do
    go = Enum.max_by([program.go, gonode.go], &version/1)
    uses = for dir <- Enum.uniq([program.dir, gonode.dir]), do: inspect(dir)

    # Go reads the go.mod of the required version, even though the workspace overrides it.
    own =
      for requirement <- Enum.uniq(program.require),
          hd(String.split(requirement)) == gonode.name,
          do: "#{requirement} => #{inspect(gonode.dir)}"

    # In a workspace, Go ignores the toolchain and godebug directives of the modules. Without
    # gonode's own replacements, an older copy of them in the program would be a conflict.
    directives = [
      go: [go],
      toolchain: program.toolchain,
      godebug: program.godebug,
      use: uses,
      replace: own ++ gonode.replace
    ]

    for {verb, values} <- directives, value <- values, into: "", do: "#{verb} #{value}\n"
  end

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
