package events_test

import (
	"context"
	"fmt"

	"gonode/etf"
	"gonode/events"
)

func ExampleHub_Subscribe() {
	var hub events.Hub // normally the result of node.Node.Events
	hub.Publish(events.NodeUp{Node: "a@127.0.0.1"})

	sub := hub.Subscribe(context.Background())
	hub.Publish(events.NodeUp{Node: "b@127.0.0.1"})
	hub.Publish(events.NodeDown{Node: "a@127.0.0.1", Reason: etf.Atom("connection_closed")})
	hub.Close()

	for ev := range sub.All() {
		switch ev := ev.(type) {
		case events.NodeUp:
			fmt.Println("up", ev.Node)
		case events.NodeDown:
			fmt.Println("down", ev.Node, ev.Reason)
		case events.Synced:
			fmt.Println("members:", ev.Members)
		}
	}
	fmt.Println(sub.Err())
	// Output:
	// up a@127.0.0.1
	// members: 1
	// up b@127.0.0.1
	// down a@127.0.0.1 'connection_closed'
	// events: subscription closed
}

func ExampleDiscovery() {
	var hub events.Hub
	sub := hub.Subscribe(context.Background(), events.Discovery())
	hub.Publish(events.StrategyFailed{Source: "dns", Reason: "SERVFAIL"})
	hub.Publish(events.Decision{Kind: "kept", Node: "a@127.0.0.1", Reason: "the source failed"})
	hub.Close()
	for ev := range sub.All() {
		switch ev := ev.(type) {
		case events.Decision:
			fmt.Println(ev.Kind, ev.Node, "because", ev.Reason)
		case events.StrategyFailed:
			fmt.Println(ev.Source, "failed:", ev.Reason)
		}
	}
	// Output:
	// dns failed: SERVFAIL
	// kept a@127.0.0.1 because the source failed
}
