// Package dist implements the Erlang distribution protocol for package node, which most programs should use instead. It
// handles one connection to another node. Package handshake establishes such connections.
//
//   - Conn is a live connection. Serve is its receive loop, Send and Post queue signals, Close and Abort close it.
//   - Signal is one control message with its payload: a message, an exit, a link, a monitor, a spawn request and so on.
//   - Flags are the features a node supports. The features both nodes support determine how signals are encoded.
//
// A Conn is closed by Close, by Abort, by an error from the handler, or by the network or the peer. Serve, Err and
// later sends return the first cause as a *ConnError, and Reason returns the Erlang name for that cause. As in OTP, a
// peer that violates the protocol is disconnected.
//
// Lengths announced by the peer are checked against the limits in Config before memory is allocated. The send queue
// is also bounded: when it is full, Send blocks. Post does not block, and closes the connection if the queue exceeds a
// much higher limit.
//
// The caller is responsible for tracking links and monitors, and for deciding which nodes to connect to.
//
// The protocol is described in "Distribution Protocol" and "External Term Format" of the ERTS user's guide.
//
// Ergo implements the same protocol as erlang23 in ergo.services/proto. gonode doesn't use that module, because with real Erlang
// nodes, its commit 99030f9 delivers the messages of one sender out of order, answers net_adm:ping/1 with pang, makes
// global:sync/0 hang on the Erlang side, doesn't answer rpc or erpc, and reduces exit reasons to an atom.
//
// The following notes add what Erlang nodes expect from a peer, and what breaks them. They were checked against real nodes
// running OTP 23.2.6, 25.2.3, 27.3.4.1 and 29.1.1, unless a statement names fewer releases. Information about OTP 24, 26
// and 28 comes from OTP's source code. The other parts of the protocol are documented in the packages that implement them:
// epmd, etf, handshake, tlsdist, global, pg, and those in node/internal.
//
// A node must send global_name_server and pg scopes only the messages that internal/otp/protected allows.
//
// # Frames
//
// Frames have a distribution header if both nodes set DIST_HDR_ATOM_CACHE or FRAGMENTS. A frame with the wrong layout
// closes the connection, and so does a fragment that arrives out of order. Other signals may arrive between the fragments
// of a message. Deliver those signals first, and deliver the message when its last fragment arrives.
//
// Ticks are frames of length 0, and the guide does not mention them. An Erlang node sends a tick if it has sent nothing
// else for a quarter of net_ticktime, which is 15 seconds by default. It closes the connection if it receives nothing for
// 60 to 75 seconds. Do the same, and do not reply to ticks. Nodes do not exchange their net_ticktime, so if a peer sends
// ticks more often than you do, increase your rate to match.
//
// Flow control is not part of the protocol, so a node cannot ask its peer to pause. If your node stops reading, the Erlang
// node queues its output. Once 1 MiB is queued (erl +zdbbl), it suspends the processes that send to your node. Before OTP
// 26, these can include net_kernel and global_name_server.
//
// # Control messages
//
// Accept the old operations 2, 3, 8, 12, 13, 18 and 21 regardless of the negotiated flags. Erlang nodes use them for
// signals that were sent before the connection was established.
//
// If a message carries a trace token (seq_trace), include a token in the reply, because a message without one clears the
// token of its receiver. Erlang nodes do not validate tokens, so send only valid ones. node/internal/process/trace.go
// explains how their serial numbers advance.
//
// # Receiver duties
//
// A node must respond to these signals:
//
//   - LINK to a process that does not exist: {24, To, From} with the reason noproc.
//   - MONITOR_P of a process that does not exist: {28, To, From, Ref} with the reason noproc. To is the pid or name from
//     the signal.
//   - UNLINK_ID: {36, Id, To, From}, even if the link or the process does not exist.
//   - SPAWN_REQUEST: {31, Ref, From, Flags, Pid} before any other signal from the new process, or {31, Ref, From, 0,
//     Reason} if the process cannot start. Respond regardless of the options.
//   - Any other signal to a process, name or alias that does not exist: no response.
//
// If a visible node does not respond to MONITOR_P, then global:set_lock/1, global:trans/2, gen_server:multi_call/2 and
// net_adm:ping/1 hang forever on the Erlang nodes.
//
// A monitor by name applies to the process that holds the name when the signal arrives. When a connection closes, its links
// and monitors fire with the reason noconnection. After that, deliver nothing more from that connection, even if the node
// reconnects.
//
// OTP 23.2 does not support UNLINK_ID. Send it UNLINK (4), which is not acknowledged. This release also loses the signals
// of processes that exit while the connection is busy: when 64 processes each sent 1.5 MB and then exited, up to three of
// the exits were not reported.
//
// # What closes a connection
//
// An Erlang node closes the connection and logs an error when it receives:
//
//   - an unknown operation: 5 on all releases, 4 from OTP 26 on, 33 and 35 on OTP 23.2, and 37 before OTP 28;
//   - a link, unlink, monitor, demonitor or exit signal whose sender is a process on a third node;
//   - EXIT, UNLINK or UNLINK_ID for a process from an earlier incarnation of that node. The pid of such a process has a
//     different creation, so compare the creation before you send;
//   - UNLINK_ID with the ID 0;
//   - the exit of a process that it asked your node to spawn, before the reply to that spawn request (checked on OTP 25, 27
//     and 29);
//   - a term that it cannot decode, unless the receiving process does not exist. Such terms include compressed terms,
//     infinite floats, NaN, maps with duplicate keys (before OTP 27, 0.0 and -0.0 are the same key), native records before
//     OTP 29, and identifiers that are too large.
//
// In your own pids, use 15 bits for ID and 13 bits for Serial, which all releases accept. Do not make up identifiers for
// other nodes. This package and package etf refuse to send anything in the list above, except for made-up pids that are too
// large only for OTP 25. etf/identity.go has the limits.
package dist
