package postgres_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/postgres"
)

// This node joins the Elixir nodes that use libcluster_postgres with the same database and channel, and prints the
// nodes that come and go.
func Example() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{
		Name:       "go@127.0.0.1",
		Cookie:     os.Getenv("RELEASE_COOKIE"),
		Topologies: strategy.Sources(&postgres.Strategy{URL: os.Getenv("DATABASE_URL"), Channel: "cluster"}),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(context.Background())

	sub := n.Events().Subscribe(ctx)
	defer sub.Close()
	for {
		event, err := sub.Next(ctx)
		if err != nil {
			return
		}
		fmt.Println(event)
	}
}

// Check validates the settings without contacting the database, and never includes the URL in an error.
func ExampleStrategy_Check() {
	s := &postgres.Strategy{URL: "ecto://shop:opensesame@db.internal/shop?pool_size=10", Channel: "cluster"}
	fmt.Println(s.Check())
	s.URL = "mysql://shop:opensesame@db.internal/shop"
	fmt.Println(s.Check())
	// Output:
	// <nil>
	// postgres: URL: want a URL that begins with postgres://, postgresql:// or ecto://
}
