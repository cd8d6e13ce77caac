// Package ergo runs the processes of a node with Ergo. Ergo's own network is disabled, because it performs handshakes
// one at a time, so a client that sends nothing would block all others. Actors reach other nodes through the
// connections of package peers.
//
// Ergo provides the types for pids, references and names, and runs actors and their supervisors. Programs and their
// actors never see Ergo's inner node, only the [Runtime] that wraps it (wrap.go). Each method of Ergo's interfaces either
// works or returns gen.ErrUnsupported; TestErgoMethods in integration/protocol lists them all.
//
// Ergo's links and monitors can report the exit of a process before its last messages arrive. Package process implements
// its own links and monitors, which preserve the order. Actors can still use Ergo's, but lose that guarantee. This
// package keeps one Ergo monitor on each actor that was called, monitored or linked through package process. Ergo scans
// all of its monitors whenever a process exits, so stopping n such actors takes quadratic time. Services and mailboxes
// need no monitor.
//
// When an actor sends to a node for the first time, Ergo asks its registrar for a route, dials the address and runs the
// handshake of that route. The handshake isn't given the name of the peer, so each route leads to its own loopback
// port, which is open only during that dial. The handshake identifies the peer by the port, closes the socket, and
// returns the connection from package peers.
//
// These changes to Ergo would make the workarounds in this package unnecessary:
//
//   - an option to wrap processes, instead of wrapping their behaviors (wrap.go);
//   - an option to supply a transport, instead of the loopback dial (dial.go);
//   - an option to disable its signal handler, instead of ending the goroutine that starts it (Start);
//   - an option to set the creation, instead of writing its fields (creation.go);
//   - references that don't repeat, instead of replacing its aliases (alias.go);
//   - a lock in its cron, which races with its own timer (cron.go);
//   - waiting for Terminate when the node stops (stop.go);
//   - freeing the name of a process before reporting its exit (names.go);
//   - failing the calls of a pool's worker when it crashes (pool.go).
package ergo
