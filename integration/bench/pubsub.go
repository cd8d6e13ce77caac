package main

import "context"

// pubSubPrefix marks the peers that startPubSub starts.
const pubSubPrefix = "pubsub/"

func pubSubTable(o options) *table {
	const module = "gonode_bench_pubsub:"
	return newTable("PubSub", o.beamAndGo(pubSubPrefix), []workload{
		{function: module + "broadcast_1_map", n: 40_000, name: "broadcast 1 map", unit: "k/s"},
		{function: module + "broadcast_50_maps", n: 6000, name: "broadcast 50 maps", unit: "k/s"},
		{function: module + "broadcast_1_map_to_3", n: 15_000, name: "broadcast 1 map to 3 nodes", unit: "k/s"},
		{function: module + "broadcast_50_maps_to_3", n: 3000, name: "broadcast 50 maps to 3 nodes", unit: "k/s"},
		{function: module + "broadcast_event_1_map", n: 20_000, name: "broadcast an event with 1 map", unit: "k/s"},
		{function: module + "broadcast_event_50_maps", n: 3000, name: "broadcast an event with 50 maps", unit: "k/s"},
		{function: module + "broadcasts_in_1_map", n: 40_000, name: "receive 1 map", unit: "k/s"},
		{function: module + "broadcasts_in_50_maps", n: 8000, name: "receive 50 maps", unit: "k/s"},
		{function: module + "delay_of_1", n: 3000, name: "delay of 1 subscriber", unit: "us"},
		{function: module + "delay_of_64", n: 1000, name: "delay of the last of 64 subscribers", unit: "us"},
	})
}

// startPubSub starts a peer in a separate cluster with three Erlang nodes, one of which is the driver.
func (c *cluster) startPubSub(ctx context.Context, name string) (*peer, error) {
	own, err := c.separate(ctx)
	if err != nil {
		return nil, err
	}
	own.isLast = c.isLast && c.pids[name] == 0 // only one node can write the CPU profile
	for _, receiver := range []string{"second", "third"} {
		if _, err := own.startErlang(ctx, receiver, callerCore); err != nil {
			return nil, err
		}
	}
	return own.start(ctx, name)
}
