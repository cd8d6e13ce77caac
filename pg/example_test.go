package pg_test

import (
	"context"
	"fmt"
	"log"

	"gonode/epmd"
	"gonode/etf"
	"gonode/node"
	"gonode/pg"
)

// In this example, a process joins a group and receives a message that is sent to all members. From Erlang,
// the message would be sent with [Pid ! <<"hello">> || Pid <- pg:get_members(<<"workers">>)].
func Example() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "go@127.0.0.1", Listen: "127.0.0.1:0", EPMD: epmd.None})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())
	groups, err := pg.Open(n, "pg")
	if err != nil {
		log.Fatal(err)
	}
	box, err := n.Mailbox("")
	if err != nil {
		log.Fatal(err)
	}

	groups.Join("workers", box.PID())
	for _, pid := range groups.Members("workers") {
		n.Send(ctx, pid, "hello")
	}
	msg, err := box.Receive(ctx)
	fmt.Printf("%s %v\n", msg.Body, err)
	// Output: hello <nil>
}

// In this example, a service joins a group when it starts, and leaves it automatically before its node stops.
// Elixir can then call a random instance of the service:
//
//	GenServer.call(Enum.random(:pg.get_members("geo")), %{ip: "10.0.0.9"})
func Example_service() {
	var n *node.Node // from node.Start
	locate := func(_ context.Context, request struct{ IP string }) (string, error) { return "Bern", nil }

	groups, err := pg.Open(n, "pg")
	if err != nil {
		log.Fatal(err)
	}
	err = node.Serve(n, "geo", locate, node.OnStart(func(pid etf.PID) { groups.Join("geo", pid) }))
	fmt.Println(err)
}

// In this example, a program calls any one of the nodes that are ready to handle calls. docs/routing.md shows how
// an Elixir or Erlang application joins the group, and leaves it before it stops.
func ExampleScope_Pick() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "go@127.0.0.1", Listen: "127.0.0.1:0", EPMD: epmd.None})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())
	groups, err := pg.Open(n, "pg")
	if err != nil {
		log.Fatal(err)
	}
	// This node stands in for the web nodes.
	box, _ := n.Mailbox("")
	groups.Join(etf.Atom("web"), box.PID())
	n.Export("Elixir.Shop.Catalog", "count_products", func() int { return 3 })

	web, err := groups.Pick(ctx, etf.Atom("web"))
	if err != nil {
		log.Fatal(err)
	}
	var count int
	err = n.RPC(ctx, string(web.Node), "Elixir.Shop.Catalog", "count_products", &count)
	fmt.Println(count, err)
	// Output: 3 <nil>
}
