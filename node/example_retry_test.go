package node_test

import (
	"context"
	"fmt"
	"log"

	"gonode/epmd"
	"gonode/etf"
	"gonode/node"
)

// In this example, a program tries one node after another, without the risk of charging a customer twice.
func ExampleSafeToRetry() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "go@127.0.0.1", Listen: "127.0.0.1:0", EPMD: epmd.None})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())
	// This node stands in for the shop that is running.
	node.Serve(n, "payments", func(context.Context, int) (string, error) { return "paid", nil })

	for _, shop := range []etf.Atom{"stopped@127.0.0.1", "go@127.0.0.1"} {
		var receipt string
		err := n.Call(ctx, etf.ProcessID{Name: "payments", Node: shop}, 100, etf.OK(&receipt))
		if node.SafeToRetry(err) {
			fmt.Println("not sent to", string(shop))
			continue
		}
		fmt.Println(receipt, err)
		break
	}
	// Output:
	// not sent to stopped@127.0.0.1
	// paid <nil>
}
