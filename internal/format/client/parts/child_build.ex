  @moduledoc false

  alias MODULE.Gonode

  client = Elixir.MODULE.__client__()
  Gonode.Child.resume(client)
  Gonode.Executables.register(client.program, __ENV__.file)
  @build Gonode.Build.run(client)
  for file <- Gonode.Build.project_files(@build), do: @external_resource(file)

  def __mix_recompile__?, do: Gonode.Build.recompile?(@build)
