defmodule Gonode.BuildTest do
  # The program and its gonode are stubs, which Go builds in a moment.
  use ExUnit.Case

  alias Gonode.{Build, Executables, Service}
  alias Mix.Gonode.Workspace

  @main "native/stock/main.go"
  @go_mod "native/stock/go.mod"
  @prebuilt "priv/native/stock"

  defmodule Project do
    def project, do: [app: :shop, version: "0.1.0", deps: [{:gonode, path: "stub"}]]
  end

  setup do
    dir = Path.join(System.tmp_dir!(), "gonode-#{System.pid()}-#{System.unique_integer()}")
    {home, variables, shell} = {File.cwd!(), System.get_env(), Mix.shell()}
    File.mkdir_p!(dir)
    File.cd!(dir)
    System.delete_env("MIX_BUILD_ROOT")

    # An empty value would not override go env -w.
    System.put_env(%{"GOFLAGS" => " ", "GOWORK" => "off"})
    Mix.shell(Mix.Shell.Process)

    # Mix would take a second project for a dependency of the first.
    gonode = Mix.Project.pop()
    Mix.Project.push(Project, Path.expand("mix.exs"))
    Mix.Project.clear_deps_cache()

    on_exit(fn ->
      Mix.env(:test)
      Mix.Project.pop()
      Mix.Project.push(gonode.name, gonode.file)
      Mix.shell(shell)
      Enum.each(Map.keys(System.get_env()) -- Map.keys(variables), &System.delete_env/1)
      System.put_env(variables)
      File.cd!(home)
      File.rm_rf!(dir)
    end)

    write("stub/go.mod", "module gonode\ngo 1.27\n")
    write("stub/node.go", "package gonode\n")

    write(@go_mod, """
    module stock
    go 1.27
    require gonode v0.0.0
    replace gonode => ../../stub
    """)

    write(@main, ~s/package main\nimport _ "gonode"\nfunc main() {}\n/)
    :ok
  end

  defp write(file, text, modes \\ []) do
    File.mkdir_p!(Path.dirname(file))
    File.write!(file, text, modes)
  end

  defp build(setup \\ &Workspace.setup/1) do
    Build.run(Service.client(Shop.Stock, name: :stock, dir: "native/stock"), setup)
  end

  # Creates a version of a module, in a directory that the program's go.mod refers to.
  defp library(name, version, code \\ "") do
    dir = "#{name}-#{version}"
    write("#{dir}/go.mod", "module example.org/#{name}\ngo 1.27\n")
    write("#{dir}/#{name}.go", "package #{name}\n#{code}\n")
    write(@go_mod, "replace example.org/#{name} #{version} => ../../#{dir}\n", [:append])
  end

  defp executable, do: Path.join(Mix.Project.compile_path(), "stock")
  defp build_info, do: Gonode.Go.run!(".", ["version", "-m", executable()], [])
  defp remove_go, do: System.put_env("PATH", "/missing")

  defp notice do
    assert_received {:mix_shell, :info, [text]}
    text
  end

  test "a build removes a prebuilt executable and its copy" do
    write(@prebuilt, "old")
    write(Path.join(Mix.Project.app_path(), @prebuilt), "old")
    build()

    assert Path.wildcard("**/stock") == ["_build/test/lib/shop/ebin/stock", "native/stock"]
    assert notice() =~ "Deleted #{@prebuilt}"
    refute_received {:mix_shell, _, _}
  end

  test "an executable that has lost its permissions is repaired, even without Go" do
    build = build()
    remove_go()

    for compile <- [fn -> refute Build.recompile?(build) end, &build/0] do
      File.chmod!(executable(), 0o644)
      compile.()
      assert System.cmd(executable(), []) == {"", 0}
    end
  end

  test "an executable is removed with the last module that runs it" do
    register = fn file, dir ->
      write(file, ~s(use Gonode.Service, dir: "#{dir}"))
      %{program: program} = Service.client(Shop.Stock, name: :stock, dir: dir)
      Executables.register(program, Path.expand(file))
      write(Path.join(Mix.Project.compile_path(), program.name), "")
    end

    register.("stock.ex", "native/stock")
    register.("prices.ex", "native/stock")
    register.("mail.ex", "native/mail")
    register.("mail.ex", "native/mailer")
    assert Enum.sort(File.ls!(Mix.Project.compile_path())) == ["mailer", "stock"]

    build = build()
    File.rm!("prices.ex")
    refute Build.recompile?(build)
    File.rm!("stock.ex")
    assert Build.recompile?(build)
    assert File.ls!(Mix.Project.compile_path()) == ["mailer"]
  end

  test "in development, only the files that Go reads cause a build" do
    for file <- ~w(pages/a all/a a.txt), do: write("native/stock/#{file}", "")

    write("native/stock/embed.go", """
    package main
    import "embed"
    //go:embed pages all:all *.txt
    var files embed.FS
    """)

    build = build()

    for {files, expected} <- [
          {~w(new.go new.s pages/b pages/de/b all/.b b.txt ../../stub/new.go), true},
          {~w(stock README.md a_test.go .#main.go _old.go pages/.b unused/a.go), false}
        ],
        file <- files do
      write("native/stock/#{file}", "")
      assert {file, Build.recompile?(build)} == {file, expected}
      File.rm!("native/stock/#{file}")
    end

    write(@go_mod, "\n", [:append])
    assert Build.recompile?(build)
  end

  test "outside development, Go decides whether the program has changed" do
    Mix.env(:prod)
    System.delete_env("GOFLAGS")
    System.put_env("GOENV", Path.expand("settings"))
    build = build()
    refute Build.recompile?(build)
    write("settings", "GOFLAGS=-ldflags=-s\n")
    assert Build.recompile?(build)

    build = build()
    write("settings", "GOFLAGS=-ldflags=-invalid\n")
    assert Build.recompile?(build)
  end

  test "the executable records the commit, unless the user turns that off" do
    commit = ~w(-c user.name=Test -c user.email=test@example.org commit -q --allow-empty -m first)
    for args <- [~w(init -q), commit], do: assert({_, 0} = System.cmd("git", args))

    for setup <- [&Workspace.setup/1, &Build.plain_setup/1] do
      System.put_env("GOFLAGS", " ")
      build(setup)
      assert build_info() =~ "vcs.revision"
      System.put_env("GOFLAGS", "-buildvcs=false")
      build(setup)
      refute build_info() =~ "vcs.revision"
    end
  end

  test "the build needs git only if the user asks for the commit" do
    write(".git/HEAD", "")
    build()
    build(&Build.plain_setup/1)
    System.put_env("GOFLAGS", "-buildvcs=true")
    assert_raise RuntimeError, ~r/VCS/, &build/0
  end

  test "the build obeys go.mod, and ignores vendor and -mod" do
    write(@go_mod, "toolchain go1.27.0\ngodebug x509negativeserial=1\n", [:append])
    write("native/stock/vendor/modules.txt", "")
    System.put_env("GOFLAGS", "-mod=vendor")
    build()
    assert build_info() =~ "x509negativeserial=1"
  end

  test "the build says what go.mod lacks" do
    write("library/go.mod", "module example.org/library\ngo 1.27\n")
    write("library/library.go", "package library\n")
    replace = "replace example.org/library => #{inspect(Path.expand("library"))}\n"
    write(@go_mod, replace, [:append])
    write("stub/go.mod", "require example.org/library v1.0.0\n", [:append])
    write("stub/node.go", ~s(import _ "example.org/library"\n), [:append])
    build()
    assert notice() =~ "go mod tidy in native/stock"

    write("native/stock/new.go", ~s(package main\nimport _ "example.org/missing"\n))
    assert_raise RuntimeError, ~r"go get example.org/missing", &build/0
  end

  describe "versions" do
    # gonode requires a module that the program doesn't import, and that needs a newer library.
    setup do
      library("library", "v1.0.0")
      library("library", "v1.1.0", "const New = 1")
      library("unused", "v1.0.0")
      write("unused-v1.0.0/go.mod", "require example.org/library v1.1.0\n", [:append])
      write("stub/go.mod", "require example.org/unused v1.0.0\n", [:append])
      write(@go_mod, "require example.org/library v1.0.0\n", [:append])
      write("native/stock/use.go", ~s(package main\nimport _ "example.org/library"\n))
    end

    test "are those that go build selects" do
      Gonode.Go.run!("native/stock", ["build", "-o", executable()], [])
      assert build_info() =~ "library-v1.0.0"
      build()
      assert build_info() =~ "library-v1.0.0"
      refute_received {:mix_shell, _, _}
    end

    test "stay pinned if gonode is elsewhere, and needs more than go.mod knows" do
      library("extra", "v1.0.0")
      write("stub/go.mod", "require example.org/extra v1.0.0\n", [:append])
      write("stub/node.go", ~s(import _ "example.org/extra"\n), [:append])
      go_mod = String.replace(File.read!(@go_mod), "../../stub", "../../deps/gonode")
      write(@go_mod, go_mod)
      build()
      assert build_info() =~ "library-v1.0.0"
      assert File.read!(@go_mod) == go_mod
      refute File.exists?("native/stock/go.sum")
    end

    test "follow the program's replacements, and otherwise those of gonode" do
      library("extra", "v1.0.0")
      write(@go_mod, String.replace(File.read!(@go_mod), ~r/replace.*extra.*/, ""))
      write("stub/node.go", ~s(import _ "example.org/extra"\n), [:append])

      write(
        "stub/go.mod",
        """
        require example.org/extra v1.0.0
        replace example.org/extra => #{inspect(Path.expand("extra-v1.0.0"))}
        replace example.org/library => #{inspect(Path.expand("library-v1.1.0"))}
        """,
        [:append]
      )

      build()
      assert build_info() =~ "library-v1.0.0"
    end

    test "are raised, with a notice, only if the program can't be built otherwise" do
      use_go = ~s(package main\nimport "example.org/library"\nvar _ = library.New\n)
      write("native/stock/use.go", use_go)
      build()
      assert build_info() =~ "library-v1.1.0"
      assert notice() =~ ~r/other versions.*undefined: library.New/s

      write("native/stock/use.go", "var _ = typo\n", [:append])
      assert_raise RuntimeError, ~r/undefined: typo/, &build/0
      refute_received {:mix_shell, _, _}
    end
  end

  test "a program that is built needs no Go until it changes" do
    Mix.env(:prod)
    System.put_env("CGO_ENABLED", "0")
    build(&%{Workspace.setup(&1) | pinned: [Path.expand("stub")]})
    remove_go()
    System.delete_env("CGO_ENABLED")
    refute Build.recompile?(build())

    for file <- [@main, "stub/node.go", executable()] do
      text = File.read!(file)
      write(file, "changed")
      assert_raise RuntimeError, ~r/go is not in the PATH/, &build/0
      write(file, text)
    end

    System.put_env("GOOS", "plan9")
    assert_raise RuntimeError, ~r/go is not in the PATH/, &build/0
  end

  test "in development, missing Go is a notice, and leaves no old executable" do
    path = System.get_env("PATH")
    write(executable(), "old")
    remove_go()
    build = build()
    assert notice() =~ "go is not in the PATH"
    refute File.exists?(executable())
    refute Build.recompile?(build)

    System.put_env("PATH", path)
    assert Build.recompile?(build)
  end

  test "without the source, only an executable in priv/native will do" do
    write(executable(), "old")
    File.rm_rf!("native")
    assert_raise RuntimeError, ~r"COPY native/stock", &build/0

    write(@prebuilt, "first")
    build = build()
    assert notice() =~ "Using the existing #{@prebuilt}"
    refute File.exists?(executable())
    refute Build.recompile?(build)
    write(@prebuilt, "second")
    assert Build.recompile?(build)

    copy = Path.join(Mix.Project.app_path(), @prebuilt)
    write(copy, "#!/bin/sh\n")
    build()
    assert System.cmd(copy, []) == {"", 0}
  end

  test "a script is told to use a project" do
    client = Service.client(Shop.Stock, name: :stock, dir: "native/stock")

    assert_raise RuntimeError, ~r/Mix.install/, fn ->
      Build.run(put_in(client.program.app, nil))
    end
  end

  test "runtime: false gets a notice" do
    for dep <- [{:gonode, runtime: false}, {:gonode, "~> 0.1", runtime: false}] do
      Service.check_dependency([dep])
      assert notice() =~ "runtime: false"
    end

    for dep <- [{:gonode, "~> 0.1"}, {:gonode, path: "."}, {:other, runtime: false}] do
      Service.check_dependency([dep])
      refute_received {:mix_shell, _, _}
    end
  end
end
