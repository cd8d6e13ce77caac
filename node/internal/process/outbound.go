package process

import (
	"context"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/retry"
	"gonode/node/internal/peers"
)

// Outbound is a call from a local process to a process on any node. It waits for the reply, and monitors the callee in case
// the callee exits without replying. An Outbound can also be an erpc call, which spawns a process and receives the result
// as that process's exit reason.
type Outbound struct {
	table   *Table
	conn    *peers.Conn
	ref     gen.Ref      // identifies the monitor, and is the tag of a gen_server call
	done    func(Result) // called once, from any goroutine; must not block
	once    sync.Once
	expiry  *time.Timer     // may be nil
	trace   *Trace          // may be nil
	ctx     context.Context // see Inbound.Context; may be nil
	monitor struct {        // has a lock, because an erpc call sets the pid later, when the spawn reply arrives
		sync.Mutex
		dist.Signal      // KindInvalid until the pid is known
		canceled    bool // the call was canceled before the pid was known
	}
}

// Result is the result of a call.
type Result struct {
	conn   *peers.Conn // where reply or reason came from
	reply  any         // {Tag, Reply}: a term or an etf.Raw
	reason any         // the exit reason, if there is no reply: a term, an etf.Raw or an error
	err    error
}

// Store decodes the reply into the value that v points to, unless v is nil. If the process exited without replying,
// Store returns its exit reason as an error.
func (r Result) Store(v any) error {
	if r.reply == nil {
		return r.error()
	}
	if v == nil {
		return nil
	}
	if reply, ok := r.reply.(etf.Tuple); ok {
		return Decode(r.conn, reply[1], v)
	}
	var message [2]etf.Raw
	if err := Decode(r.conn, r.reply, &message); err != nil {
		return err
	}
	return Decode(r.conn, message[1], v)
}

// error returns the error of a call that got no reply.
func (r Result) error() error {
	if r.err != nil {
		return r.err
	}
	if err, ok := r.reason.(error); ok {
		return err
	}
	var reason any
	if err := r.storeReason(&reason); err != nil {
		return err
	}
	return ReasonError(reason)
}

// storeReason stores the exit reason in the value that v points to.
func (r Result) storeReason(v any) error { return Decode(r.conn, r.reason, v) }

// Call makes a gen_server call to a process on the peer. The parameter to holds the callee's address, the caller's pid
// (From) and the request (Message). If ctx is done before the reply arrives, the call is canceled.
func (t *Table) Call(ctx context.Context, c *peers.Conn, to dist.Signal) (Result, error) {
	o, message := t.newCall(c, to)
	o.ctx = ctx
	o.trace = TraceOf(ctx)
	message.Token = o.trace.Token()
	return o.await(ctx, &o.monitor.Signal, message)
}

// StartCall is like Call, but doesn't wait for the reply. Unless it returns an error, it later calls done with the
// result. Actors use it.
func (t *Table) StartCall(c *peers.Conn, to dist.Signal, deadline time.Time, done func(Result)) error {
	o, message := t.newCall(c, to)
	o.done = done
	if !deadline.IsZero() { // use a timer, because Ergo doesn't tell us when the calling actor times out
		o.expiry = time.AfterFunc(time.Until(deadline), func() { o.cancel(gen.ErrTimeout) })
	}
	return o.start(context.Background(), &o.monitor.Signal, message)
}

// newCall prepares the two signals of a gen_server call: the monitor, and the message with the request. The message's
// tag contains the monitor's reference. If both nodes support aliases, the tag is an alias, so that a late reply does
// not reach the caller's mailbox.
func (t *Table) newCall(c *peers.Conn, to dist.Signal) (o *Outbound, message *dist.Signal) {
	o = &Outbound{table: t, conn: c, ref: t.refs.makeCallRef()}
	var tag any = o.ref
	if c.Flags().Has(dist.FlagAlias) {
		tag = etf.ImproperList{Elems: []any{gen.Atom("alias")}, Tail: o.ref}
	}
	message = new(to)
	message.Kind = dist.KindSend
	message.Message = etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{to.From, tag}, to.Message}
	o.monitor.Signal = to
	o.monitor.Kind = dist.KindMonitor
	o.monitor.Ref = o.ref
	o.monitor.Message = nil
	o.monitor.Deferred = true // it shares a write with the request
	return o, message
}

// await starts the call and waits for its result. If ctx is done first, it cancels the call. The last signal carries the
// request, so the call is safe to retry if any signal couldn't be queued.
func (o *Outbound) await(ctx context.Context, signals ...*dist.Signal) (Result, error) {
	result := make(chan Result, 1)
	o.done = func(r Result) { result <- r }
	if err := o.start(ctx, signals...); err != nil {
		return Result{}, retry.Safe(err)
	}
	select {
	case r := <-result:
		return r, r.err
	case <-ctx.Done():
		o.cancel(ctx.Err())
		return Result{}, ctx.Err()
	}
}

// start registers the call and sends its signals in order. If the send queue is full, it blocks until there is room or
// ctx is done. If it fails, the call is unregistered.
func (o *Outbound) start(ctx context.Context, signals ...*dist.Signal) error {
	if err := o.conn.Ours.Add(o.ref, o); err != nil {
		return err
	}
	for i, sig := range signals {
		if err := o.conn.Send(ctx, sig); err != nil {
			wasRegistered := o.conn.Ours.Take(o.ref) != nil
			if wasRegistered && i > 0 { // the first signal created a monitor, so remove it
				o.demonitor(atOnce)
			}
			return err
		}
	}
	return nil
}

// finish passes the result to done. The call must already have been removed from its connection.
func (o *Outbound) finish(r Result) {
	o.once.Do(func() {
		if o.expiry != nil {
			o.expiry.Stop()
		}
		o.done(r)
	})
}

// cancel ends the call with err, unless it has already finished. An erpc call stays registered until the spawn reply
// arrives, because removing its monitor requires the pid.
func (o *Outbound) cancel(err error) {
	o.monitor.Lock()
	started := o.monitor.Kind != dist.KindInvalid
	o.monitor.canceled = !started
	o.monitor.Unlock()
	if !started {
		return
	}
	if o.conn.Ours.Take(o.ref) != nil {
		o.demonitor(atOnce)
		o.finish(Result{err: err})
	}
}

// The arguments of Outbound.demonitor.
const (
	atOnce   = false // the signal cancels the call
	deferred = true  // the call has ended, so the signal can share a write with the next call
)

// demonitor removes the monitor on the process.
func (o *Outbound) demonitor(isDeferred bool) {
	o.monitor.Lock()
	signal := o.monitor.Signal
	o.monitor.Unlock()
	signal.Deferred = isDeferred
	if signal.Kind != dist.KindInvalid {
		o.table.sendDemonitor(o.conn, signal)
	}
}

// handleReply passes {Tag, Reply} to the call that ref identifies. The reply has arrived on c, and may come from any node.
// Replies to canceled calls are dropped.
func (t *Table) handleReply(c *peers.Conn, ref gen.Ref, message any, token *dist.Token) {
	o, ok := c.FindOurs(ref).(*Outbound)
	if !ok || o.conn.Ours.Take(ref) == nil {
		t.Counters.Undelivered.Add(1)
		return
	}
	o.trace.received(token)
	o.demonitor(deferred)
	o.finish(Result{conn: c, reply: message})
}

// handleDown handles the DOWN message of the called process.
func (o *Outbound) handleDown(reason any) { o.finish(Result{conn: o.conn, reason: reason}) }

// Lost implements peers.Dependent.
func (o *Outbound) Lost(err error) { o.finish(Result{err: err}) }

// sendDemonitor sends the DEMONITOR_P signal that undoes the given MONITOR_P signal.
func (t *Table) sendDemonitor(c *peers.Conn, signal dist.Signal) {
	signal.Kind = dist.KindDemonitor
	t.post(c, &signal)
}
