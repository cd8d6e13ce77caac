package dist

import (
	"errors"
	"fmt"

	"gonode/etf"
)

var (
	// ErrClosed means that the connection is closed. Errors from Send and Post then wrap both ErrClosed and the cause. An
	// error that reports that the peer closed the connection also wraps ErrClosed.
	ErrClosed = errors.New("connection closed")

	// ErrDisconnect is the cause when this node closes the connection without specifying one.
	ErrDisconnect = errors.New("disconnected by this node")

	// ErrOverload is the cause when Post finds that the send queue is over its limit.
	ErrOverload = errors.New("send queue full, since the peer reads too slowly")

	// ErrHostTimeout is the cause when the peer's host has been unreachable for Config.HostTimeout.
	ErrHostTimeout = errors.New("host timeout")

	// ErrUnsupported means that a signal was not sent because the peer doesn't support it. The connection remains usable.
	ErrUnsupported = errors.New("not supported by the peer")

	// ErrStale means that an exit or unlink signal is addressed to a process of an earlier incarnation of the peer. The
	// signal is not sent, because OTP would close the connection on receiving it. Only signals to a BEAM are checked; see
	// [Flags.IsBEAM].
	ErrStale = errors.New("process of an earlier incarnation of the peer")
)

// Reasons for closing a connection, as reported in nodedown messages (see net_kernel:monitor_nodes/2).
const (
	ReasonConnectionClosed etf.Atom = "connection_closed"
	ReasonDisconnect       etf.Atom = "disconnect"
	ReasonTickTimeout      etf.Atom = "net_tick_timeout"
	ReasonTickFailed       etf.Atom = "send_net_tick_failed"
)

// ConnError describes why a connection was closed. Serve and Err return it, and the errors from later sends wrap it.
type ConnError struct {
	Peer   etf.Atom // the node at the other end
	Reason etf.Atom // Erlang's nodedown_reason
	Err    error    // the cause
}

// Error implements error.
func (e *ConnError) Error() string { return fmt.Sprintf("connection to %s: %v", string(e.Peer), e.Err) }

// Unwrap returns Err.
func (e *ConnError) Unwrap() error { return e.Err }

// Reason returns Erlang's nodedown_reason for an error from Serve, Err, Send or Post. This is the Reason of the
// *ConnError that err wraps, or connection_closed if there is none. If err is nil, Reason returns "".
func Reason(err error) etf.Atom {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*ConnError](err); ok && e.Reason != "" {
		return e.Reason
	}
	return ReasonConnectionClosed
}
