package node_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	"gonode/events"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/epmd"
)

// This program connects to the nodes on its host, and prints those that join and leave until it is interrupted. To try
// it, run erl -name shop@127.0.0.1.
func Example_cluster() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	n, err := node.Start(ctx, node.Config{
		Name:       "go@127.0.0.1",
		Topologies: strategy.Sources(&epmd.Strategy{Local: true}),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())

	// A subscription begins with a NodeUp for each node that is already connected.
	for event := range n.Events().Subscribe(ctx, events.VisibleOnly()).All() {
		switch event := event.(type) {
		case events.NodeUp:
			fmt.Println(event.Node, "is up")
		case events.NodeDown:
			fmt.Println(event.Node, "is down:", event.Reason)
		}
	}
}
