import Config

# Mnesia's files are tied to the node's name, so the directory is named after the node.
if config_env() in [:dev, :test] do
  config :mnesia, dir: ~c"_build/mnesia/#{config_env()}/#{node()}"
  config :shop, standalone: true
else
  config :mnesia, dir: ~c"#{System.fetch_env!("DATA_DIR")}/#{node()}"
end
