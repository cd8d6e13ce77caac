# uploads_test.go runs this file, with the service files on files@127.0.0.1 and full@127.0.0.1, and
# its module. The argument is the directory that the service serves. It contains examples.exs, which
# has the Elixir examples from the manual, and the controller from examples/files.
#
# The tests run in order, because the last one disconnects the node.
ExUnit.start(timeout: :infinity, seed: 0)

[dir] = System.argv()
File.cd!(dir)
File.write!("README.md", :crypto.strong_rand_bytes(3_000_000))

defmodule UploadsTest do
  use ExUnit.Case
  alias Shop.Files

  @compile {:no_warn_undefined, ShopWeb.FileController}
  @files {:files, :"files@127.0.0.1"}
  @full {:files, :"full@127.0.0.1"}

  setup do
    use_servers(@files)
    %{data: File.read!("README.md")}
  end

  test "a binary may be larger than max_frame", %{data: data} do
    assert Files.checksum(data) == sha(data)
    assert_no_messages()
  end

  test "any Enumerable of iodata can be uploaded", %{data: data} do
    {:ok, device} = StringIO.open("a\nb")
    assert Files.checksum(File.stream!("README.md", 65_536)) == sha(data)
    assert Files.checksum(IO.binstream(device, :line)) == sha("a\nb")
    assert Files.checksum([["a", ?b], "", ?c]) == sha("abc")
    assert Files.checksum([]) == sha("")
    assert Files.checksum(Files.download("README.md")) == sha(data)
    assert_no_messages()
  end

  test "the examples in the manual work", %{data: data} do
    Code.eval_file("examples.exs")
    assert File.read!("copy.md") == data

    controller = ShopWeb.FileController
    conn = %{type: "application/octet-stream", unread: data, status: nil, sent: ""}
    {:ok, sum} = sha(data)
    assert %{unread: "", status: 200, sent: ^sum} = controller.upload(conn, %{})
    form = %{conn | type: "multipart/form-data; boundary=x", unread: ""}
    file = struct(Plug.Upload, path: "README.md")
    assert %{status: 200, sent: ^sum} = controller.upload(form, %{"file" => file})
    assert %{status: 415} = controller.upload(form, %{"other" => file})
    assert %{status: 200, sent: ^data} = controller.download(conn, %{"name" => "README.md"})
    assert %{status: 404} = controller.download(conn, %{"name" => "missing"})
    assert_no_messages()
  end

  test "the source is enumerated in the calling process" do
    me = self()

    rows =
      Stream.map(1..10_000, fn id ->
        assert self() == me
        %{id: id}
      end)

    assert Files.sum(rows) == {:ok, 50_005_000}
    assert_no_messages()
  end

  test "an invalid or oversized item fails the upload", %{data: data} do
    assert {:error, {:badarg, "sum: rows[1]: " <> _}} = Files.sum([%{id: 1}, %{id: "two"}])
    assert {:error, {:badarg, "an item of " <> _}} = Files.sum([%{id: 1, padding: data}])
    assert_no_messages()
  end

  test "a fast or slow source is halted when the function returns early" do
    assert Files.head(3, endless(0)) == {:ok, [1, 2, 3]}
    assert_received {:halted, _}
    assert Files.head(1, endless(500)) == {:ok, [1]}
    assert_received {:halted, _}
    assert_no_messages()
  end

  test "an error or a panic ends an endless upload" do
    assert Files.refuse(Stream.cycle(["x"])) == {:error, "not today"}
    assert {{{:panic, "on fire"}, _}, _} = catch_exit(Files.crash(Stream.cycle(["x"])))
    assert_no_messages()
  end

  test "the caller is at most one window ahead of a function that doesn't read" do
    counter = :counters.new(1, [])

    counted =
      Stream.repeatedly(fn ->
        :counters.add(counter, 1, 1)
        :binary.copy("x", 1000)
      end)

    assert {:timeout, _} = catch_exit(Files.with_timeout(1500, fn -> Files.ignore(counted) end))
    assert :counters.get(counter, 1) < 40
    assert_no_messages()
  end

  test "an overloaded server consumes nothing, so the next server gets all the data" do
    assert {:upload, _, _} = GenServer.call(@full, {:ignore, :upload}, 60_000)
    source = Stream.each(["a", "b"], fn _ -> send(self(), :enumerated) end)

    use_servers(@full)
    assert Files.checksum(source) == {:error, :overloaded}
    use_servers([@full, @files])
    assert Files.checksum(source) == sha("ab")
    for _ <- 1..2, do: assert_received(:enumerated)
    assert_no_messages()
  end

  test "the upload is aborted when the source raises" do
    assert_raise RuntimeError, "no disk", fn -> watch(fn -> raise "no disk" end) end
    assert_no_messages()
  end

  test "the upload is aborted when the caller is killed" do
    {_, ref} = spawn_monitor(fn -> watch(fn -> Process.exit(self(), :kill) end) end)
    assert_receive {:DOWN, ^ref, _, _, :killed}, 60_000
  end

  test "the upload is aborted when the connection is lost" do
    disconnect = fn ->
      ref = Process.monitor(@files)
      Node.disconnect(:"files@127.0.0.1")
      receive do: ({:DOWN, ^ref, _, _, _} -> "y")
    end

    assert {{:nodedown, _}, _} = catch_exit(watch(disconnect))
    assert_no_messages()
  end

  defp use_servers(servers),
    do: Application.put_env(:shop, Files, servers: servers, timeout: 60_000)

  defp sha(data), do: {:ok, :crypto.hash(:sha256, data)}

  defp assert_no_messages, do: assert(Process.info(self(), :messages) == {:messages, []})

  # Counts up forever, with a pause before each number, and sends a message when it is halted.
  defp endless(pause) do
    next = &(Process.sleep(pause) && {[&1], &1 + 1})
    Stream.resource(fn -> 1 end, next, &send(self(), {:halted, &1}))
  end

  # Uploads one chunk, waits until Go has read it, and then calls interrupt.
  defp watch(interrupt) do
    {:ok, reads} = Files.reads()

    Files.watch(
      Stream.map([1, 2], fn
        1 ->
          "x"

        2 ->
          await(fn -> Files.reads() == {:ok, reads + 1} end)
          interrupt.()
      end)
    )
  end

  defp await(done), do: done.() || (Process.sleep(1) && await(done))
end
