defmodule Gonode.Program do
  @moduledoc "A Go program in a Mix project: its executable, its node name and its OS process."

  alias Gonode.Parent

  @typedoc """
  The program's source is in `:dir`, relative to the project of `:app`.

  `:fingerprint` identifies the functions and types that a module was generated from, and
  `:remedy` tells the user how to regenerate it.
  """
  @type t :: %{
          required(:app) => atom(),
          required(:name) => String.t(),
          required(:dir) => Path.t(),
          required(:fingerprint) => String.t() | nil,
          optional(:remedy) => String.t()
        }

  @type status :: integer() | :unknown | :not_connected | {:error, term()}

  # Unlike priv, ebin is separate for each Mix environment. Before Elixir 1.12, a file in it is no
  # longer executable after mix release has copied it.
  @built_dir if Version.match?(System.version(), ">= 1.12.0"), do: "ebin", else: "priv/native"

  @doc """
  Returns the program's node name, such as `web1_shop_stock@host` on the node `web1@host`.

  It begins with this node's name, which makes it the greater of the two. Erlang therefore prefers
  the program's connection if both nodes connect at once.
  """
  @spec node_name(t()) :: node()
  def node_name(program) do
    [name, host] = :binary.split(Atom.to_string(node()), "@")
    parts = Enum.dedup([name, Atom.to_string(program.app), program.name])

    parts =
      cond do
        Parent.default_name?() -> parts ++ [System.pid()]
        parts == [name] -> [name, "go"]
        true -> parts
      end

    :"#{Enum.join(parts, "_")}@#{host}"
  end

  @doc "Returns where Mix builds the executable, relative to the application's directory."
  @spec built_path(t()) :: Path.t()
  def built_path(program), do: Path.join(@built_dir, file_name(program))

  @doc "Returns where a user may put the executable, relative to the project or the application."
  @spec prebuilt_path(t()) :: Path.t()
  def prebuilt_path(program), do: Path.join("priv/native", file_name(program))

  @doc "Returns the name of the executable."
  @spec file_name(%{:name => String.t(), optional(atom()) => term()}) :: String.t()
  def file_name(program) do
    if match?({:win32, _}, :os.type()), do: program.name <> ".exe", else: program.name
  end

  @doc "Returns the path of the executable at run time."
  @spec path(t()) :: Path.t()
  def path(program) do
    built = Application.app_dir(program.app, built_path(program))
    prebuilt = Application.app_dir(program.app, prebuilt_path(program))
    if not File.exists?(built) and File.exists?(prebuilt), do: prebuilt, else: built
  end

  @doc "Returns a value that differs between builds of an executable, or `nil` if it is missing."
  @spec build_id(Path.t()) :: binary() | nil
  def build_id(path) do
    # Go writes a hash of the build near the beginning of the file.
    case File.open(path, &IO.binread(&1, 32_768)) do
      {:ok, header} when is_binary(header) -> :erlang.md5(header)
      _ -> nil
    end
  end

  @doc "Starts an executable as a port, and returns the port and the OS process ID."
  @spec open(Path.t(), [String.t()], [{charlist(), charlist()}]) ::
          {:ok, port(), integer() | nil} | {:error, term()}
  def open(path, args, env) do
    options = [:binary, :exit_status, :stderr_to_stdout, args: args, env: env]
    port = Port.open({:spawn_executable, path}, options)
    {:os_pid, os_pid} = Port.info(port, :os_pid) || {:os_pid, nil}
    {:ok, port, os_pid}
  catch
    :error, reason -> {:error, reason}
  end

  @doc "Kills an OS process."
  @spec kill(integer() | nil) :: :ok
  def kill(os_pid) do
    command = if match?({:win32, _}, :os.type()), do: "taskkill /F /PID", else: "kill -KILL"
    if os_pid, do: :os.cmd(~c"#{command} #{os_pid}")
    :ok
  end

  @doc "Explains why a program has exited. `silent?` means that it never connected or printed."
  @spec explain_exit(Path.t(), status(), boolean()) :: String.t()
  def explain_exit(path, status, silent?)

  # If exec fails, the status is the error number: ENOENT or ENOEXEC.
  def explain_exit(path, 2, true) do
    "the Go program exited with status 2: is the dynamic loader of #{path} missing? " <>
      "Build it on the system that runs it, or with CGO_ENABLED=0"
  end

  def explain_exit(path, 8, true) do
    "the Go program exited with status 8: was #{path} built for another platform? " <>
      "Check GOOS and GOARCH"
  end

  def explain_exit(path, {:error, :enotdir}, _silent?) do
    "can't run #{path}: an escript cannot contain a Go program; use mix release"
  end

  def explain_exit(path, {:error, :enoent}, _silent?) do
    "can't run #{path}: :enoent\n" <>
      "The Go program has not been built. With go in the PATH, run mix compile, " <>
      "or mix deps.compile if the program belongs to a dependency."
  end

  def explain_exit(path, {:error, :eacces}, _silent?) do
    "can't run #{path}: :eacces\nIf it has lost its permissions, run chmod +x on it."
  end

  def explain_exit(path, {:error, reason}, _silent?), do: "can't run #{path}: #{inspect(reason)}"
  def explain_exit(_path, :unknown, _silent?), do: "the Go program has exited or disconnected"

  def explain_exit(_path, :not_connected, _silent?) do
    "the Go program didn't connect; does it call daemon.Main?"
  end

  def explain_exit(_path, status, _silent?), do: "the Go program exited with status #{status}"
end
