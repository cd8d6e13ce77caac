// Package hooks implements the --hook flag of package daemon. It runs a program, or calls a webhook, for each event of a node.
//
// A [Hook] consists of a [Filter] that selects events, and a program or URL. A [Runner] runs hooks. Each hook has its
// own queue and workers, so a hook that hangs delays neither the node nor other hooks. When a queue is full, events are
// coalesced by node, and the skipped events are counted.
//
// docs/hooks.md lists the events, the variables that a program receives, and the headers and retries of webhooks.
package hooks
