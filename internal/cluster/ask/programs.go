package ask

import (
	"context"
	"embed"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/cluster/await"
	"gonode/internal/cluster/form"
	"gonode/internal/otp/evaluate"
)

// This file implements the methods of form.Remote that run on other nodes.

//go:embed *.erl syntax
var programs embed.FS

func program(name string) evaluate.Program { return evaluate.Program{Files: programs, Name: name} }

// inputs are the variables of a program.
type inputs = map[string]any

// Watch implements [form.Remote].
func (r *remote) Watch(c form.Call, version int64, done func(form.View, error)) {
	type report struct {
		form.View
		TickTime int64 // in milliseconds
	}
	in := inputs{"Self": gen.Atom(r.Self), "Version": version, "Limit": c.Limit.Milliseconds()}
	r.evaluate(c, "watch.erl", in, func(got report, err error) {
		got.View.TickTime = time.Duration(got.TickTime) * time.Millisecond
		done(got.View, err)
	})
}

// Policy implements [form.Remote].
func (r *remote) Policy(c form.Call, peer string, done func(form.Policy, error)) {
	r.evaluate(c, "policy.erl", inputs{"Peer": gen.Atom(peer), "Alias": r.aliasOf(peer), "Salt": r.salt}, done)
}

// Handshake implements [form.Remote].
func (r *remote) Handshake(c form.Call, h form.Handshakes, done func(map[string]form.Attempt, error)) {
	in := inputs{
		"To": evaluate.Atoms(h.To), "Skipped": evaluate.Atoms(h.Skipped), "SkippedWithList": evaluate.Atoms(h.SkippedWithList),
		"Alias": gen.Atom(r.aliasOf(c.Node)), "Salt": r.salt, "Limit": c.Limit.Milliseconds(),
	}
	r.evaluate(c, "handshake.erl", in, done)
}

// aliases is the number of aliases that a node uses. Each becomes an atom on its peers. A single one wouldn't do, because a peer
// refuses a name for as long as it hasn't noticed the end of an earlier handshake.
const aliases = 16

// aliasOf returns the name under which a node makes the handshakes of this request.
func (r *remote) aliasOf(node string) string {
	_, host, _ := strings.Cut(node, "@")
	return fmt.Sprintf("gonode-probe-%x-%d@%s", crc32.ChecksumIEEE([]byte(r.Self+node)), r.aliasNumber, host)
}

// CheckPort implements [form.Remote].
func (r *remote) CheckPort(c form.Call, to string, hold time.Duration, done func(evaluate.Failure, error)) {
	r.start(c.Deadline, done, func(ctx context.Context, failure *evaluate.Failure) (err error) {
		*failure, err = evaluate.ReachAndHold(ctx, r.caller(c), to, c.Limit, hold)
		return err
	})
}

// Connect implements [form.Remote].
func (r *remote) Connect(c form.Call, to []string, awaited map[string]string, done func(form.Answer, error)) {
	pairs := etf.List{}
	for name, relay := range awaited {
		pairs = append(pairs, etf.Tuple{gen.Atom(name), gen.Atom(relay)})
	}
	r.evaluate(c, "connect.erl", inputs{"To": evaluate.Atoms(to), "Awaited": pairs, "Limit": c.Limit.Milliseconds()}, done)
}

// ConnectHidden implements [form.Remote].
func (r *remote) ConnectHidden(c form.Call, to string, done func(bool, error)) {
	r.evaluate(c, "briefly.erl", inputs{"Target": gen.Atom(to), "Limit": c.Limit.Milliseconds()}, done)
}

// Identify implements [form.Remote].
func (r *remote) Identify(c form.Call, peer string, done func(int64, error)) {
	r.evaluate(c, "identify.erl", inputs{"Target": gen.Atom(peer), "Limit": c.Limit.Milliseconds()}, done)
}

// Dial implements [form.Remote].
func (r *remote) Dial(c form.Call, to string, done func(error)) {
	r.apply(c, done, "net_kernel", "connect_node", gen.Atom(to))
}

// Search implements [form.Remote].
func (r *remote) Search(c form.Call, q await.Request, done func(await.Findings, error)) {
	if q.Search == nil {
		r.evaluate(c, "handshakes.erl", inputs{"Strangers": evaluate.Atoms(q.Handshakes), "Limit": c.Limit.Milliseconds()}, done)
		return
	}
	hosts := make(map[string][]string)
	for entry := range q.Search {
		name, host, isNode := strings.Cut(entry, "@")
		if !isNode {
			name, host = "", entry
		}
		hosts[host] = append(hosts[host], name)
	}
	r.evaluate(c, "search.erl", inputs{"Self": gen.Atom(r.Self), "Hosts": hosts, "Limit": c.Limit.Milliseconds()}, done)
}

// Echo implements [form.Remote].
func (r *remote) Echo(c form.Call, done func(error)) { r.apply(c, done, "erlang", "node") }

// evaluate runs a program, and passes its result to done.
func (r *remote) evaluate[T any](c form.Call, name string, in inputs, done func(T, error)) {
	r.start(c.Deadline, done, func(ctx context.Context, result *T) error { return program(name).Run(ctx, r.caller(c), in, result) })
}

// apply calls a function whose result doesn't matter.
func (r *remote) apply(c form.Call, done func(error), module, function string, args ...any) {
	call := func(ctx context.Context, _ *struct{}) error { return r.caller(c)(ctx, module, function, nil, args...) }
	r.start(c.Deadline, func(_ struct{}, err error) { done(err) }, call)
}

// caller returns an evaluate.Call that runs on c.Node, through the relay if there is one.
func (a Asker) caller(c form.Call) evaluate.Call {
	if c.Relay == "" {
		return a.on(c.Node)
	}
	return func(ctx context.Context, module, function string, result any, args ...any) error {
		call := etf.Tuple{gen.Atom(module), gen.Atom(function), etf.List(args)}
		in := inputs{"Peer": gen.Atom(c.Node), "Call": call, "Limit": form.RelayTime.Milliseconds()}
		return program("relay.erl").Run(ctx, a.on(c.Relay), in, result)
	}
}

// on returns an evaluate.Call that runs on the given node.
func (a Asker) on(node string) evaluate.Call {
	return func(ctx context.Context, module, function string, result any, args ...any) error {
		return a.RPC(ctx, node, module, function, result, args...)
	}
}
