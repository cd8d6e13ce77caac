package global

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node"
)

// ErrNoNodes is wrapped by the error that Register or Whereis returns when no Erlang node is connected.
var ErrNoNodes = errors.New("no Erlang node is connected")

// Register registers a local process under a global name, which can be any term. Note that the string "geo"
// is a binary in Erlang, whereas gen.Atom("geo") is an atom. If another process already has the name, the
// error wraps gen.ErrTaken.
//
// The process keeps the name until it exits. An Erlang node holds the registration on behalf of the Go node.
// If that node disconnects, the name is registered again through another Erlang node, as soon as one is
// available. If a different process has taken the name in the meantime, that process keeps it, and
// registration is retried every second until the name is free. The context applies only to the initial
// registration.
//
// If a network partition heals and both sides have registered the same name for different processes, one of
// the processes is killed, as with global:register_name/2. For this to work when node.Config.Permissions is
// set, the Erlang nodes need permission to call global:resolve_it.
func Register(ctx context.Context, n *node.Node, name any, pid gen.PID) error {
	if err := startRegistration(ctx, n, name, pid); err != nil {
		return fmt.Errorf("register %s in global: %w", etf.FormatLimit(name, 100), err)
	}
	return nil
}

func startRegistration(ctx context.Context, n *node.Node, name any, pid gen.PID) error {
	box, err := n.Mailbox("")
	if err != nil {
		return err
	}
	r := &registration{node: n, box: box, name: name, pid: pid}
	if err := r.begin(ctx); err != nil {
		box.Close()
		return err
	}
	go r.keep() // exits when the process exits or the node stops
	return nil
}

// Whereis returns the process registered under a global name. If there is none, the error wraps
// gen.ErrProcessUnknown.
func Whereis(ctx context.Context, n *node.Node, name any) (gen.PID, error) {
	var found any
	_, err := call(ctx, n, "whereis_name", &found, name)
	pid, ok := found.(gen.PID)
	if err == nil && !ok {
		err = gen.ErrProcessUnknown
	}
	if err != nil {
		return gen.PID{}, fmt.Errorf("find %s in global: %w", etf.FormatLimit(name, 100), err)
	}
	return pid, nil
}

// call calls a function of Erlang's global module on a connected node, and returns the pid of that node's
// global_name_server. It skips other kinds of nodes, which don't have that process.
func call(ctx context.Context, n *node.Node, function string, result any, args ...any) (server gen.PID, err error) {
	failed := ErrNoNodes
	for _, peer := range n.Nodes() {
		server, err = n.Whereis(node.NoConnect(ctx), peer.Name, "global_name_server")
		if errors.Is(err, gen.ErrProcessUnknown) || errors.Is(err, dist.ErrUnsupported) {
			continue
		}
		if err == nil {
			err = n.RPC(ctx, peer.Name, "global", function, result, args...)
		}
		if err == nil || ctx.Err() != nil {
			return server, err
		}
		failed = err
	}
	return gen.PID{}, failed
}

// registration keeps a name registered.
type registration struct {
	node *node.Node
	box  *node.Mailbox // monitors the process, and the Erlang node that holds the name
	name any
	pid  gen.PID
}

// retry is the message that a registration sends to its own mailbox to trigger another attempt.
type retry struct{}

const (
	retryInterval = time.Second
	callTimeout   = 10 * time.Second
)

func (r *registration) begin(ctx context.Context) error {
	if string(r.pid.Node) != r.node.Name() {
		return fmt.Errorf("process %s is on %s and can only be registered there", etf.Format(r.pid), string(r.pid.Node))
	}
	if err := r.node.Export("global", "resolve_it", r.resolve); err != nil {
		return err
	}
	if _, err := r.box.Monitor(ctx, r.pid); err != nil {
		return err
	}
	return r.register(ctx)
}

// resolve is called by an Erlang node that has found another process with the same name. It delegates back to that
// node's global:random_exit_name/3, which kills one of the processes and returns the other.
func (r *registration) resolve(ctx context.Context, _, name any, one, other gen.PID) (winner gen.PID, err error) {
	caller, _ := node.Caller(ctx)
	err = r.node.RPC(ctx, string(caller.Node), "global", "random_exit_name", &winner, name, one, other)
	return winner, err
}

// register registers the name through any Erlang node. That node's global_name_server links to the process, which would
// make the process exit when the node goes down. So register removes the link and monitors the server instead.
func (r *registration) register(ctx context.Context) error {
	var answer gen.Atom
	server, err := call(ctx, r.node, "register_name_external", &answer, r.name, r.pid)
	switch {
	case err != nil:
		return err
	case answer != "yes":
		return gen.ErrTaken
	}
	if err := r.node.Unlink(r.pid, server); err != nil {
		return err
	}
	_, err = r.box.Monitor(ctx, server)
	return err
}

// keep registers the name again whenever the Erlang node that holds the registration goes down.
func (r *registration) keep() {
	defer r.box.Close()
	for {
		m, err := r.box.Receive(context.Background())
		if err != nil {
			return
		}
		if down, ok := m.Body.(node.Down); ok && down.Process == r.pid {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		err = r.register(ctx)
		cancel()
		if err != nil {
			time.AfterFunc(retryInterval, func() { _ = r.box.Send(context.Background(), r.box.PID(), retry{}) })
		}
	}
}
