// Package phoenix connects Go programs to Phoenix applications. A program can subscribe and broadcast to the topics
// of a Phoenix.PubSub:
//
//	app, err := phoenix.Open(n)
//	ps := app.PubSub("MyApp.PubSub")
//
//	for msg := range ps.Subscribe(ctx, "room:42").All() {
//		if err := msg.Decode(&order); err != nil {
//			log.Print(err)
//		}
//	}
//	err = ps.Broadcast(ctx, "room:42", order)                  // to LiveViews and other processes
//	err = ps.BroadcastEvent(ctx, "room:42", "new_msg", order)  // to browsers that have joined a channel
//
// It can also track itself in a Phoenix.Presence and list who is present:
//
//	presence := app.Presence("MyAppWeb.Presence")
//	me, err := presence.Track(ctx, "room:42", "geo", Meta{Status: "idle"})
//	err = me.Update(ctx, Meta{Status: "busy"})
//	err = presence.List(ctx, "room:42", &present)
//
// No changes are needed on the Elixir side. The application can use phoenix_pubsub 2.0 or later with any pool_size,
// but it must use the default adapter, Phoenix.PubSub.PG2. The Go node may be hidden.
//
// Messages travel directly from node to node, so a broadcast reaches only the nodes that the sender is connected to.
// As in Elixir, a message that a node misses is not redelivered.
package phoenix
