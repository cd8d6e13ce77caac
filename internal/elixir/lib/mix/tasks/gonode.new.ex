defmodule Mix.Tasks.Gonode.New do
  @shortdoc "Adds a Go service to the project"

  @moduledoc """
  Adds a Go service to the project.

      $ mix gonode.new stock

  It writes a Go program to `native/stock`, and generates its module, which is `Shop.Stock` in the
  application `shop`. Add that module to the children of a supervisor to run the program.

  In an umbrella, run the task in one of the applications.

  ## Options

    * `--module` - another name for the module
  """

  use Mix.Task

  alias Gonode.Build
  alias Gonode.Go
  alias Mix.Gonode.Generator
  alias Mix.Gonode.Modules
  alias Mix.Gonode.Workspace

  @impl true
  def run(args) do
    {name, module} = parse!(args)
    dir = "native/#{name}"

    if File.exists?(dir),
      do: Mix.raise("#{dir} exists; run mix gonode.gen #{name} --child #{dir}")

    file = Modules.file!(module)
    if File.exists?(file), do: Mix.raise("#{file} already exists")

    Modules.write!(file, create_program!(dir, name, module))

    Mix.shell().info("""

    Add #{inspect(module)} to the children of your application's supervisor, and try it:

        $ iex -S mix
        iex> #{inspect(module)}.hello("you")

    After you change the functions in #{dir}/main.go, run mix gonode.gen.
    """)
  rescue
    error in RuntimeError -> Mix.raise(error.message)
  end

  defp parse!(args) do
    if Mix.Project.umbrella?(), do: Mix.raise("run this task in an application of the umbrella")

    with {options, [name]} <- OptionParser.parse!(args, strict: [module: :string]),
         true <- name =~ ~r/\A[a-z][a-z0-9_]*\z/ do
      text = options[:module]
      {name, if(text, do: Module.concat([text]), else: Modules.default_name(name))}
    else
      _ -> Mix.raise("expected a name in snake case, as in: mix gonode.new stock")
    end
  end

  # Returns the source of the module. After a failure, the task can simply be run again.
  defp create_program!(dir, name, module) do
    gonode = Workspace.gonode()
    Mix.Generator.create_file("#{dir}/main.go", main_go(name, module, gonode))
    Mix.Generator.create_file("#{dir}/go.mod", go_mod(name, dir, gonode))
    Build.ensure_possible!(%{dir: dir})

    Mix.shell().info(
      "Building #{dir}. The first time, Go downloads and compiles its dependencies."
    )

    Go.run!(dir, ["mod", "tidy"], [{"GOWORK", "off"}])
    Generator.from_child!(module, name: String.to_atom(name), dir: dir)
  rescue
    error ->
      File.rm_rf!(dir)
      reraise error, __STACKTRACE__
  end

  # The directives are for editors and the go command. Mix builds in a workspace instead.
  defp go_mod(name, dir, gonode) do
    path = relative(Path.split(gonode.dir), Path.split(Path.expand(dir)))

    """
    module #{Mix.Project.config()[:app]}/#{name}

    go #{gonode.go}

    replace #{gonode.name} => #{inspect(path)}
    #{Enum.map_join(gonode.replace, "\n", &"replace #{&1}")}
    """
  end

  defp relative([same | target], [same | base]), do: relative(target, base)
  defp relative(target, base), do: Path.join(Enum.map(base, fn _ -> ".." end) ++ target)

  defp main_go(name, module, gonode) do
    """
    // Command #{name} is the Go side of #{inspect(module)}. After you change its functions, run mix gonode.gen.
    package main

    import (
    \t"context"

    \t"#{gonode.name}/daemon"
    \t"#{gonode.name}/node"
    )

    func main() {
    \tdaemon.Main(daemon.Options{Start: start})
    }

    func start(_ context.Context, n *node.Node) error {
    \treturn node.ServeMethods(n, "#{name}", node.Methods{
    \t\t"hello(name)": node.Method{Func: hello, Doc: "Returns a greeting."},
    \t})
    }

    func hello(name string) string {
    \treturn "Hello, " + name + "!"
    }
    """
  end
end
