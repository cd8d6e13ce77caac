// Package hooks implements the --hook flag of package daemon; most programs don't need it and should subscribe with
// package events instead. It runs a program, or calls a webhook, for each event of a node.
//
// The value of the --hook flag is a list of events, "=", and a program or URL. For example, "nodedown:shop@*=page --to
// ops" runs page when a node named shop goes down. "*" matches all events. If the events are omitted, the hook handles
// nodeup and nodedown.
//
// The events problem and solved report the results of the health checks, and naming one of them turns the checks on. A
// hook that selects "*" or decision doesn't turn them on, and receives these events as decisions of those kinds.
//
// A [Hook] consists of a [Filter] that selects events, and a program or URL. A [Runner] runs hooks. Each hook has its
// own queue and workers, so a hook that hangs delays neither the node nor other hooks. When a queue is full, events are
// coalesced by node, and the skipped events are counted.
//
// On standard input, a program receives either the event as JSON or the list of members; see [Input]. It also receives
// the following environment variables, which are empty if they don't apply to the event.
//
//	GONODE_EVENT                nodeup, nodedown, problem, solved, decision, strategy_failed or strategy_recovered
//	GONODE_EVENT_HOOK           the name of the hook
//	GONODE_EVENT_SELF           the node that runs the hook
//	GONODE_EVENT_NODE           the node that the event is about
//	GONODE_EVENT_HIDDEN         whether that node is hidden: true or false
//	GONODE_EVENT_INITIAL        true if the node was up before the hook started
//	GONODE_EVENT_CREATION       the creation of the node
//	GONODE_EVENT_CONNECTION_ID  the ID of the connection
//	GONODE_EVENT_REASON         the reason for a nodedown (as an Erlang term), a decision or a strategy failure
//	GONODE_EVENT_ERROR          the error in plain text
//	GONODE_EVENT_KIND           the kind of a decision
//	GONODE_EVENT_SOURCE         the topology that a decision or a strategy event is about
//	GONODE_EVENT_TEXT           the decision in plain text
//	GONODE_EVENT_SEQ            the sequence number of the event
//	GONODE_EVENT_TIME           the time of the event
//	GONODE_EVENT_MEMBERS        the number of nodes that are up
//
// The program also inherits the environment of this process, except variables that may hold secrets (GONODE_COOKIE,
// GONODE_HOOK, GONODE_OPTION, GONODE_SET and GONODE_APP_*) and those that systemd sets for this process only. It runs
// in its own process group, which is killed after Hook.Timeout. The last 2 KiB of its output are logged: at debug level
// if it succeeds, and as a warning if it fails.
//
// A webhook receives the same JSON in a POST request. Requests that fail with a network error or with status 408, 429
// or 5xx are retried with backoff. If the hook has a secret, the Gonode-Signature-256 header contains "sha256="
// followed by the hex-encoded HMAC-SHA256 of the body.
package hooks
