package global

import (
	"context"
	"errors"
	"fmt"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/delegate"
	"gonode/internal/util/retry"
	"gonode/node"
)

// ErrNoNodes is wrapped by the error that Register or Whereis returns when no Erlang node is connected.
var ErrNoNodes = errors.New("no Erlang node is connected")

// Register registers a local process under a global name, which can be any term. Note that the string "geo"
// is a binary in Erlang, whereas etf.Atom("geo") is an atom. If any connected node knows another process by that name,
// the error wraps [node.ErrNameTaken]. A process can have several names, and registering one of them again succeeds.
// A standby must retry Register, even right after the owner has exited, because some nodes may still list the owner.
//
// The process keeps the name until it exits or an Erlang node unregisters or reassigns the name, no matter which nodes
// leave; see the package documentation for lost connections. The context applies only to the initial registration. As in
// Erlang, that waits while a node of the cluster hangs. If ctx is done first, the name may still get registered, so
// either call Register again or stop the process.
//
// If a network partition heals and both sides have registered the same name for different processes, one of
// the processes is killed, as with global:register_name/2. For this to work when node.Config.Permissions is
// set, the Erlang nodes need permission to call global:resolve_it.
func Register(ctx context.Context, n *node.Node, name any, pid etf.PID) error {
	if err := register(ctx, n, name, pid); err != nil {
		// Registering takes several calls, and an earlier one may have run, so no error is safe to retry.
		return retry.Revoke(fmt.Errorf("register %s in global: %w", etf.FormatLimit(name, 100), err))
	}
	return nil
}

func register(ctx context.Context, n *node.Node, name any, pid etf.PID) error {
	if string(pid.Node) != n.Name() {
		return fmt.Errorf("process %s is on %s and can only be registered there", etf.Format(pid), string(pid.Node))
	}
	if err := exportResolver(n); err != nil {
		return err
	}
	r, err := newRegistration(ctx, n, name, pid)
	if err != nil {
		return err
	}
	if err := r.begin(ctx, n); err != nil {
		r.box.Close()
		return err
	}
	keep(n, r)
	return nil
}

// exportResolver exports the function that an Erlang node calls when it has found another process with the same name. It
// delegates back to that node's global:random_exit_name/3, which kills one of the processes and returns the other.
func exportResolver(n *node.Node) error {
	return n.Export("global", "resolve_it", func(ctx context.Context, _, name any, one, other etf.PID) (winner etf.PID, err error) {
		caller, _ := node.Caller(ctx)
		err = n.RPC(ctx, string(caller.Node), "global", "random_exit_name", &winner, name, one, other)
		return winner, err
	})
}

// Whereis returns the process that any connected node knows by a global name. If there is none, the error wraps
// [node.ErrNoProcess]. Once a node has responded, Whereis waits about a second at most for nodes that hang.
//
// Unlike Erlang's global:whereis_name/1, which reads a local table, Whereis makes two remote calls every time. If you use a name
// often, keep the pid and monitor it with [node.Mailbox.Monitor], and call Whereis again when the monitor fires.
func Whereis(ctx context.Context, n *node.Node, name any) (etf.PID, error) {
	var owner etf.PID
	outcome := ErrNoNodes
	err := delegate.Search[any]{
		Nodes: func() []node.Peer { return candidates(n) },
		Query: func(ctx context.Context, peer node.Peer) (found any, err error) {
			if err = checkErlang(ctx, n, peer); err == nil {
				err = n.RPC(ctx, peer.Name, "global", "whereis_name", &found, name)
			}
			return found, err
		},
		Use: func(_ node.Peer, found any, err error) delegate.Verdict {
			if err != nil {
				if outcome == ErrNoNodes {
					outcome = err
				}
				return delegate.Unsuitable
			}
			if pid, ok := found.(etf.PID); ok {
				owner, outcome = pid, nil
				return delegate.Done
			}
			outcome = gen.ErrProcessUnknown
			return delegate.Continue
		},
	}.Run(ctx)
	if err == nil {
		err = outcome
	}
	if err != nil {
		return etf.PID{}, fmt.Errorf("find %s in global: %w", etf.FormatLimit(name, 100), err)
	}
	return owner, nil
}
