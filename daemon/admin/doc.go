// Package admin implements a node's HTTP API; most programs don't need it and should use package daemon, which starts
// the server for them. The API exposes the state of a running node to operators and monitoring systems. It has no
// endpoint that reconfigures or controls a node, and its responses don't include the cookie or the secrets in the
// configuration.
//
//	GET /                 the dashboard
//	GET /healthz          200 if the node is healthy, otherwise 503
//	GET /readyz           200 if there are enough members and the node isn't leaving, otherwise 503 with the reason
//	GET /metrics          metrics for Prometheus
//	GET /members          members, missing nodes and gaps in the mesh, as JSON
//	GET /history          CPU, memory and longest mailbox of each node over the last hour, as JSON
//	GET /inside/{node}    a node's top processes, tables and queues, as JSON; refreshed at most every 10 s
//	GET /events           a stream of server-sent events; to resume it, send Last-Event-ID or since=ID
//	DELETE /gone/{node}   dismisses a node that was removed permanently; local clients only
//	GET /explain/{node}   why a node is connected or not, as JSON, or as text with format=text
//
// The "v" field is the version of the JSON format. Adding fields doesn't change it.
//
// A gap is a pair of node groups that aren't connected to each other, even though this node is connected to both. Gaps
// are found by querying the nodes periodically, and exclude nodes that came up in the last 10 seconds.
//
// # Events
//
// The stream begins with a nodeup event with "initial": true for each connected node, followed by a synced event. After
// that, nodeup and nodedown events are sent as they occur. With event=all, the stream also includes discovery
// decisions. With event=problem,solved, it reports only the problems that the health checks find.
//
// A client that reconnects with since=ID or the Last-Event-ID header, as browsers do, receives the events it missed. If
// those events are no longer buffered, the server sends a reset event and starts over with the connected nodes. With
// since=recent, the stream begins with all buffered events. A client that reads too slowly receives a skipped event
// with the number of missed events, followed by the latest state of each node.
//
// # Security
//
// The Server provides neither authentication nor TLS. Anyone who can reach it can see the names, addresses and errors
// of nodes, and the names of their processes, tables and queues. Listen on the loopback interface or a Unix socket, or
// put a reverse proxy in front of it.
package admin
