package gossip

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"gonode/internal/util/syserr"
)

// NetworkError describes a failed network operation.
type NetworkError struct {
	Op   string // what failed, such as "join 230.1.1.251 on eth0"
	Hint string // the likely cause and remedy; empty if unknown
	Err  error  // the underlying error
}

// Error implements error.
func (e *NetworkError) Error() string {
	text := fmt.Sprintf("gossip: %s: %v", e.Op, e.Err)
	if e.Hint != "" {
		text += ": " + e.Hint
	}
	return text
}

// Unwrap returns the underlying error.
func (e *NetworkError) Unwrap() error { return e.Err }

// noMulticastHint is the advice for networks without multicast.
const noMulticastHint = "try broadcast_only, or another strategy such as epmd, dns or kubernetes"

func listenError(port int, err error) error {
	e := &NetworkError{Op: fmt.Sprintf("listen on UDP port %d", port), Err: err}
	switch {
	case syserr.Is(err, syscall.EADDRINUSE):
		e.Hint = fmt.Sprintf("another program uses the port and doesn't share it: "+
			"find it with `ss -ulpn sport = :%d`, or use another port on all nodes", port)
	case errors.Is(err, os.ErrPermission):
		e.Hint = "ports below 1024 need privileges: use another port on all nodes"
	}
	return e
}

func joinError(group, name string, err error) error {
	e := &NetworkError{Op: fmt.Sprintf("join %s on %s", group, name), Err: err}
	switch {
	case syserr.Is(err, syscall.ENODEV, syscall.EADDRNOTAVAIL, syscall.EOPNOTSUPP):
		e.Hint = "the interface doesn't support multicast: use another one, or " + noMulticastHint
	case syserr.Is(err, syscall.ENOBUFS, syscall.ENOMEM):
		e.Hint = "the system's limit on multicast memberships has been reached: " +
			"set the interfaces to use, or raise net.ipv4.igmp_max_memberships"
	}
	return e
}

func sendError(where string, err error) error {
	e := &NetworkError{Op: "send to " + where, Err: err}
	switch {
	case syserr.Is(err, syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.ENETDOWN):
		e.Hint = "check that the interface is up and has an address; in containers and clouds, " + noMulticastHint
	case errors.Is(err, os.ErrPermission):
		e.Hint = "a firewall on this host is blocking it"
	}
	return e
}

func errNoDestinations() error {
	return &NetworkError{
		Op:   "send",
		Err:  errors.New("no interface can be used"),
		Hint: "use an interface with an IPv4 address and multicast, or " + noMulticastHint,
	}
}
