defmodule Gonode.MixProject do
  use Mix.Project

  def project do
    [
      app: :gonode,
      version: "0.1.0",
      elixir: "~> 1.14",
      description: "Runs Go services as real nodes of an Erlang or Elixir cluster.",
      package: package(),
      elixirc_paths: ["internal/elixir/lib"],
      test_paths: ["internal/elixir/test"]
    ]
  end

  def application, do: [extra_applications: [:logger]]

  # Programs are built with the Go source in the package, and mix gonode.gen builds the command.
  defp package do
    [
      licenses: ["MIT"],
      links: %{"Source" => "https://HOST/OWNER/gonode"},
      files:
        ~w(mix.exs go.mod go.sum CHANGELOG.md LICENSE README.md) ++
          ~w(cmd daemon dist epmd etf events global internal node pg phoenix strategy),
      exclude_patterns: ["_test.go", "/testdata", "internal/elixir/test"]
    ]
  end
end
