package node_test

import (
	"context"
	"fmt"
	"log"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/node"
)

// This example starts a node, calls a function on an Elixir node and sends a message to a process there.
func Example() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "go@127.0.0.1"})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())

	var uptime string
	err = n.RPC(ctx, "shop@127.0.0.1", "Elixir.Shop", "uptime", &uptime)
	if err != nil {
		log.Fatal(err)
	}
	cart := etf.ProcessID{Name: "cart", Node: "shop@127.0.0.1"}
	if err := n.Send(ctx, cart, etf.Atom("checkout")); err != nil {
		log.Fatal(err)
	}
}

// startExampleNode starts a node that does not register with epmd.
func startExampleNode() *node.Node {
	n, err := node.Start(context.Background(), node.Config{Name: "go@127.0.0.1", Listen: "127.0.0.1:0", EPMD: epmd.None})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

// Erlang can call the exported function with rpc:call('go@127.0.0.1', calc, add, [2, 3]). Here the Go node
// calls it on itself.
func ExampleNode_Export() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	n.Export("calc", "add", func(a, b int) int { return a + b })

	var sum int
	err := n.RPC(ctx, "go@127.0.0.1", "calc", "add", &sum, 2, 3)
	fmt.Println(sum, err)
	// Output: 5 <nil>
}

// A map lookup takes far less than a millisecond, so the service can run inline. In Elixir,
// GenServer.call({:currencies, :"go@127.0.0.1"}, "CH") returns {:ok, "CHF"}.
func ExampleInline() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	currencies := map[string]string{"CH": "CHF", "JP": "JPY"}
	err := node.Serve(n, "currencies", func(_ context.Context, country string) (string, error) {
		return currencies[country], nil
	}, node.Inline())
	if err != nil {
		log.Fatal(err)
	}

	var currency string
	err = n.Call(ctx, etf.Atom("currencies"), "CH", etf.OK(&currency))
	fmt.Println(currency, err)
	// Output: CHF <nil>
}

// In Elixir, GenServer.call({:calc, :"go@127.0.0.1"}, {:add, 2, 3}) returns {:ok, 5}.
func ExampleServeMethods() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	err := node.ServeMethods(n, "calc", node.Methods{
		"add(a, b)": func(a, b int) int { return a + b },
	})
	if err != nil {
		log.Fatal(err)
	}

	var sum int
	err = n.Call(ctx, etf.Atom("calc"), etf.Tuple{etf.Atom("add"), 2, 3}, etf.OK(&sum))
	fmt.Println(sum, err)
	// Output: 5 <nil>
}

// In Elixir, GenServer.call({:greeter, :"go@127.0.0.1"}, "Ada") returns {:ok, "Hello, Ada"}.
func ExampleServe() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	node.Serve(n, "greeter", func(_ context.Context, name string) (string, error) {
		return "Hello, " + name, nil
	})

	var greeting string
	err := n.Call(ctx, etf.Atom("greeter"), "Ada", etf.OK(&greeting))
	fmt.Println(greeting, err)
	// Output: Hello, Ada <nil>
}

// counter is an actor. It handles one message at a time, so its state needs no lock.
type counter struct {
	act.Actor
	count int
}

// HandleCall handles calls such as GenServer.call({:counter, :"go@127.0.0.1"}, 5).
func (c *counter) HandleCall(_ etf.PID, _ etf.Ref, request any) (any, error) {
	var n int
	if err := etf.Convert(request, &n); err != nil {
		return err, nil // {:error, text}
	}
	c.count += n
	return c.count, nil
}

// This example implements a stateful server as an Ergo actor.
func ExampleNode_Runtime() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	n.Runtime().SpawnRegister("counter", func() gen.ProcessBehavior { return &counter{} }, gen.ProcessOptions{})

	var count int
	n.Call(ctx, etf.Atom("counter"), 2, &count)
	err := n.Call(ctx, etf.Atom("counter"), 3, &count)
	fmt.Println(count, err)
	// Output: 5 <nil>
}

// This example uses a mailbox to reply to gen_server:call({prices, 'go@127.0.0.1'}, apple).
func ExampleMailbox() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	box, err := n.Mailbox("prices")
	if err != nil {
		log.Fatal(err)
	}
	go func() { // exits when the mailbox is closed
		for {
			msg, err := box.Receive(ctx)
			if err != nil {
				return
			}
			if call, ok := msg.Body.(*node.Request); ok {
				call.Reply(3)
			}
		}
	}()

	var price int
	err = n.Call(ctx, etf.Atom("prices"), etf.Atom("apple"), &price)
	fmt.Println(price, err)
	// Output: 3 <nil>
}

// This example prints the nodes that join and leave the cluster.
func ExampleNode_Events() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	for event := range n.Events().Subscribe(ctx, events.VisibleOnly()).All() {
		switch event := event.(type) {
		case events.NodeUp:
			fmt.Println(event.Node, "is up")
		case events.NodeDown:
			fmt.Println(event.Node, "is down:", event.Reason)
		}
	}
}
