package await

import (
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
)

// Evidence is what the local node knows about the listed nodes that it isn't connected to.
type Evidence struct {
	// IsDiscovered is set if every strategy has returned a complete result since the booting node connected, apart from the nodes
	// on Hosts.
	IsDiscovered bool
	Hosts        []string // they are listed, but the local node can't get the names of their nodes

	// OwnName returns the name under which a node responds, or "" if it is excluded or package form judges it.
	OwnName func(name string) string

	missing map[string]node
	omitted []string
}

// A Dial describes a listed node that is missing, and the local node's last attempt to connect to it.
type Dial struct {
	IsNamed  bool // a strategy lists it by name or pattern, and not just because of its host or a heartbeat
	IsByHost bool // it stands for whatever runs on its host
	IsGuess  bool // its name is a guess for a pattern

	Began time.Time
	Err   error
}

// node is what a Dial shows. The zero value stands for a node that isn't listed.
type node struct {
	isNamed        bool
	dialedAt       time.Time
	hasRefused     bool // the node has responded. A timeout or a hangup proves nothing, because a proxy may have accepted the dial.
	isIncompatible bool // the dial would have failed for any node with the local node's cookie and kind of name
	isUnresolved   bool // its DNS query has failed. A search can't tell that from a name that doesn't exist.
}

// Add adds a node that is missing.
func (e *Evidence) Add(name string, d Dial) {
	_, host, _ := strings.Cut(name, "@")
	if failure, ok := errors.AsType[*epmd.Error](d.Err); ok && (d.IsGuess || d.IsByHost && failure.Reason != epmd.ReasonNotFound) {
		e.Hosts = append(e.Hosts, host) // no query has told what runs there
	}
	hasFailedWith := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(d.Err, kind) })
	}
	_, hasOtherKindOfName := errors.AsType[dist.NameError](d.Err)
	if e.missing == nil {
		e.missing = make(map[string]node)
	}
	e.missing[name] = node{
		isNamed:        d.IsNamed,
		dialedAt:       d.Began,
		hasRefused:     hasFailedWith(handshake.ErrCookie, handshake.ErrTLS, handshake.ErrCertificate, handshake.ErrNotAllowed),
		isIncompatible: hasOtherKindOfName || hasFailedWith(handshake.ErrCookie, handshake.ErrTLS, handshake.ErrName, handshake.ErrOldVersion),
		isUnresolved:   d.IsNamed && IsUnresolved(host, d.Err),
	}
}

// Omit leaves out the nodes that are connected to the booting node's group.
func (e *Evidence) Omit(names []string) {
	e.omitted = names
	for _, name := range names {
		delete(e.missing, name)
	}
}

func (e *Evidence) ignores(name string) bool {
	own := e.OwnName(name)
	return own == "" || slices.Contains(e.omitted, own)
}

// IsUnresolved reports whether err is a DNS query that has left open whether the host exists. systemd-resolved refuses to look up a
// name without a dot, such as that of a stopped container, so only a timeout counts for those.
func IsUnresolved(host string, err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	if !ok || lookup.IsNotFound {
		return false
	}
	return lookup.IsTimeout || strings.Contains(host, ".") || strings.Contains(lookup.Name, ".") // Name may have a search domain
}
