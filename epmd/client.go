package epmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"gonode/internal/util/hostname"
)

// defaultTimeout is shorter than the 7 seconds that Erlang nodes allow for setting up a connection.
const defaultTimeout = 5 * time.Second

// A Client sends requests to epmd. The zero value is ready to use. Its methods take the name or IP address of the
// host on which epmd runs. As in Erlang, they use the loopback address if that is this machine's own name and doesn't
// resolve. They are safe for concurrent use, and their errors are of type *Error.
type Client struct {
	// Port is the port of epmd. If zero, DefaultPort is used.
	Port int

	// Timeout limits each request, including the time to connect. If zero, 5 seconds is used.
	Timeout time.Duration

	dial dialFunc // set by tests
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Lookup returns the node registered under name, which is the part of a node name before the @. If there is no such
// node, the error wraps ErrNotFound.
func (c *Client) Lookup(ctx context.Context, host, name string) (Node, error) {
	op := "look up " + name
	if err := checkName(name); err != nil {
		return Node{}, &Error{Op: op, Addr: c.addr(host), Reason: ReasonInvalid, Err: err}
	}
	return c.ask(ctx, op, host, newRequest(reqLookup, []byte(name)), func(response []byte) (Node, error) {
		port, err := parseLookup(response)
		if err != nil {
			return Node{}, err
		}
		return Node{Name: name, Port: port}, nil
	})
}

// Names returns all registered nodes.
func (c *Client) Names(ctx context.Context, host string) ([]Node, error) {
	return c.ask(ctx, "list the nodes", host, newRequest(reqNames, nil), parseNames)
}

var errRefused = errors.New("nodes are still registered, or this epmd is embedded in a node")

// Kill stops epmd, like epmd -kill. The request is accepted only from the same host, and only while no nodes are
// registered.
func (c *Client) Kill(ctx context.Context, host string) error {
	_, err := c.ask(ctx, "stop epmd", host, newRequest(reqKill, nil), func(response []byte) (any, error) {
		switch string(response) {
		case killed:
			return nil, nil
		case notKilled:
			return nil, errRefused
		}
		return nil, fmt.Errorf("%w: %.20q", errProtocol, response)
	})
	return err
}

// ask sends a request, reads the response until EOF, and returns the result of parse. This works for every request except
// a registration, whose connection stays open.
func (c *Client) ask[T any](ctx context.Context, op, host string, request []byte, parse func([]byte) (T, error)) (result T, err error) {
	conn, err := c.send(ctx, op, host, request, func(conn io.Reader) error {
		response, err := io.ReadAll(io.LimitReader(conn, maxResponse+1))
		switch {
		case err != nil:
			return err
		case len(response) == 0:
			return io.ErrUnexpectedEOF
		case len(response) > maxResponse:
			return fmt.Errorf("%w: more than %d bytes", errProtocol, maxResponse)
		}
		result, err = parse(response)
		return err
	})
	if err != nil {
		return result, err
	}
	return result, conn.Close()
}

// opRegister is the prefix of Error.Op for registrations.
const opRegister = "register "

// register registers a node for as long as the returned connection is open. host must be this host.
func (c *Client) register(ctx context.Context, host string, n Node) (conn net.Conn, creation uint32, err error) {
	op := opRegister + n.Name
	if err := checkName(n.Name); err != nil {
		return nil, 0, &Error{Op: op, Addr: c.addr(host), Reason: ReasonInvalid, Err: err}
	}
	conn, err = c.send(ctx, op, host, newRequest(reqRegister, appendNode(nil, n)), func(conn io.Reader) (err error) {
		creation, err = readRegistered(conn)
		return err
	})
	return conn, creation, err
}

// send sends a request and reads the response with the given callback. It returns the connection, which is still open.
func (c *Client) send(ctx context.Context, op, host string, request []byte, read func(io.Reader) error) (net.Conn, error) {
	conn, err := c.exchange(ctx, host, request, read)
	if err == nil {
		return conn, nil
	}
	reason := reasonOf(ctx, err)
	callerTimedOut := reason == ReasonTimeout && ctx.Err() != nil
	if reason == ReasonCanceled || callerTimedOut {
		err = withCause(err, context.Cause(ctx))
	}
	return nil, &Error{Op: op, Addr: c.addr(host), Reason: reason, Err: err}
}

// exchange does the work of send, and returns plain errors.
func (c *Client) exchange(ctx context.Context, host string, request []byte, read func(io.Reader) error) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.Timeout, defaultTimeout))
	defer cancel()
	conn, err := c.connect(ctx, c.addr(host))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	_, err = conn.Write(request)
	if err == nil {
		err = read(conn)
	}
	interrupted := !stop()
	if interrupted && err == nil {
		err = ctx.Err() // the AfterFunc has set a deadline in the past, so conn is unusable
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Client) connect(ctx context.Context, address string) (net.Conn, error) {
	if c.dial != nil {
		return c.dial(ctx, "tcp", address)
	}
	return new(hostname.Resolver).Dial(ctx, address)
}

// addr returns the address of epmd. An IPv6 address may be in brackets.
func (c *Client) addr(host string) string {
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	return net.JoinHostPort(host, strconv.Itoa(cmp.Or(c.Port, DefaultPort)))
}
