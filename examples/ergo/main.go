// Command ergo runs an Ergo application on a Go node. Its supervisor starts a pool of actors that count words, and an
// actor that logs which nodes join and leave:
//
//	go run ./examples/ergo --name ergo@127.0.0.1
//
// Elixir calls the pool like a GenServer. In a shell started with iex --name shop@127.0.0.1:
//
//	iex> GenServer.call({:words, :"ergo@127.0.0.1"}, %{text: "to be or not to be"})
//	{:ok, %{"be" => 2, "not" => 1, "or" => 1, "to" => 2}}
package main

import (
	"context"

	"ergo.services/ergo/gen"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{Start: start})
}

func start(_ context.Context, n *node.Node) error {
	name, err := n.Runtime().ApplicationLoad(app{})
	if err != nil {
		return err
	}
	n.Require("supervisor") // the health check fails if the supervisor gives up
	return n.Runtime().ApplicationStart(name, gen.ApplicationOptions{})
}
