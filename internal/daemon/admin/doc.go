// Package admin implements a node's HTTP API, which package daemon starts.
// The API exposes the state of a running node to operators and monitoring systems. It has no
// endpoint that reconfigures or controls a node, and its responses don't include the cookie or the secrets in the
// configuration.
//
// docs/deployment.md describes the probes, and docs/http.md the other routes and the event stream.
//
// A gap is a pair of node groups that aren't connected to each other, even though this node is connected to both. Gaps
// are found by querying the nodes periodically, and exclude nodes that came up in the last 10 seconds.
//
// # Security
//
// The Server provides neither authentication nor TLS. It shows the names, addresses and errors of nodes, and the names
// of their processes, tables and queues. Other hosts therefore get only probes and metrics, unless Config.Public is set.
package admin
