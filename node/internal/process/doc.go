// Package process delivers signals to and from the processes of this node: messages, calls, links and monitors, all with
// Erlang's semantics. The node has a connection to itself, so local signals take the same path as remote ones. Package
// ergo runs the processes, and package kernel provides the ones that OTP expects on every node.
//
// # The path of a call
//
// A gen_server call arrives in [Table.Signal] as two signals, a monitor and a message:
//
//  1. Relations.handleMonitor records the monitor (monitor.go). The caller cancels the call by removing it.
//  2. Table.deliver looks up the receiver of the message (signal.go), and parseEnvelope recognizes a call.
//  3. Table.call creates an [Inbound], and passes it to the [Target] of the process (call.go).
//  4. The process calls [Inbound.Reply], from any goroutine.
//
// The first three steps run in the receive loop of the connection, and never block. A call in the other direction is
// an [Outbound]: [Table.Call] sends the same two signals, and waits for the reply or the DOWN message (outbound.go).
//
// The receive loop doesn't wait for processes. It handles monitors, links and spawn requests itself, because Erlang nodes
// may hang until they get a response; see package dist.
//
// Functions that handle calls run inside [Contain], so that a panic only fails that call. Other user code, such as a
// strategy, runs in safe.Run.
//
// # Restarts without lost calls
//
// A caller cannot tell whether a call has run if the connection closes during it. So [Drainer.Drain] finishes accepted
// calls and refuses new ones with noproc, and [Drainer.Linger] keeps the connections open until no request is in flight.
// The generated module does its part in internal/elixir/lib/gonode/servers.ex. Built-in processes must answer calls until
// they exit, because the drain waits for the replies.
//
// # State
//
// A [Table] only maps pids to Targets. Each of its parts has its own state and lock:
//
//   - [Relations] holds the links and monitors.
//   - [Jobs] counts the processes that run an exported function.
//   - [Drainer] lets the node stop without losing a call.
//
// Pending calls are stored in their [peers.Conn], and fail when it closes.
package process
