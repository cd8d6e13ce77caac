# The Elixir side of the tests in values_test.go.

defmodule Decimal do
  # A stand-in for the Decimal library, with the same fields.
  defstruct sign: 1, coef: 0, exp: 0

  # Behaves like Decimal.new/1 for the values that the tests use.
  def new("NaN"), do: %__MODULE__{coef: :NaN}
  def new("-" <> text), do: %{new(text) | sign: -1}

  def new(text) do
    [number, exponent] = String.split(text <> "E0", "E") |> Enum.take(2)
    [whole, fraction] = String.split(number <> ".", ".") |> Enum.take(2)
    %__MODULE__{coef: String.to_integer(whole <> fraction), exp: String.to_integer(exponent) - String.length(fraction)}
  end
end

# Stand-ins for Postgrex's structs, with the same fields and defaults.
defmodule Postgrex.Interval, do: defstruct(months: 0, days: 0, secs: 0, microsecs: 0)
defmodule Postgrex.Range, do: defstruct(lower: nil, upper: nil, lower_inclusive: true, upper_inclusive: true)
defmodule Postgrex.Point, do: defstruct(x: nil, y: nil)

defmodule Values do
  defmodule Record do
    defstruct ~w(text name data int big float flag maybe null at second naive day clock took timeout price maybe_price tags days opts addr
                 user_ids scores by_id point inner)a
  end

  # Returns a value from Go, after checking that Elixir's own constructors build the same value.
  def echo(value) do
    own = rebuild(value)
    if own === value, do: value, else: raise("#{inspect(value, structs: false)} should be #{inspect(own, structs: false)}")
  end

  def eval(expression), do: expression |> Code.eval_string() |> elem(0)

  # Returns the same regular expression every time. Since OTP 28, two compilations of it aren't equal.
  def regex do
    regex = :persistent_term.get(:regex, ~r/a+/i)
    :persistent_term.put(:regex, regex)
    regex
  end

  # Returns true if the expression evaluates to value, and the inspected value otherwise.
  def same(expression, value), do: eval(expression) === value || inspect(value, structs: false)

  defp rebuild(%DateTime{} = t), do: t |> DateTime.to_iso8601() |> DateTime.from_iso8601() |> elem(1)
  defp rebuild(%NaiveDateTime{} = t), do: t |> NaiveDateTime.to_iso8601() |> NaiveDateTime.from_iso8601!()
  defp rebuild(%Date{} = d), do: d |> Date.to_iso8601() |> Date.from_iso8601!()
  defp rebuild(%Time{} = t), do: t |> Time.to_iso8601() |> Time.from_iso8601!()
  defp rebuild(%Duration{} = d), do: d |> Map.from_struct() |> Map.to_list() |> Duration.new!()
  defp rebuild(%MapSet{} = s), do: MapSet.new(s, &rebuild/1)
  defp rebuild(%module{} = s), do: struct!(module, s |> Map.from_struct() |> rebuild())
  defp rebuild(%{} = m), do: Map.new(m, fn {k, v} -> {rebuild(k), rebuild(v)} end)
  defp rebuild(l) when is_list(l), do: Enum.map(l, &rebuild/1)
  defp rebuild(t) when is_tuple(t), do: t |> Tuple.to_list() |> rebuild() |> List.to_tuple()
  defp rebuild(other), do: other
end
