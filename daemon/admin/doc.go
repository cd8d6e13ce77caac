// Package admin shows the state of a running node over HTTP, for operators and monitoring. It can't change anything
// on any node, and its responses contain no cookies or secrets.
//
//	GET /                 a page that shows the cluster
//	GET /healthz          200 if the node works, otherwise 503
//	GET /readyz           200 if there are enough members and the node isn't leaving, otherwise 503 with the reason
//	GET /metrics          metrics for Prometheus
//	GET /members          members, missing nodes and gaps in the mesh, as JSON
//	GET /history          CPU, memory and longest mailbox of each node in the last hour, as JSON
//	GET /inside/{node}    its largest and busiest processes, tables and queues, as JSON; it is asked every 10 s at most
//	GET /events           a stream of server-sent events; to resume it, send Last-Event-ID or since=ID
//	DELETE /gone/{node}   dismisses a node that has gone for good; only for users of this host
//	GET /explain/{node}   why a node is connected or not, as JSON, or as text with format=text
//
// The field "v" is the version of the JSON. New fields don't change it.
//
// A gap is a pair of groups of nodes that aren't connected to each other, although this node is connected to all of
// them. Gaps are updated with the round-trip times, and leave out nodes that came up in the last 10 seconds.
//
// # Events
//
// The stream begins with a nodeup with "initial": true for each connected node, and the event synced. Each nodeup and
// nodedown follows as it happens. With event=all, it also has the decisions of discovery.
//
// A client that reconnects with Last-Event-ID, as browsers do, or since=ID gets the events that it missed. If the node
// no longer has them, it sends reset and starts again with the connected nodes. With since=recent, the stream begins
// with all events that the node still has. A client that reads too slowly gets skipped with the number of missed
// events, and then the latest state of each node.
//
// There is no authentication and no TLS. Everyone who can reach the Server sees the names, addresses and errors of
// nodes, and the names of their processes, tables and queues. Listen on the loopback interface or a unix socket, or use
// a reverse proxy.
package admin
