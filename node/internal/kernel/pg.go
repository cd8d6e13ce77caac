package kernel

import (
	"context"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// scopeTimeout is how long initialModule waits for the peer's response.
const scopeTimeout = 10 * time.Second

// Undeliverable implements [process.System]. It recognizes the peer's pg scopes, in order to protect them from unexpected
// messages. A scope sends {discover, Pid} to its own name on each new node, or {discover, Pid, Version} since OTP 29. Other
// processes might also use the shorter form, so for that form Undeliverable asks the peer whether the sender really is a
// scope.
func (k *Kernel) Undeliverable(m process.Message) {
	c, name := m.Conn, m.Name
	discover, _ := m.Body.(etf.Tuple)
	if len(discover) < 2 || discover[0] != gen.Atom("discover") {
		return
	}
	scope, ok := discover[1].(gen.PID)
	if !ok || name == "" {
		return
	}
	learned := c.Peer.Protected.Learn(name, scope)
	hasVersion := len(discover) > 2
	if !learned || hasVersion {
		return
	}
	go func() { // exits after scopeTimeout at the latest
		if module, err := k.initialModule(c, scope); err == nil && module != "pg" {
			c.Peer.Protected.Release(name, scope)
		}
	}()
}

// initialModule asks a peer which module a process was started with.
func (k *Kernel) initialModule(c *peers.Conn, pid gen.PID) (gen.Atom, error) {
	ctx, cancel := context.WithTimeout(context.Background(), scopeTimeout)
	defer cancel()
	var initial struct {
		_        struct{} `etf:"tuple"`
		Module   gen.Atom
		Function any
		Arity    any
	}
	query := process.FunctionCall{Module: "proc_lib", Function: "translate_initial_call", Args: etf.List{pid}}
	err := k.table.CallFunction(ctx, c, query, &initial)
	return initial.Module, err
}
