defmodule Shop.DatabaseTest do
  use ExUnit.Case

  test "the tables work without a cluster" do
    write = fn ->
      :mnesia.write({:customers, 1, "Ada"})
      :mnesia.write({:orders, 1, :tea})
    end

    assert :mnesia.transaction(write) == {:atomic, :ok}
  end

  test "a running node can't be retired" do
    assert_raise RuntimeError, ~r/Only a node that is down/, fn ->
      Shop.Database.retire(node())
    end
  end
end
