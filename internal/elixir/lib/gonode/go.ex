defmodule Gonode.Go do
  @moduledoc "Runs the go command."

  @type env :: [{String.t(), String.t()}]

  @doc "Runs the go command in `dir`, and returns its output."
  @spec run(Path.t(), [String.t()], env()) :: {:ok | :error, String.t()}
  def run(dir, args, env) do
    {output, status} = System.cmd("go", args, cd: dir, env: env, stderr_to_stdout: true)
    {if(status == 0, do: :ok, else: :error), output}
  end

  @doc "Like `run/3`, but raises if the command fails."
  @spec run!(Path.t(), [String.t()], env()) :: String.t()
  def run!(dir, args, env) do
    case run(dir, args, env) do
      {:ok, output} -> output
      {:error, output} -> raise "go #{hd(args)} failed in #{dir}:\n#{output}"
    end
  end

  @doc "Returns the values of Go's settings, which may also come from `go env -w`."
  @spec settings!(Path.t(), [String.t()]) :: [String.t()]
  def settings!(dir, names) do
    # The last lines are the values. The go command may first report that it downloads a toolchain.
    run!(dir, ["env" | names], [{"GOWORK", "off"}])
    |> String.replace_suffix("\n", "")
    |> String.split("\n")
    |> Enum.take(-length(names))
  end

  @doc """
  Returns the user's `GOFLAGS` with a default that lets Go build without a working git.

  If a flag appears twice, Go uses the later one.
  """
  @spec flags(String.t()) :: {String.t(), String.t()}
  def flags(own), do: {"GOFLAGS", "-buildvcs=false " <> own}

  @doc """
  Builds the program in `dir`. Raises if that fails.

  The executable records its Git commit, unless git fails, as in another user's repository.
  """
  @spec build!(Path.t(), Path.t(), env()) :: String.t()
  def build!(dir, output, env) do
    args = ["build", "-o", output]

    with_commit =
      Enum.map(env, fn
        {"GOFLAGS", "-buildvcs=false" <> own} -> {"GOFLAGS", own}
        other -> other
      end)

    try do
      run!(dir, args, with_commit)
    rescue
      error in RuntimeError ->
        if error.message =~ "VCS", do: run!(dir, args, env), else: reraise(error, __STACKTRACE__)
    end
  end

  @doc "Returns the environment for a build in `dir` without a workspace of ours."
  @spec env!(Path.t()) :: env()
  def env!(dir), do: Enum.map(settings!(dir, ["GOFLAGS"]), &flags/1)
end
