defmodule Shop.MixProject do
  use Mix.Project

  def project do
    [app: :shop, version: "0.1.0", elixir: "~> 1.18", deps: deps()]
  end

  # As an included application, Mnesia is part of the release, but doesn't start by itself. It would
  # dial the other nodes before gonode has checked that they can all connect.
  def application do
    [mod: {Shop.Application, []}, extra_applications: [:logger], included_applications: [:mnesia]]
  end

  # Your own project would fetch gonode with git instead; see docs/mix.md.
  defp deps do
    [{:gonode, path: "../.."}]
  end
end
