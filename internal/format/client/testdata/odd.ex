defmodule MyShop.Odd do
  # This file is generated. Do not edit it.
  # credo:disable-for-this-file

  @moduledoc """
  Client for the Go service `odd`.

  This module is generated. To update it after the service has changed, run:

      gonode client odd@go1@127.0.0.1 --module MyShop.Odd

  Functions return `{:ok, value}`, or `:ok` if there is no value, and `{:error, reason}` on
  failure. The reason is `{:undef, message}` if the service lacks the function, and
  `{:badarg, message}` if it rejects an argument. Functions that return an `Enumerable.t` are
  lazy: they call the service when the stream is enumerated, and raise on failure.

  While the service restarts, calls wait or go to another server. If no server becomes
  available, the caller exits with `{:noproc, _}`, and the call has not run. As with
  `GenServer.call/3`, the caller also exits on a timeout or a lost connection, in which case
  the call may have run.

  The module is also a behaviour, so tests can replace it, for example with
  `Mox.defmock(FakeService, for: MyShop.Odd)`.

  ## Configuration

      config :my_shop, MyShop.Odd,
        servers: [{:odd, :"go1@127.0.0.1"}],
        timeout: 5000

    * `:servers` - a server in any form that `GenServer.call/3` accepts, or a list of servers.
      They are tried in order, connected nodes first, skipping those that are down or
      overloaded. A server whose connection is full is tried last. The setting can also be a
      function without arguments or a `{module, function, args}` tuple that returns the servers.
      To spread calls over a process group, return `Enum.shuffle(:pg.get_members("odd"))`.

    * `:timeout` - the time limit of a call in milliseconds, or `:infinity`. Defaults to `5000`.
      A function's `Timeout` in Go overrides it, and `with_timeout/2` overrides both.

    * `:connect_timeout` - how much of that time a call may spend waiting for a server to become
      available. Defaults to the `:timeout` setting, or to `5000` if that is `:infinity`.
  """

  alias __MODULE__.Gonode

  @client %{
    module: __MODULE__,
    app: :my_shop,
    service: :odd,
    node: :"go1@127.0.0.1"
  }

  @type bool_type :: boolean()
  @type node_type :: %{
          optional(:children) => [node_type()],
          name: String.t(),
          "price in \u{20AC}": Decimal.t() | nil,
          checked_at: DateTime.t() | nil,
          names_of_the_employees_who_have_checked_this_node_since_the_last_inventory: [String.t()]
        }
  @type options ::
          [limit: integer(), since: DateTime.t() | nil, only_available: boolean()]
          | %{
              optional(:limit) => integer(),
              optional(:since) => DateTime.t() | nil,
              optional(:only_available) => boolean()
            }
  @type order :: %{optional(any()) => any(), __struct__: Shop.Order}
  @type record_type :: %{id: integer()}
  @type exists_order :: %{id: integer()}
  @type servers_result :: %{count: integer()}

  @callback unquote(:after)(end_ :: integer()) :: :ok | {:error, term()}
  @callback unquote(:and)(left :: integer(), right :: integer()) :: :ok | {:error, term()}
  @callback call_service(id :: integer()) :: :ok | {:error, term()}
  @callback config() :: {:ok, map()} | {:error, term()}
  @callback unquote(:end)() :: :ok | {:error, term()}
  @callback exit(code :: integer()) :: :ok | {:error, term()}
  @callback exists?(order :: exists_order()) :: {:ok, boolean()} | {:error, term()}
  @callback find(sku :: String.t()) :: {:ok, [node_type()]} | {:error, term()}
  @callback find(sku :: String.t(), near :: {:point, integer(), integer()}) ::
              {:ok, [node_type()]} | {:error, term()}
  @callback find(sku :: String.t(), near :: {:point, integer(), integer()}, opts :: options()) ::
              {:ok, [node_type()]} | {:error, term()}
  @callback is_list(id :: integer()) :: {:ok, record_type()} | {:error, term()}
  @callback max(id :: integer(), bool :: bool_type()) :: :ok | {:error, term()}
  @callback node(name :: atom()) :: {:ok, node_type()} | {:error, term()}
  @callback servers() :: {:ok, servers_result()} | {:error, term()}
  @callback transfer(
              from_warehouse :: node_type(),
              to_warehouse :: node_type(),
              sku :: String.t(),
              count :: integer(),
              not_before :: DateTime.t() | nil,
              responsible_employee :: String.t()
            ) :: :ok | {:error, term()}
  @callback watch(raise :: integer()) :: Enumerable.t(node_type())
  @callback watch_slowly() :: Enumerable.t(String.t())
  @callback write(name :: String.t(), file :: binary() | Enumerable.t(iodata() | byte())) ::
              :ok | {:error, term()}
  @callback write(
              name :: String.t(),
              file :: binary() | Enumerable.t(iodata() | byte()),
              opts :: options()
            ) :: :ok | {:error, term()}
  @callback write_all(nodes :: Enumerable.t(node_type())) :: {:ok, integer()} | {:error, term()}
  @callback wait(id :: integer()) :: :ok | {:error, term()}
  @callback with_a_future_type(x :: term()) :: :ok | {:error, term()}

  @doc "Calls the function `after`."
  @deprecated "Use \"since/1\""
  @spec unquote(:after)(integer()) :: :ok | {:error, term()}
  def unquote(:after)(end_), do: Gonode.Transport.call(@client, {:after, end_})

  @doc "Calls the function `and`."
  @spec unquote(:and)(integer(), integer()) :: :ok | {:error, term()}
  def unquote(:and)(left, right), do: Gonode.Transport.call(@client, {:and, left, right})

  @doc "Calls the function `call_service`."
  @spec call_service(integer()) :: :ok | {:error, term()}
  def call_service(id), do: Gonode.Transport.call(@client, {:call_service, id})

  @doc "Calls the function `config`."
  @spec config() :: {:ok, map()} | {:error, term()}
  def config, do: Gonode.Transport.call(@client, :config)

  @doc "Calls the function `end`."
  @spec unquote(:end)() :: :ok | {:error, term()}
  def unquote(:end)(), do: Gonode.Transport.call(@client, :end)

  @doc "Calls the function `exit`."
  @spec exit(integer()) :: :ok | {:error, term()}
  def exit(code), do: Gonode.Transport.call(@client, {:exit, code})

  @doc "Calls the function `exists?`."
  @spec exists?(exists_order()) :: {:ok, boolean()} | {:error, term()}
  def exists?(order), do: Gonode.Transport.call(@client, {:exists?, order})

  @doc "Like `find/3`, without `near` and `opts`."
  @spec find(String.t()) :: {:ok, [node_type()]} | {:error, term()}
  def find(sku), do: Gonode.Transport.call(@client, {:find, sku})

  @doc "Like `find/3`, without `opts`."
  @spec find(String.t(), {:point, integer(), integer()}) ::
          {:ok, [node_type()]} | {:error, term()}
  def find(sku, near), do: Gonode.Transport.call(@client, {:find, sku, near})

  @doc """
  Finds items.

      iex> "\#{sku}" \\\\ \"""

  That's all.
  """
  @spec find(String.t(), {:point, integer(), integer()}, options()) ::
          {:ok, [node_type()]} | {:error, term()}
  def find(sku, near, opts), do: Gonode.Transport.call(@client, {:find, sku, near, opts})

  @doc "Calls the function `is_list`."
  @spec is_list(integer()) :: {:ok, record_type()} | {:error, term()}
  def is_list(id), do: Gonode.Transport.call(@client, {:is_list, id})

  @doc "Calls the function `max`."
  @spec max(integer(), bool_type()) :: :ok | {:error, term()}
  def max(id, bool), do: Gonode.Transport.call(@client, {:max, id, bool})

  @doc "Calls the function `node`."
  @spec node(atom()) :: {:ok, node_type()} | {:error, term()}
  def node(name), do: Gonode.Transport.call(@client, {:node, name})

  @doc "Calls the function `servers`."
  @spec servers() :: {:ok, servers_result()} | {:error, term()}
  def servers, do: Gonode.Transport.call(@client, :servers)

  @doc "Calls the function `transfer`."
  @spec transfer(
          node_type(),
          node_type(),
          String.t(),
          integer(),
          DateTime.t() | nil,
          String.t()
        ) :: :ok | {:error, term()}
  def transfer(from_warehouse, to_warehouse, sku, count, not_before, responsible_employee) do
    Gonode.Transport.call(
      @client,
      {:transfer, from_warehouse, to_warehouse, sku, count, not_before, responsible_employee}
    )
  end

  @doc "Watches the nodes."
  @spec watch(integer()) :: Enumerable.t(node_type())
  def watch(raise), do: Gonode.Download.stream(@client, {:watch, raise})

  @doc "Calls the function `watch_slowly`."
  @spec watch_slowly() :: Enumerable.t(String.t())
  def watch_slowly do
    Gonode.Download.stream(@client, :watch_slowly, timeout: 600_000, repeat: true)
  end

  @doc "Like `write/3`, without `opts`."
  @spec write(String.t(), binary() | Enumerable.t(iodata() | byte())) :: :ok | {:error, term()}
  def write(name, file) do
    Gonode.Upload.call(@client, {:write, name, file}, bytes: 2, timeout: 90_000)
  end

  @doc "Calls the function `write`."
  @spec write(String.t(), binary() | Enumerable.t(iodata() | byte()), options()) ::
          :ok | {:error, term()}
  def write(name, file, opts) do
    Gonode.Upload.call(@client, {:write, name, file, opts}, bytes: 2, timeout: 90_000)
  end

  @doc "Calls the function `write_all`."
  @spec write_all(Enumerable.t(node_type())) :: {:ok, integer()} | {:error, term()}
  def write_all(nodes), do: Gonode.Upload.call(@client, {:write_all, nodes}, items: 1)

  @doc "Calls the function `wait`."
  @spec wait(integer()) :: :ok | {:error, term()}
  def wait(id), do: Gonode.Transport.call(@client, {:wait, id}, timeout: 90_000)

  @doc "Calls the function `with_a_future_type`."
  @spec with_a_future_type(term()) :: :ok | {:error, term()}
  def with_a_future_type(x), do: Gonode.Transport.call(@client, {:with_a_future_type, x})

  @doc """
  Runs `fun` with a different timeout, and returns its result.

  The timeout applies to the functions of this module that the current process calls in `fun`,
  including the streams that they return.
  """
  @spec with_timeout(timeout(), (-> result)) :: result when result: var
  def with_timeout(timeout, fun), do: Gonode.Transport.with_timeout(@client, timeout, fun)

  @doc """
  Runs `fun`, and opens the streams of this module that it creates right away.

  Returns `{:ok, result}` with the result of `fun`, or `{:error, reason}` if a stream cannot be
  opened. A controller can use this to choose its status before it sends the first chunk.

  An opened stream can be enumerated only once. If it is never enumerated, it stays open until
  the current process exits.
  """
  @spec open_stream((-> result)) :: {:ok, result} | {:error, term()} when result: var
  def open_stream(fun), do: Gonode.Download.open(@client, fun)
end

defmodule MyShop.Odd.ShutdownError do
  @moduledoc """
  Raised by a stream that is interrupted because its Go node is shutting down.

  The items so far are valid. Another server may be able to provide the rest.
  """

  defexception message: "the node is leaving the cluster"
end

defmodule MyShop.Odd.Gonode.Download do
  @moduledoc false

  alias Elixir.MyShop.Odd.Gonode.Settings
  alias Elixir.MyShop.Odd.Gonode.StreamProcess
  alias Elixir.MyShop.Odd.Gonode.Transport

  @spec stream(Settings.client(), Transport.request(), Transport.options()) :: Enumerable.t()
  def stream(client, request, options \\ []) do
    options = Transport.put_timeout(client, options)
    limit = options[:timeout] || :infinity
    open = fn -> Transport.dispatch(client, request, [opens: true] ++ options) end
    open = if Process.get(opened(client)), do: open_now(opened(client), open.()), else: open

    Stream.resource(
      fn -> start_reading(open.()) end,
      &read_items(client, &1, limit),
      fn {stream, _request} -> StreamProcess.close(stream) end
    )
  end

  @spec open(Settings.client(), (-> result)) :: {:ok, result} | {:error, term()} when result: var
  def open(client, fun) do
    key = opened(client)
    outer = Process.put(key, [])

    try do
      {:ok, fun.()}
    catch
      kind, reason ->
        Enum.each(Process.get(key), &Process.exit(&1, :shutdown))

        case {kind, reason} do
          {:throw, {^key, error}} -> error
          _other -> :erlang.raise(kind, reason, __STACKTRACE__)
        end
    after
      if outer, do: Process.put(key, outer), else: Process.delete(key)
    end
  end

  # The key of the streams that `open/2` has opened, in the process dictionary.
  defp opened(client), do: {__MODULE__, client.module}

  defp open_now(key, {:ok, pid}) do
    Process.put(key, [pid | Process.get(key)])
    fn -> {:ok, pid} end
  end

  defp open_now(key, {:error, reason}), do: throw({key, {:error, reason}})

  defp start_reading({:ok, pid}), do: {StreamProcess.monitor(pid), {:next, :infinity}}
  defp start_reading({:error, reason}), do: raise_reason(reason)

  defp read_items(client, {stream, request} = state, limit) do
    case StreamProcess.call(stream, request, limit) do
      {:ok, items} -> {items, state}
      :eof -> {:halt, state}
      :shutdown -> raise Module.concat(client.module, "ShutdownError")
      {:error, reason} -> read_error(reason, state)
    end
  end

  # Services of older versions only accept a plain `:next`.
  defp read_error({:badarg, "a stream only answers next"}, {stream, {:next, _}}) do
    {[], {stream, :next}}
  end

  defp read_error(reason, _state), do: raise_reason(reason)

  @spec raise_reason(term()) :: no_return()
  defp raise_reason({kind, text}) when kind in [:undef, :badarg], do: raise(ArgumentError, text)
  defp raise_reason(text) when is_binary(text), do: raise(text)
  defp raise_reason(reason), do: :erlang.error(reason)
end

defmodule MyShop.Odd.Gonode.Upload do
  @moduledoc false

  alias Elixir.MyShop.Odd.Gonode.Settings
  alias Elixir.MyShop.Odd.Gonode.StreamProcess
  alias Elixir.MyShop.Odd.Gonode.Transport

  # Binaries are sent in parts of at most this size.
  @max_chunk 65_536

  # The items of a longer list are sent in batches, if the server supports them. Finding that out
  # takes a round trip.
  @max_unbatched 64

  # The limits of a batch.
  @max_batch_bytes 16_384
  @max_batch_items 1000

  # The server grants room in bytes. Each message uses this much in addition to its encoded size.
  @overhead 256

  # After this many milliseconds, the sender asks whether the function has returned early.
  @check_interval 50

  @spec call(Settings.client(), tuple(), Transport.options()) :: term()
  def call(client, request, options) do
    options = Transport.put_timeout(client, options)
    index = options[:bytes] || options[:items]
    data = elem(request, index)
    request = put_elem(request, index, :upload)

    case Transport.dispatch(client, request, [opens: true] ++ options) do
      {:upload, pid, room} ->
        upload = {StreamProcess.monitor(pid), options[:timeout] || :infinity}
        run(upload, data, room, if(options[:bytes], do: &send_bytes/3, else: &send_items/3))

      reply ->
        reply
    end
  end

  # The functions that send data return `{:cont, room}`, or `{:halt, reply}` if the Go function
  # has returned early.
  defp run({stream, timeout} = upload, data, bytes, send_data) do
    case send_data.(upload, data, granted(bytes)) do
      {:cont, _room} -> result(StreamProcess.call(stream, :eof, timeout))
      {:halt, reply} -> result(reply)
    end
  after
    StreamProcess.close(stream)
  end

  defp result(:shutdown), do: {:error, :shutdown}
  defp result(reply), do: reply

  # Iodata may be an improper list, which is not an enumerable.
  defp send_bytes(upload, data, room) when is_binary(data) or is_list(data) do
    send_each(upload, :erlang.iolist_to_iovec(data), room, &send_chunk/3)
  end

  defp send_bytes(upload, chunks, room), do: send_each(upload, chunks, room, &send_chunk/3)

  defp send_chunk(upload, <<chunk::binary-size(@max_chunk), rest::binary>>, room)
       when rest != "" do
    with {:cont, room} <- send_item(upload, chunk, room), do: send_chunk(upload, rest, room)
  end

  defp send_chunk(upload, chunk, room) when is_binary(chunk), do: send_item(upload, chunk, room)
  defp send_chunk(upload, data, room), do: send_chunk(upload, IO.iodata_to_binary([data]), room)

  # Only lists are batched, because the next item of another enumerable may take a long time.
  defp send_items(upload, items, room) when length(items) > @max_unbatched do
    case request_room(upload, :more_batches) do
      {:cont, room} ->
        send_batches(upload, items, @max_unbatched, room)

      {:halt, {:error, {:badarg, "an upload only answers more and eof"}}} ->
        send_each(upload, items, room, &send_item/3)

      {:halt, reply} ->
        {:halt, reply}
    end
  end

  defp send_items(upload, items, room), do: send_each(upload, items, room, &send_item/3)

  defp send_batches(_upload, [], _count, room), do: {:cont, room}

  # A batch must fit into the room, for which the server has reserved memory. The number of items
  # is estimated from the previous batch.
  defp send_batches(upload, items, count, {bytes, _check_at} = room) do
    {batch, rest} = Enum.split(items, count)
    size = :erlang.external_size(batch)
    limit = min(bytes - @overhead, @max_batch_bytes)

    if count > 1 and size > limit do
      send_batches(upload, items, scale(count, size, limit), room)
    else
      message = if count > 1, do: {:items, batch}, else: {:item, hd(batch)}

      with {:cont, room} <- send_message(upload, message, size, room) do
        send_batches(upload, rest, scale(count, size, @max_batch_bytes), room)
      end
    end
  end

  # Returns how many items fill 90% of `limit` bytes, if `count` items take `size` bytes.
  defp scale(count, size, limit) do
    div(9 * count * limit, 10 * size) |> max(1) |> min(@max_batch_items)
  end

  defp send_each(upload, enumerable, room, send_one) do
    Enum.reduce_while(enumerable, {:cont, room}, fn element, {:cont, room} ->
      {command, _room_or_reply} = result = send_one.(upload, element, room)
      {command, result}
    end)
  end

  defp send_item(upload, item, room) do
    send_message(upload, {:item, item}, :erlang.external_size(item), room)
  end

  defp send_message({{pid, _monitor}, _timeout} = upload, message, size, {bytes, check_at}) do
    send(pid, message)
    bytes = bytes - size - @overhead

    if bytes > 0 and System.monotonic_time(:millisecond) < check_at,
      do: {:cont, {bytes, check_at}},
      else: request_room(upload, :more)
  end

  defp request_room({stream, timeout}, request) do
    case StreamProcess.call(stream, request, timeout) do
      {:more, bytes} -> {:cont, granted(bytes)}
      reply -> {:halt, reply}
    end
  end

  defp granted(bytes), do: {bytes, System.monotonic_time(:millisecond) + @check_interval}
end

defmodule MyShop.Odd.Gonode.Transport do
  @moduledoc false

  alias Elixir.MyShop.Odd.Gonode.Deadline
  alias Elixir.MyShop.Odd.Gonode.Servers
  alias Elixir.MyShop.Odd.Gonode.Settings

  @type request :: atom() | tuple()

  @type options :: keyword()

  @spec call(Settings.client(), request(), options()) :: term()
  def call(client, request, options \\ []) do
    dispatch(client, request, put_timeout(client, options))
  end

  @spec with_timeout(Settings.client(), timeout(), (-> result)) :: result when result: var
  def with_timeout(client, timeout, fun) do
    key = {__MODULE__, client.module}
    outer = Process.put(key, Settings.timeout!(client, :timeout, timeout))

    try do
      fun.()
    after
      if outer, do: Process.put(key, outer), else: Process.delete(key)
    end
  end

  @spec put_timeout(Settings.client(), options()) :: options()
  def put_timeout(client, options) do
    Keyword.put(options, :timeout, Process.get({__MODULE__, client.module}, options[:timeout]))
  end

  @spec dispatch(Settings.client(), request(), options()) :: term()
  def dispatch(client, request, options) do
    settings = Settings.read!(client)
    timeout = options[:timeout] || settings.timeout
    connect_timeout = min(settings.connect_timeout, timeout)

    try_servers(%{
      client: client,
      request: request,
      repeat: options[:repeat],
      opens: options[:opens],
      has_alternatives: false,
      servers: settings.servers,
      deadline: Deadline.new(timeout),
      connect_timeout: connect_timeout,
      connect_deadline: Deadline.new(connect_timeout)
    })
  end

  defp try_servers(call) do
    configured = Settings.servers!(call.client, call.servers)
    ordered = Servers.order(configured)

    case try_each(ordered, [], %{call | has_alternatives: length(ordered) > 1}, :unavailable) do
      {{:reply, reply}, _call} -> reply
      {:overloaded, _call} -> {:error, :overloaded}
      {:unavailable, call} -> retry(configured, call)
    end
  end

  # Servers with a full connection are set aside. They are tried last, as soon as they have room.
  defp try_each([], [], call, outcome), do: {outcome, call}

  defp try_each([], full, call, outcome) do
    case Servers.await_room(full, call.deadline) do
      nil -> {outcome, call}
      server -> try_one(server, [], List.delete(full, server), call, outcome)
    end
  end

  defp try_each([server | others], full, call, outcome) do
    if call.has_alternatives and Servers.full?(server),
      do: try_each(others, [server | full], call, outcome),
      else: try_one(server, others, full, call, outcome)
  end

  defp try_one(server, others, full, call, outcome) do
    case if(available?(server, call), do: deliver(server, call), else: :unavailable) do
      {:reply, {:error, :overloaded}} -> try_each(others, full, call, :overloaded)
      {:reply, reply} -> {{:reply, reply}, call}
      :unavailable -> try_each(others, full, call, outcome)
      :lost -> try_each(others, full, restart_waiting(call), outcome)
    end
  end

  # If there is only one server, the request may as well wait for it there.
  defp available?(server, %{client: client, deadline: deadline} = call) do
    Servers.available?(client, server, deadline) and
      (not call.has_alternatives or Servers.responds?(client, server, deadline))
  end

  defp deliver(server, %{repeat: repeat} = call) do
    {:reply, GenServer.call(server, call.request, Deadline.remaining(call.deadline))}
  catch
    :exit, {:noproc, _} ->
      Servers.mark_unavailable(call.client, server)
      :unavailable

    :exit, {{:nodedown, _}, _} when repeat ->
      :lost

    :exit, {:timeout, _} = reason ->
      if call.opens, do: close_late_stream(server)
      Servers.start_ping(call.client, server)
      :erlang.raise(:exit, reason, __STACKTRACE__)
  end

  # The reply with the pid of a stream may have just missed the timeout. Servers that don't know
  # this system message refuse it, and their reply goes to a process that has exited.
  defp close_late_stream(server) do
    nobody = {spawn(fn -> :ok end), make_ref()}
    Process.send(server, {:system, nobody, {:timed_out, self()}}, [:noconnect])
  end

  defp restart_waiting(call) do
    %{call | connect_deadline: min(call.deadline, Deadline.new(call.connect_timeout))}
  end

  # No server is running, perhaps because the service is restarting.
  defp retry(servers, %{client: client} = call) do
    left = Deadline.remaining(call.connect_deadline)

    cond do
      reason = Servers.unreachable(client, servers) ->
        exit({:noproc, reason})

      # An attempt that has no time to finish would exit with :timeout, as if the call had run.
      left > 0 and Deadline.remaining(call.deadline) > 200 ->
        Process.sleep(min(left, 100))
        try_servers(call)

      servers == [] ->
        exit({:noproc, "there are no servers: is a node of the process group connected?"})

      true ->
        tried = Enum.map(servers, &{&1, Servers.diagnose(client, &1)})
        exit({:noproc, {client.module, :call_service, [call.request, [servers: tried]]}})
    end
  end
end

defmodule MyShop.Odd.Gonode.Settings do
  @moduledoc false

  @type client :: %{
          required(:module) => module(),
          required(:app) => atom(),
          required(:service) => atom(),
          required(:node) => node() | {module(), atom(), list()},
          optional(:program) => map()
        }

  @type t :: %{servers: term(), timeout: timeout(), connect_timeout: timeout()}

  @keys [:servers, :timeout, :connect_timeout]

  @spec read!(client()) :: t()
  def read!(client) do
    config = Application.get_env(client.app, client.module, [])
    unless Keyword.keyword?(config), do: invalid!(client, "expected a keyword list", config)
    for {key, _value} <- config, key not in @keys, do: check_unknown_key!(client, key, config)

    timeout = timeout!(client, :timeout, Keyword.get(config, :timeout, 5000))

    wait =
      Keyword.get(config, :connect_timeout, if(timeout == :infinity, do: 5000, else: timeout))

    %{
      servers: Keyword.get(config, :servers, fn -> [{client.service, default_node(client)}] end),
      timeout: timeout,
      connect_timeout: timeout!(client, :connect_timeout, wait)
    }
  end

  @spec default_node(client()) :: node()
  def default_node(%{node: {module, function, args}}), do: apply(module, function, args)
  def default_node(%{node: node}), do: node

  @spec timeout!(client(), atom(), term()) :: timeout()
  def timeout!(_client, _key, :infinity), do: :infinity
  def timeout!(_client, _key, value) when is_integer(value) and value >= 0, do: value

  def timeout!(client, key, value) do
    expected = "expected #{inspect(key)} to be a number of milliseconds or :infinity"
    invalid!(client, expected, value)
  end

  @spec servers!(client(), term()) :: [GenServer.server()]
  def servers!(client, fun) when is_function(fun, 0), do: servers!(client, fun.() || [])

  def servers!(client, all) when is_list(all) or is_struct(all) do
    Enum.map(all, &server!(client, &1))
  end

  def servers!(client, {module, fun, args})
      when module != :via and is_atom(fun) and is_list(args) do
    servers!(client, apply(module, fun, args) || [])
  end

  def servers!(client, server), do: [server!(client, server)]

  defp server!(_client, pid) when is_pid(pid), do: pid
  defp server!(_client, name) when is_atom(name) and name != nil, do: name
  defp server!(_client, {:global, _name} = server), do: server
  defp server!(_client, {:via, module, _name} = server) when is_atom(module), do: server
  defp server!(_client, {name, node} = server) when is_atom(name) and is_atom(node), do: server

  defp server!(client, other) do
    invalid!(client, "expected :servers to contain servers as in GenServer.call/3", other)
  end

  # An application may keep its own keys here, unless they look like a mistake: a key resembles a
  # setting, or `:servers` is missing.
  defp check_unknown_key!(client, key, config) do
    similar? = Enum.any?(@keys, &(String.jaro_distance("#{&1}", "#{key}") > 0.8))

    if similar? or not Keyword.has_key?(config, :servers) do
      invalid!(client, "expected one of the settings #{inspect(@keys)}", key)
    end
  end

  @spec invalid!(client(), String.t(), term()) :: no_return()
  defp invalid!(client, expected, value) do
    raise ArgumentError, "#{inspect(client.module)}: #{expected}, got: #{inspect(value)}"
  end
end

defmodule MyShop.Odd.Gonode.StreamProcess do
  @moduledoc false

  @type t :: {pid(), pid()}

  @spec monitor(pid()) :: t()
  def monitor(pid) do
    caller = self()
    {pid, spawn(fn -> keep_exit_reason(Process.monitor(pid), Process.monitor(caller)) end)}
  end

  @spec call(t(), term(), timeout()) :: term()
  def call({pid, monitor}, request, timeout) do
    GenServer.call(pid, request, timeout)
  catch
    :exit, {reason, call} ->
      case exit_reason(reason, node(pid), monitor) do
        :shutdown -> :shutdown
        reason -> exit({reason, call})
      end
  end

  @spec close(t()) :: true
  def close({pid, monitor}) do
    Process.exit(monitor, :kill)
    Process.exit(pid, :shutdown)
  end

  defp keep_exit_reason(stream_ref, caller_ref) do
    receive do
      {:DOWN, ^caller_ref, _, _, _} -> :ok
      :report -> receive do: ({:DOWN, ^stream_ref, _, _, reason} -> exit({:stream, reason}))
    end
  end

  defp exit_reason(reason, node, monitor) when reason in [:noproc, {:nodedown, node}] do
    ref = Process.monitor(monitor)
    send(monitor, :report)

    receive do
      {:DOWN, ^ref, _, _, {:stream, :noconnection}} -> {:nodedown, node}
      {:DOWN, ^ref, _, _, {:stream, earlier_reason}} -> earlier_reason
      {:DOWN, ^ref, _, _, _} -> reason
    end
  end

  defp exit_reason(reason, _node, _monitor), do: reason
end

defmodule MyShop.Odd.Gonode.Deadline do
  @moduledoc false

  @type t :: integer() | :infinity

  @spec new(timeout()) :: t()
  def new(:infinity), do: :infinity
  def new(timeout), do: System.monotonic_time(:millisecond) + timeout

  @spec remaining(t()) :: timeout()
  def remaining(:infinity), do: :infinity
  def remaining(deadline), do: max(deadline - System.monotonic_time(:millisecond), 0)
end

defmodule MyShop.Odd.Gonode.Servers do
  @moduledoc false

  alias Elixir.MyShop.Odd.Gonode.Deadline
  alias Elixir.MyShop.Odd.Gonode.Settings

  # Callers wait for a ping only until it is this many milliseconds old.
  @ping_wait 1000

  @type t :: pid() | {atom(), node()}

  @spec order([GenServer.server()]) :: [t()]
  def order([server]), do: List.wrap(GenServer.whereis(server))

  def order(servers) do
    {connected, others} =
      servers
      |> Enum.map(&GenServer.whereis/1)
      |> Enum.reject(&is_nil/1)
      |> Enum.split_with(&connected?(node_of(&1)))

    connected ++ others
  end

  @spec available?(Settings.client(), t(), Deadline.t()) :: boolean()
  def available?(client, server, deadline) do
    node = node_of(server)

    cond do
      node == node() -> true
      Process.whereis(watcher(client, node)) && connected?(node) -> true
      connected?(node) -> start_watcher(client, server, deadline)
      child?(client, node) or not addressable?(node) -> false
      true -> start_watcher(client, server, deadline)
    end
  end

  @spec full?(t()) :: boolean()
  def full?(server), do: probe(node_of(server), [:nosuspend]) == :nosuspend

  @spec await_room([t()], Deadline.t()) :: t() | nil
  def await_room(servers, deadline) do
    senders =
      Map.new(servers, fn server ->
        {pid, ref} = spawn_monitor(fn -> probe(node_of(server), []) end)
        {ref, {pid, server}}
      end)

    first =
      receive do
        {:DOWN, ref, _, _, _} when is_map_key(senders, ref) -> elem(senders[ref], 1)
      after
        patience(deadline) -> nil
      end

    for {ref, {pid, _server}} <- senders do
      Process.demonitor(ref, [:flush])
      Process.exit(pid, :kill)
    end

    first
  end

  @spec start_ping(Settings.client(), t()) :: :ok
  def start_ping(client, server), do: start_ping(client, node_of(server), @ping_wait)

  @spec responds?(Settings.client(), t(), Deadline.t()) :: boolean()
  def responds?(client, server, deadline) do
    with pid when is_pid(pid) <- Process.whereis(ping(client, node_of(server))),
         {:dictionary, dictionary} <- Process.info(pid, :dictionary) do
      wait = Deadline.remaining(dictionary[:wait_until] || Deadline.new(@ping_wait))
      ref = Process.monitor(pid)
      responded? = down?(ref, min(wait, patience(deadline)))
      Process.demonitor(ref, [:flush])
      responded? and connected?(node_of(server))
    else
      nil -> true
    end
  end

  @spec mark_unavailable(Settings.client(), t()) :: :ok
  def mark_unavailable(client, server) do
    if pid = Process.whereis(watcher(client, node_of(server))), do: Process.exit(pid, :kill)
    :ok
  end

  @spec unreachable(Settings.client(), [GenServer.server()]) :: String.t() | nil
  def unreachable(client, servers) do
    cond do
      Node.alive?() or not Enum.all?(servers, &on_other_node?/1) -> nil
      Enum.any?(servers, &child?(client, node_of(&1))) -> child_not_running(client)
      true -> "this node has no name: use --name or --sname, or Node.start/1"
    end
  end

  @spec diagnose(Settings.client(), GenServer.server()) :: String.t()
  def diagnose(client, server) do
    case GenServer.whereis(server) do
      nil -> "no process is registered under this name"
      found -> diagnose_node(client, node_of(found))
    end
  end

  defp start_watcher(client, server, deadline) do
    caller = self()
    timeout = min(Deadline.remaining(deadline), 1000)
    {pid, ref} = spawn_monitor(fn -> watch(client, server, caller, timeout) end)

    receive do
      {^pid, :running} ->
        Process.demonitor(ref, [:flush])
        true

      {:DOWN, ^ref, _, _, _} ->
        false
    end
  end

  # The monitor connects to the node if necessary. If the server is not running, the monitor
  # fires before the node responds to the request that follows it.
  defp watch(client, server, caller, timeout) do
    node = node_of(server)
    ref = Process.monitor(server)
    response = :rpc.call(node, :erlang, :node, [], timeout)

    if response != {:badrpc, :nodedown} and connected?(node) and not down?(ref, 0) do
      if response == {:badrpc, :timeout}, do: start_ping(client, node, @ping_wait - timeout)
      first? = register(self(), watcher(client, node))
      send(caller, {self(), :running})
      first? and down?(ref, :infinity)
    end
  end

  # The process exits when the node responds or disconnects. It is registered before this function
  # returns, so that the caller's next request finds it.
  defp start_ping(client, node, wait) do
    if node != node() and connected?(node) and Process.whereis(ping(client, node)) == nil do
      pid =
        spawn(fn ->
          Process.put(:wait_until, Deadline.new(wait))
          :rpc.call(node, :erlang, :node, [])
        end)

      register(pid, ping(client, node)) or Process.exit(pid, :kill)
    end

    :ok
  end

  # On Go and Erlang nodes, rex ignores this message. One for an unknown name would count as lost.
  defp probe(node, _options) when node == node(), do: :ok
  defp probe(node, options), do: :erlang.send({:rex, node}, :probe, [:noconnect | options])

  defp patience(deadline), do: div(min(Deadline.remaining(deadline), 2 * @ping_wait), 2)

  defp down?(ref, timeout) do
    receive do
      {:DOWN, ^ref, _, _, _} -> true
    after
      timeout -> false
    end
  end

  defp register(pid, name) do
    Process.register(pid, name)
  rescue
    ArgumentError -> false
  end

  defp watcher(client, node), do: Module.concat(client.module, node)

  defp ping(client, node), do: Module.concat([client.module, "Ping", node])

  defp connected?(node), do: node == node() or node in Node.list(:connected)

  # A Go program that this node runs opens the connection itself.
  defp child?(client, node), do: is_tuple(client.node) and node == Settings.default_node(client)

  # Erlang logs an error for each attempt to connect a short node name with a long one.
  defp addressable?(node) do
    case :net_kernel.longnames() do
      true -> String.contains?(host_of(node), [".", ":"])
      false -> not String.contains?(host_of(node), ".")
      _not_alive -> false
    end
  end

  defp on_other_node?({name, node}), do: name != :global and node != node()
  defp on_other_node?(server), do: is_pid(server) and node(server) != node()

  defp node_of({_name, node}), do: node
  defp node_of(pid), do: node(pid)

  defp host_of(node), do: node |> Atom.to_string() |> String.split("@") |> List.last()

  defp diagnose_node(client, node) do
    cond do
      Process.whereis(ping(client, node)) -> "#{node} has not responded since a timeout"
      probe(node, [:nosuspend]) == :nosuspend -> "the connection to #{node} is full"
      connected?(node) -> "#{node} is connected, but this service is not running on it"
      child?(client, node) -> child_not_running(client)
      not Node.alive?() -> "this node has no name"
      not addressable?(node) -> "#{node()} cannot connect to #{node}: short and long names differ"
      true -> diagnose_connection(node, host_of(node))
    end
  end

  defp diagnose_connection(node, host) do
    case :rpc.call(node(), :net_adm, :names, [String.to_charlist(host)], 1000) do
      {:ok, names} ->
        running = Enum.map(names, fn {name, _port} -> "#{name}@#{host}" end)

        if "#{node}" in running,
          do: "#{node} is running, but the connection failed: do the cookies match?",
          else: "#{node} is not running"

      {_error, reason} ->
        "#{node} is not running, or its host is unreachable (epmd: #{inspect(reason)})"
    end
  end

  defp child_not_running(client) do
    "the Go program is not running: has a supervisor started #{inspect(client.module)}?"
  end
end
