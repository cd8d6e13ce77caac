package observe

import (
	"context"
	"fmt"
	"net"
	"strings"

	"gonode/etf"
)

// etop traces the node that it displays, to measure how long each process runs. It always does so on OTP 27, and by default
// on other releases. To start tracing, dbg spawns its do_relay function on that node and waits for a reply. (Before OTP 25,
// dbg sent the function as code instead.) A Go node produces no traces, but etop still needs a TCP port to connect to.

// relay implements dbg:do_relay/2 from OTP 25.
func (t *tools) relay(ctx context.Context, parent etf.PID, tracer any) error {
	return t.trace(ctx, parent, tracer, etf.Tuple{etf.Atom("started"), self(ctx)})
}

// relaySession implements dbg:do_relay/3 from OTP 27 and later.
func (t *tools) relaySession(ctx context.Context, _ any, parent etf.PID, tracer any) error {
	return t.trace(ctx, parent, tracer, etf.Tuple{etf.Atom("started"), self(ctx), t.node.Runtime().MakeRef()})
}

// trace sends the "started" message to parent, and blocks until parent exits. If tracer specifies a TCP port, trace
// listens on it in the meantime.
func (t *tools) trace(ctx context.Context, parent etf.PID, tracer any, started etf.Tuple) error {
	ctx, stop, err := t.whileAlive(ctx, parent)
	if err != nil {
		return err
	}
	defer stop()
	if port, ok := tracePort(tracer); ok {
		host, _, _ := net.SplitHostPort(t.node.Addr().String())
		// Connections are never accepted, as there is nothing to send. If the port is in use, another etop session
		// probably opened it, which works just as well.
		if ln, err := net.Listen("tcp", net.JoinHostPort(host, fmt.Sprint(port))); err == nil {
			defer ln.Close()
		}
	}
	if err := t.node.Send(ctx, parent, started); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// tracePort extracts Port from {port, dbg:trace_port(ip, {Port, QueueSize})}. dbg:trace_port returns a fun, so Port has to
// be read from the fun's captured variables.
func tracePort(tracer any) (port uint16, ok bool) {
	var r struct {
		_    struct{} `etf:"tuple=port"`
		Open etf.Fun
	}
	if etf.Convert(tracer, &r) != nil || len(r.Open.Free) != 2 {
		return 0, false
	}
	err := etf.Convert(r.Open.Free[1], &port)
	return port, err == nil
}

// localhost implements net_adm:localhost/0. It returns the host to which etop connects.
func (t *tools) localhost() []rune {
	_, host, _ := strings.Cut(t.node.Name(), "@")
	return []rune(host)
}
