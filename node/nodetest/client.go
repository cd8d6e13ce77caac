package nodetest

import (
	"context"
	"errors"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node"
	"gonode/node/internal/process"
)

// client is a process on a peer that makes calls for the test. Use exitReason to convert its errors to exit reasons.
type client interface {
	call(ctx context.Context, to, request any, timeout time.Duration) (reply any, err error)
	rpc(ctx context.Context, node, module, function string, args []any) (result any, err error)
	send(ctx context.Context, to, message any) error
	monitor(ctx context.Context, to any) (wait func() error, err error) // returns once the monitor is set up
	end()
}

// mailbox is a client on a Go node.
type mailbox struct {
	node  *node.Node
	box   *node.Mailbox
	ended context.Context
	close context.CancelFunc
}

func newMailbox(n *node.Node) (client, error) {
	box, err := n.Mailbox("")
	m := &mailbox{node: n, box: box}
	m.ended, m.close = context.WithCancel(context.Background())
	return m, err
}

// withTimeout returns a context that is canceled when ctx is done, the process exits or the timeout expires.
func (m *mailbox) withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	stop := context.AfterFunc(m.ended, cancel)
	return ctx, func() { stop(); cancel() }
}

func (m *mailbox) call(ctx context.Context, to, request any, timeout time.Duration) (reply any, err error) {
	ctx, cancel := m.withTimeout(ctx, timeout)
	defer cancel()
	err = m.box.Call(ctx, to, request, &reply)
	if errors.Is(err, gen.ErrNoConnection) {
		err = &node.ExitReason{Term: etf.Tuple{etf.Atom("nodedown"), nodeOf(to)}}
	}
	return reply, err
}

// nodeOf returns the node of a process.
func nodeOf(address any) etf.Atom {
	switch address := address.(type) {
	case etf.PID:
		return address.Node
	case etf.ProcessID:
		return address.Node
	}
	return ""
}

func (m *mailbox) rpc(ctx context.Context, name, module, function string, args []any) (result any, err error) {
	ctx, cancel := m.withTimeout(ctx, callTime)
	defer cancel()
	err = m.node.RPC(ctx, name, module, function, &result, args...)
	return result, err
}

func (m *mailbox) send(ctx context.Context, to, message any) error {
	return m.box.Send(ctx, to, message)
}

func (m *mailbox) monitor(ctx context.Context, to any) (wait func() error, err error) {
	_, err = m.box.Monitor(ctx, to)
	m.node.Ping(ctx, string(nodeOf(to))) // a round trip ensures that the monitor has arrived
	return func() error {
		message, err := m.box.Receive(ctx)
		if err != nil {
			return err
		}
		return message.Body.(node.Down).Reason
	}, err
}

func (m *mailbox) end() {
	m.box.Close()
	m.close()
}

// exitReason returns the reason with which an Elixir caller would exit.
func exitReason(err error) any {
	exception, isException := errors.AsType[*node.Exception](err)
	lost, isLost := errors.AsType[*node.ConnectError](err)
	switch {
	case isException && exception.Class == "error":
		return etf.Tuple{etf.Atom("exception"), exception.Reason, exception.Stack}
	case isException && exception.Class == "exit":
		return etf.Tuple{etf.Atom("exception"), exception.Reason}
	case isException:
		return exception.Reason
	case isLost:
		return etf.Tuple{etf.Atom("nodedown"), etf.Atom(lost.Node)}
	case errors.Is(err, context.DeadlineExceeded):
		return etf.Atom("timeout")
	case errors.Is(err, context.Canceled), errors.Is(err, node.ErrMailboxClosed):
		return etf.Atom("normal")
	}
	return process.ReasonTerm(err)
}
