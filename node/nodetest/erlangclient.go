package nodetest

import (
	"context"
	"time"

	"gonode/etf"
	"gonode/node"
)

// erlangClient is a client that clients.erl runs on an Erlang node. It gets its commands from a hidden Go node.
type erlangClient struct {
	control *node.Node
	box     *node.Mailbox
	pid     etf.PID
	ended   context.Context
	close   context.CancelFunc
}

func newErlangClient(ctx context.Context, control *node.Node, name string) (client, error) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	box, err := control.Mailbox("")
	if err != nil {
		return nil, err
	}
	if err := control.Connect(ctx, name); err != nil {
		return nil, err
	}
	if err := box.Send(ctx, etf.ProcessID{Name: "nodetest", Node: etf.Atom(name)}, box.PID()); err != nil {
		return nil, err
	}
	m, err := box.Receive(ctx)
	if err != nil {
		return nil, err
	}
	c := &erlangClient{control: control, box: box}
	c.ended, c.close = context.WithCancel(context.Background())
	return c, etf.Convert(m.Body, &c.pid)
}

// run sends a command to the Erlang process and waits for its result.
func (c *erlangClient) run(ctx context.Context, command ...any) (any, error) {
	if err := c.box.Send(ctx, c.pid, etf.Tuple{c.box.PID(), etf.Atom("answer"), etf.Tuple(command)}); err != nil {
		return nil, err
	}
	return c.receive(ctx)
}

// receive waits for the next result from the Erlang process.
func (c *erlangClient) receive(ctx context.Context) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ended, cancel)()
	m, err := c.box.Receive(ctx)
	if err != nil {
		return nil, err
	}
	var answer struct {
		_      struct{} `etf:"tuple=answer"`
		Result struct {
			_     struct{} `etf:"tuple"`
			Kind  etf.Atom
			Value any
		}
	}
	if err := etf.Convert(m.Body, &answer); err != nil {
		return nil, err
	}
	if answer.Result.Kind == "exit" {
		return nil, &node.ExitReason{Term: answer.Result.Value}
	}
	return answer.Result.Value, nil
}

func (c *erlangClient) apply(ctx context.Context, module, function etf.Atom, args ...any) (any, error) {
	return c.run(ctx, etf.Atom("apply"), module, function, etf.List(args))
}

func (c *erlangClient) call(ctx context.Context, to, request any, timeout time.Duration) (any, error) {
	reply, err := c.apply(ctx, "gen_server", "call", to, request, timeout.Milliseconds())
	if exit, ok := err.(*node.ExitReason); ok {
		if reason, ok := exit.Term.(etf.Tuple); ok && len(reason) == 2 { // unwrap {Reason, {gen_server, call, Args}}
			err = &node.ExitReason{Term: reason[0]}
		}
	}
	return reply, err
}

func (c *erlangClient) rpc(ctx context.Context, name, module, function string, args []any) (any, error) {
	return c.apply(ctx, "erpc", "call", etf.Atom(name), etf.Atom(module), etf.Atom(function), etf.List(args), callTime.Milliseconds())
}

func (c *erlangClient) send(ctx context.Context, to, message any) error {
	_, err := c.apply(ctx, "erlang", "send", to, message)
	return err
}

func (c *erlangClient) monitor(ctx context.Context, to any) (wait func() error, err error) {
	_, err = c.run(ctx, etf.Atom("monitor"), to, nodeOf(to))
	return func() error {
		_, err := c.receive(ctx)
		return err
	}, err
}

func (c *erlangClient) end() {
	c.control.Exit(etf.PID{}, c.pid, etf.Atom("kill"))
	c.close()
}
