package peers

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/internal/util/pace"
	"gonode/internal/util/syserr"
)

// attempt is an attempt to connect to a peer. All concurrent callers of Connect for the same peer share one attempt.
type attempt struct {
	claimed      bool // the connection was requested by something other than discovery; guarded by Peers.mu
	nameConflict bool // the peer is connected to another node with our name; used by runAttempt
	ctx          context.Context
	cancel       context.CancelFunc
	resume       chan struct{} // signals that an inbound handshake from the peer ended
	done         chan struct{} // closed after conn or err was set
	conn         *Conn         // the resulting connection, whether inbound or outbound
	err          error
}

// Connect connects to a peer and returns when the connection is up. Concurrent calls for the same peer share one
// attempt, which continues even if ctx is done. Discovery passes false for claim; see Conn.Claimed. The error is
// ErrStopping, ctx.Err(), or the error from Config.Dial.
func (ps *Peers) Connect(ctx context.Context, name gen.Atom, claim bool) (*Conn, error) {
	var a *attempt
	var sealed <-chan struct{} // nil if the peer is up
	ps.update(name, func(p *Peer) {
		switch {
		case p.up():
			a = &attempt{done: p.conn.ready, conn: p.conn}
			if claim {
				p.conn.claimed.Store(true)
			}
		case !ps.stopping:
			a = ps.attempt(p)
			a.claimed = a.claimed || claim
			sealed = ps.sealed
		}
	})
	if a == nil {
		return nil, ErrStopping
	}
	select {
	case <-a.done:
		return a.conn, a.err
	case <-sealed:
		return nil, ErrStopping
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// AwaitDials waits for the current attempts to connect that have messages or exit signals queued, or until ctx is done.
// Call it before Stop, which would drop those signals.
func (ps *Peers) AwaitDials(ctx context.Context) {
	for _, c := range ps.futureConns() {
		if !c.holdsMessages() {
			continue
		}
		select {
		case <-c.ready:
		case <-ctx.Done():
			return
		}
	}
}

// futureConns returns the connections that still queue their signals.
func (ps *Peers) futureConns() []*Conn {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var conns []*Conn
	for _, p := range ps.all {
		if p.next != nil {
			conns = append(conns, p.next)
		}
		if p.conn != nil && !p.conn.isOpen.Load() {
			conns = append(conns, p.conn)
		}
	}
	return conns
}

// holdsMessages reports whether a message or an exit signal is queued until the connection is up.
func (c *Conn) holdsMessages() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.waiting, func(sig dist.Signal) bool {
		return sig.Kind == dist.KindSend || sig.Kind == dist.KindExit2
	})
}

// attempt returns the current attempt to connect to a peer that is not up, and starts one if necessary. The caller
// holds Peers.mu.
func (ps *Peers) attempt(p *Peer) *attempt {
	if p.want() {
		a := &attempt{resume: make(chan struct{}, 1), done: make(chan struct{})}
		a.ctx, a.cancel = context.WithCancel(ps.ctx)
		ps.tasks.Go(func() { ps.runAttempt(p.Name, a) }) // exits when a.ctx is done, at the latest
		p.dial = a
	}
	return p.dial
}

// runAttempt dials a peer, and ends the attempt if that fails.
func (ps *Peers) runAttempt(name gen.Atom, a *attempt) {
	dial := func() error {
		a.nameConflict = false
		return ps.cfg.Dial(a.ctx, name, func(nc net.Conn) error { return ps.initiate(name, a, nc) })
	}
	err := dial()
	// Pause and retry once. The conflict may be with our own dead connection, which the peer will soon drop.
	if a.nameConflict {
		ps.yield(name, a, conflictPause)
		err = dial()
	}
	if _, handshakeFailed := errors.AsType[*handshake.Error](err); handshakeFailed || err == nil {
		ps.count(ps.out, err)
	}
	if a.peerDials(err) { // wait for the peer's connection to arrive
		ps.yield(name, a, ps.cfg.SetupTime)
	}
	if err != nil && a.ctx.Err() == nil {
		ps.cfg.Logger.Debug("connect failed", "peer", string(name), "error", err)
	}
	ps.giveUp(name, a, err)
}

// peerDials reports whether err means that the peer has refused our attempt in favor of its own.
func (a *attempt) peerDials(err error) bool {
	if errors.Is(err, handshake.ErrNok) {
		return true
	}
	return errors.Is(err, handshake.ErrAlive) && !a.nameConflict
}

// giveUp ends an attempt with err and drops the signals that were queued for it, unless the peer is connected by now.
func (ps *Peers) giveUp(name gen.Atom, a *attempt, err error) {
	var unreachable *Conn
	ps.update(name, func(p *Peer) {
		if ps.stopping && a.ctx.Err() != nil {
			err = ErrStopping
		}
		if p.dial == a && !p.up() { // otherwise, Peers.run ends the attempt
			p.endAttempt(nil, err)
			unreachable = p.next
			p.next = nil
		}
	})
	if unreachable != nil {
		ps.Lost(name, unreachable.end(gen.ErrNoConnection), err)
	}
}

// yield pauses an attempt for d to let the peer connect to this node. It returns early if the peer does.
func (ps *Peers) yield(name gen.Atom, a *attempt, d time.Duration) {
	ps.update(name, func(p *Peer) {
		if p.dial == a {
			p.yield()
		}
	})
	pace.Sleep(a.ctx, d)
}

// endAttempt ends our attempt to connect, if there is one. The caller holds Peers.mu.
func (p *Peer) endAttempt(c *Conn, err error) {
	if a := p.dial; a != nil {
		p.dial = nil
		p.dialed()
		a.cancel()
		a.conn = c
		a.err = err
		close(a.done)
	}
}

// initiate performs the handshake on an outbound connection, and then starts serving the connection.
func (ps *Peers) initiate(name gen.Atom, a *attempt, nc net.Conn) error {
	ps.awaitInbound(name, a)
	i := handshake.Initiator{
		Self: ps.cfg.Self, Peer: name, Cookie: ps.cfg.Cookie, StepTimeout: ps.cfg.SetupTime,
		Alive: func() (replace bool) {
			ps.update(name, func(p *Peer) {
				replace = p.mayReplaceConnection()
				a.nameConflict = replace && p.hasNameConflict()
			})
			return replace && !a.nameConflict
		},
	}
	if ps.cfg.Visits != nil && ps.cfg.Visits(string(name)) {
		i.Self.Flags |= dist.FlagVisitor
	}
	result, err := i.Handshake(a.ctx, nc)
	if err != nil {
		return err
	}
	return ps.Add(nc, result, false)
}

// conflictPause is the delay before redialing a peer that is connected to another node with our name.
const conflictPause = time.Second

// hasNameConflict is called when the peer reports that it already has a connection under our name. It reports whether that
// connection probably belongs to another node, rather than being a stale one of ours. It assumes a conflict if the peer
// closed our last connection, because otherwise two nodes with the same name would displace each other forever. If we have
// never been connected, Config.Yield decides. The caller holds Peers.mu.
func (p *Peer) hasNameConflict() bool {
	if p.past.Connects == 0 {
		return p.peers.cfg.Yield
	}
	return syserr.IsClosedByPeer(p.past.Err) || errors.Is(p.past.Err, io.ErrUnexpectedEOF)
}

// inboundWait limits how long an attempt waits for an inbound handshake from the same peer. Handshakes normally take
// milliseconds. The limit keeps a client that merely claims the peer's name from blocking the attempt.
const inboundWait = time.Second

// awaitInbound waits while an inbound handshake from the peer is in progress. If that handshake succeeds, a.ctx is
// canceled.
func (ps *Peers) awaitInbound(name gen.Atom, a *attempt) {
	timeout := time.After(inboundWait)
	patient := true
	for {
		ready := true
		ps.update(name, func(p *Peer) {
			if a.ctx.Err() == nil {
				ready = p.startHandshake(patient)
			}
		})
		if ready {
			return
		}
		select {
		case <-a.resume:
		case <-timeout:
			patient = false
		case <-a.ctx.Done():
		}
	}
}
