package node

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"strings"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/etf"
)

// probeName returns an error if a listed node is unreachable or has a different name. Other problems are left for the real
// handshake to report.
func (n *Node) probeName(ctx context.Context, listed string) error {
	own, err := n.askName(ctx, listed)
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok {
		return err
	}
	if e.Kind == handshake.ErrNotAllowed { // the node accepts no probes
		if c := n.connectedAt(ctx, listed); c != nil && string(c.Name) != listed {
			return wrongName(listed, string(c.Name))
		}
	}
	if e.Kind == handshake.ErrTimeout { // the real handshake would only time out again
		e.Peer = listed
		return err
	}
	if own == "" || own == listed {
		return nil
	}
	e.Peer, e.Hint = listed, "" // both fields were based on the hostless name that askName uses
	return err
}

// askName starts a handshake with a listed node, and aborts it as soon as the node has sent its name. It returns that name,
// or "", and the error that ended the attempt. It introduces itself under a different name, so that the peer doesn't treat
// the probe as a second connection.
func (n *Node) askName(ctx context.Context, listed string) (own string, err error) {
	// Use the same name in every attempt, because each new name would leak an atom on the peer.
	self := fmt.Sprintf("probe-%08x-%s", crc32.ChecksumIEEE([]byte(listed)), n.cfg.Name)
	return n.askNameAs(ctx, listed, etf.Atom(self))
}

// identify is like askName, but falls back to this node's real name if the peer accepts only certain names.
func (n *Node) identify(ctx context.Context, listed string) (own string, err error) {
	own, err = n.askName(ctx, listed)
	if errors.Is(err, handshake.ErrNotAllowed) {
		return n.askNameAs(ctx, listed, n.name)
	}
	return own, err
}

// askNameAs implements askName, with self as the name of this node.
func (n *Node) askNameAs(ctx context.Context, listed string, self etf.Atom) (own string, err error) {
	err = n.dialFrom(ctx, self, etf.Atom(listed), n.probeHandshake(ctx, self, listed))
	if e, ok := errors.AsType[*handshake.Error](err); ok {
		return e.Other, err
	}
	return "", err
}

// probeHandshake returns a handshake function that introduces this node as self, and fails as soon as the peer has sent its
// real name.
func (n *Node) probeHandshake(ctx context.Context, self etf.Atom, peer string) func(net.Conn) error {
	alive, _, _ := strings.Cut(peer, "@") // without the host, the expected name matches no real one
	i := handshake.Initiator{
		Self: dist.Hello{Name: self, Flags: n.cfg.Flags, Creation: n.creation},
		Peer: etf.Atom(alive), Cookie: n.cfg.Cookie, StepTimeout: n.cfg.SetupTime,
	}
	return func(nc net.Conn) error {
		_, err := i.Handshake(ctx, nc)
		return err
	}
}

// checkNameKind returns a handshake function that only reads the peer's real name, and always fails. It is used when this
// node has a short name and the peer was found by IP address, which doesn't reveal whether the peer's name is short or
// long. If it turns out to be long, the function returns the error mixedNames.
func (n *Node) checkNameKind(ctx context.Context, self etf.Atom, peer string, mixedNames error) func(net.Conn) error {
	probe := n.probeHandshake(ctx, self, peer)
	return func(nc net.Conn) error {
		err := probe(nc)
		e, named := errors.AsType[*handshake.Error](err)
		if named && e.Other != "" && dist.CompareNames(n.cfg.Name, e.Other) != nil {
			return mixedNames
		}
		return err
	}
}
