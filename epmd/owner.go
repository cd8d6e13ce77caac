package epmd

import (
	"bytes"
	"context"
	"fmt"
)

// Owner describes the process that is acting as epmd. The zero value represents Erlang's own epmd.
type Owner struct {
	Program string // the name of the Go program
	PID     int    // its process ID
	Node    string // the node that embeds the server, which stops with it; empty for a standalone server
}

// String returns a human-readable description.
func (o Owner) String() string {
	switch {
	case o == Owner{}:
		return "Erlang's epmd"
	case o.Node == "":
		return fmt.Sprintf("%s's epmd (process %d)", o.Program, o.PID)
	}
	return fmt.Sprintf("epmd in node %s (%s, process %d)", o.Node, o.Program, o.PID)
}

// ownerLine is the extra line that a Server adds to its response to reqDump. epmd -dump prints it
// after the nodes.
const ownerLine = "served by %q, process %d, node %q\n"

// Owner returns the process that is acting as epmd. The host must be the local host, because epmd rejects this
// request from other hosts.
func (c *Client) Owner(ctx context.Context, host string) (Owner, error) {
	return c.ask(ctx, "find the owner of epmd", host, newRequest(reqDump, nil), parseDump)
}

// appendDump appends the response to reqDump, in the format of Erlang's epmd, followed by
// ownerLine.
func appendDump(dst []byte, port uint16, nodes []Node, owner Owner) []byte {
	dst = appendNames(dst, port, nil)
	for _, n := range nodes {
		dst = fmt.Appendf(dst, "active name     <%s> at port %d\n\x00", n.Name, n.Port)
	}
	return fmt.Appendf(dst, ownerLine, owner.Program, owner.PID, owner.Node)
}

func parseDump(b []byte) (owner Owner, err error) {
	if len(b) < 4 {
		return Owner{}, fmt.Errorf("%w: %.20q", errProtocol, b)
	}
	i := bytes.LastIndex(b, []byte("served by "))
	if i < 0 {
		return Owner{}, nil
	}
	if _, err := fmt.Sscanf(string(b[i:]), ownerLine, &owner.Program, &owner.PID, &owner.Node); err != nil {
		return Owner{}, fmt.Errorf("%w: %.80q", errProtocol, b[i:])
	}
	return owner, nil
}
