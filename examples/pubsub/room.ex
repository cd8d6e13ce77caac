# iex --name shop@127.0.0.1 -S mix   # in a Phoenix application that contains this file
# iex> Room.start_link([])
# iex> Room.say("hello")
defmodule Room do
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, [], name: __MODULE__)

  def say(text), do: Phoenix.PubSub.broadcast(MyApp.PubSub, "room:42", %{text: text})

  @impl true
  def init(_) do
    :ok = Phoenix.PubSub.subscribe(MyApp.PubSub, "room:42")
    {:ok, nil}
  end

  # Browsers that have joined the channel room:42 receive this event, too.
  @impl true
  def handle_info(%{event: "shout", payload: %{text: text}}, state) do
    IO.puts("Go says #{text}")
    {:noreply, state}
  end

  def handle_info(%{text: text}, state) do
    IO.puts("somebody says #{text}")
    {:noreply, state}
  end
end
