package phoenix_test

import (
	"context"
	"fmt"
	"log"

	"gonode/node"
	"gonode/phoenix"
)

type Order struct {
	SKU   string
	Count int
}

type Meta struct{ Status string }

func ExamplePubSub() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "go@10.0.0.5"})
	if err != nil {
		log.Fatal(err)
	}
	app, err := phoenix.Open(n)
	if err != nil {
		log.Fatal(err)
	}
	ps := app.PubSub("MyApp.PubSub")

	// A message goes to LiveViews and other processes.
	if err := ps.Broadcast(ctx, "orders", Order{"nut", 3}); err != nil {
		log.Print(err)
	}
	// An event goes to the browsers that have joined the channel.
	if err := ps.BroadcastEvent(ctx, "orders", "new", Order{"bolt", 2}); err != nil {
		log.Print(err)
	}

	orders := ps.Subscribe(ctx, "orders")
	for msg := range orders.All() {
		var order Order
		if err := msg.Decode(&order); err != nil {
			log.Print(err)
			continue
		}
		fmt.Println(msg.Event, order)
	}
	fmt.Println(orders.Err(), orders.Dropped())
}

func ExamplePresence() {
	var app *phoenix.App // from phoenix.Open
	ctx := context.Background()

	presence := app.Presence("MyAppWeb.Presence")
	me, err := presence.Track(ctx, "room:42", "geo", Meta{Status: "idle"})
	if err != nil {
		log.Fatal(err)
	}
	defer me.Close()
	if err := me.Update(ctx, Meta{Status: "busy"}); err != nil {
		log.Print(err)
	}

	var present map[string]struct{ Metas []Meta }
	err = presence.List(ctx, "room:42", &present)
	fmt.Println(present, err)
}
