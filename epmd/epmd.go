// Package epmd implements the protocol of epmd, the Erlang port mapper daemon, for package node, which most programs
// should use instead.
//
// An Erlang node normally registers its name and port with the epmd on its host, and other nodes query that epmd for
// the port before they connect. [Register] registers a node and keeps it registered, a [Client] looks up nodes, and a
// [Server] replaces epmd on hosts without Erlang.
//
// If epmd restarts, Go nodes and Erlang nodes register with it again. Erlang nodes before OTP 23.3 don't, so other
// nodes can't look up their ports until you restart them.
//
// # Protocol
//
// The following details are missing from the "EPMD Protocol" section of the ERTS User's Guide:
//
//   - A node should register even if it always initiates its connections. An Erlang node dials it whenever a
//     process sends it a message, even right after a connection has closed.
//   - HighestVersion must be 6. OTP 23 and 24 use an old handshake packet for nodes that register version 5.
//   - If the name is taken, epmd returns result 1 and a meaningless creation, and leaves the connection open.
//   - If a registered node sends any further byte, its registration is removed. ALIVE_CLOSE_REQ does not exist.
//   - A node that registers again must keep its original creation, because the creation is part of its pids.
//   - Only clients on the same host may register nodes or use DUMP, KILL and STOP. When epmd rejects a request, it
//     closes the connection.
//   - The lines of a DUMP response have the form "active name     <a> at port 5555, fd = 5\n\0".
//
// A node started with erl -erl_epmd_port 4370 does not use epmd. It listens on that port and dials other nodes on the
// same port, so each node needs its own address. A node that does not register should choose a random creation of at
// least 4.
package epmd

import (
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// DefaultPort is the port on which epmd listens unless $ERL_EPMD_PORT is set. This package does not read that
// variable.
const DefaultPort = 4369

// Node is a node that is registered with epmd.
type Node struct {
	Name string // the part of the node name before the @
	Port uint16 // the port on which the node accepts connections
}

// String returns the node as epmd -names prints it.
func (n Node) String() string { return fmt.Sprintf("name %s at port %d", n.Name, n.Port) }

// maxName is the maximum number of characters in a name.
const maxName = 255

// checkName returns an error if name can't be registered. Erlang's epmd accepts whitespace and control characters, but
// a newline in a name could forge lines in the list of nodes.
func checkName(name string) error {
	switch {
	case name == "":
		return errors.New("the name is empty")
	case !utf8.ValidString(name):
		return errors.New("the name is not valid UTF-8")
	case utf8.RuneCountInString(name) > maxName:
		return fmt.Errorf("the name is longer than %d characters", maxName)
	}
	for _, r := range name {
		if unicode.IsControl(r) || unicode.IsSpace(r) {
			return fmt.Errorf("the name contains %q", r)
		}
	}
	return nil
}
