// Package peers manages a node's connections to other nodes. It accepts and dials connections, and ensures that there
// is only one for each peer, whichever side dialed. It doesn't handle signals itself, but passes them to [Processes],
// in order, on the connection's goroutine.
//
// Two types represent a connection. A [Conn] exists as soon as a process needs the connection, and it queues signals
// until the connection is up. After the handshake, it holds a dist.Conn, which implements the protocol. Calls, monitors
// and links are registered in the Conn and fail when it closes, so other packages do not have to track connections.
//
// The discovery engine dials through [Peers.Connect], which leads to Node.dial in node/dial.go. That method resolves
// the address and opens the connection. A message to a node that isn't connected takes the same path. If two nodes dial
// each other at the same time, the pure functions in state.go decide which connection to keep.
package peers

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/tlsdist"
	"gonode/internal/util/syserr"
)

// Config configures Peers. All fields but TLS, Greetings and SendsMuch are required.
type Config struct {
	Self          dist.Hello    // describes this node in handshakes
	Cookie        string        // the secret shared with all peers
	SetupTime     time.Duration // timeout of each step of a handshake
	MaxHandshakes int           // maximum number of concurrent inbound handshakes
	MaxOpen       int           // maximum length of Conn.Theirs
	Yield         bool          // don't take over a peer's connection to another node with the same name
	TLS           *tlsdist.TLS  // secures inbound connections; nil if they aren't encrypted
	Conn          dist.Config   // configures all connections

	// Allows reports whether a peer may connect to this node. It may be nil.
	Allows func(ctx context.Context, peer gen.Atom) bool

	// Visits reports whether to connect to a peer as a visitor. It may be nil.
	Visits      func(peer string) bool
	Logger      *slog.Logger
	ChangeLevel slog.Leveler // the level for logging that a peer is up or down; nil means slog.LevelInfo
	Processes   Processes

	// Greetings returns the signals that a peer receives before any other.
	Greetings func(*Conn) []*dist.Signal

	// SendsMuch is called once, in a new goroutine, for a connection on which this node sends much data. It must return
	// when the connection ends.
	SendsMuch func(*Conn)

	// Dial opens a connection to a peer and calls shake, which runs the handshake. If that fails, Dial closes the
	// connection.
	Dial func(ctx context.Context, peer gen.Atom, shake func(net.Conn) error) error
}

// Processes receives the signals from all connections. Its methods are called on the goroutine of the connection concerned.
type Processes interface {
	// Up is called when a connection is up, before its first signal.
	Up(*Conn)

	// Signal handles a signal from a peer, or one that this node sends to itself. It must not block or retain the
	// *Signal. Returning an error closes the connection.
	Signal(*Conn, *dist.Signal) error

	// Down is called with the reason why a connection ended, after its dependents have been notified. The next
	// connection to the same peer doesn't come up until Down has returned.
	Down(*Conn, error)
}

// ErrStopping is returned by attempts to connect while the node is shutting down. It is also the cause given when the
// node closes its connections.
var ErrStopping = errors.New("this node is shutting down")

var errReplaced = errors.New("replaced by a new connection from the peer")

// Peers manages the connections of a node. Its methods may be called from any goroutine.
type Peers struct {
	cfg Config
	ln  net.Listener

	ctx    context.Context // canceled after Close has closed the connections
	cancel context.CancelFunc
	tasks  sync.WaitGroup // the accept loop, handshakes, attempts and connections
	self   *Conn

	sealed chan struct{} // closed when stopping is set

	failures    failureLog
	hostWarning sync.Once

	mu        sync.Mutex
	stopping  bool
	lastID    uint64 // the most recently assigned Conn.ID
	all       map[gen.Atom]*Peer
	totals    Totals         // covers only connections that have ended
	pending   []*pendingConn // oldest first
	evicted   uint64
	in, out   map[string]uint64       // number of handshakes by result
	freeNames []dynamicName           // dynamic names that are available for reuse, oldest first
	drops     map[gen.Atom]*dropCount // by node
}

// New returns a Peers without any connections. Call Serve to accept connections.
func New(cfg Config) *Peers {
	cfg.Conn.SendLimit = cmp.Or(cfg.Conn.SendLimit, 1<<20)
	ps := &Peers{
		cfg: cfg, all: make(map[gen.Atom]*Peer), totals: Totals{Downs: make(map[gen.Atom]uint64)},
		in: noResults(), out: noResults(), drops: make(map[gen.Atom]*dropCount), sealed: make(chan struct{}),
	}
	ps.ctx, ps.cancel = context.WithCancel(context.Background())
	ps.self = ps.newConn(&Peer{Name: cfg.Self.Name, peers: ps})
	ps.self.isSelf = true
	return ps
}

// update calls f with the named peer while holding ps.mu. It creates the peer if necessary.
func (ps *Peers) update(name gen.Atom, f func(*Peer)) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.all[name]
	if p == nil {
		p = &Peer{Name: name, peers: ps}
		ps.all[name] = p
	}
	f(p)
	if p.idle() && p.past.Connects == 0 {
		delete(ps.all, name)
	}
}

// Self returns the node's connection to itself, which carries signals between local processes. It has no socket: the
// signals go directly to Processes.Signal.
func (ps *Peers) Self() *Conn { return ps.self }

// Conn returns the connection to a peer, or nil if there is none.
func (ps *Peers) Conn(name gen.Atom) *Conn {
	if name == ps.self.Name {
		return ps.self
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.all[name]; p != nil && p.up() && p.conn.isOpen.Load() {
		return p.conn
	}
	return nil
}

// Reach returns the connection to a peer. If there is none, Reach starts to connect and returns a Conn that queues
// signals until it is up. It returns nil instead if the node is stopping.
func (ps *Peers) Reach(name gen.Atom) *Conn {
	if name == ps.self.Name {
		return ps.self
	}
	var c *Conn
	ps.update(name, func(p *Peer) {
		switch {
		case p.up():
			c = p.conn
		case !ps.stopping:
			if p.next == nil {
				p.next = ps.newConn(p)
			}
			c = p.next
			ps.attempt(p).claimed = true
		}
	})
	return c
}

// Conns returns all connections, including those whose Processes.Down has not returned yet.
func (ps *Peers) Conns() []*Conn {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var conns []*Conn
	for _, p := range ps.all {
		if p.conn != nil {
			conns = append(conns, p.conn)
		}
	}
	return conns
}

// Disconnect closes the connection to a peer after writing queued signals, and returns after Processes.Down has
// returned. It returns false if there is no connection.
func (ps *Peers) Disconnect(name gen.Atom) bool {
	c := ps.Conn(name)
	if c == nil || c.isSelf {
		return false
	}
	c.Flush(ps.ctx)
	c.Close(dist.ErrDisconnect)
	<-c.gone
	return true
}

// Add registers nc, which has just completed a handshake with result r, as the connection to its peer, and serves it in
// a new goroutine. If there is an old connection, Add closes it first. If the node is stopping, Add closes nc and
// returns ErrStopping.
func (ps *Peers) Add(nc net.Conn, r dist.Result, inbound bool) error {
	wire := dist.NewConn(nc, r, ps.cfg.Conn)
	if ps.cfg.Conn.HostTimeout > 0 && !wire.SupportsHostTimeout() {
		ps.hostWarning.Do(func() {
			ps.cfg.Logger.Warn("host timeout has no effect", "peer", string(r.Peer.Name),
				"hint", "it needs Linux 5.4 or later, and a TCP socket that Config.Dial or Config.Listener doesn't hide")
		})
	}
	for {
		old, err := ps.tryAdd(nc, wire, inbound)
		if err != nil {
			wire.Abort(err)
			return err
		}
		if old == nil {
			return nil
		}
		// Report the old connection as closed by the peer.
		old.Abort(&dist.ConnError{Peer: old.Name, Reason: dist.ReasonConnectionClosed, Err: errReplaced})
		<-old.gone
	}
}

// tryAdd implements Add. If the peer still has another connection, tryAdd returns that one instead of adding wire.
func (ps *Peers) tryAdd(nc net.Conn, wire *dist.Conn, inbound bool) (old *Conn, err error) {
	ps.update(wire.Peer().Name, func(p *Peer) {
		isDialing := p.dial != nil && p.dial.ctx.Err() == nil // see Seal
		if ps.stopping && !isDialing {
			err = ErrStopping
			return
		}
		if replaced := p.replace(); !replaced {
			old = p.conn
			return
		}
		ps.lastID++
		claimed := !inbound && p.dial != nil && p.dial.claimed
		c := p.begin(wire, ps.lastID, inbound, claimed)
		_, c.TLS = nc.(*tls.Conn)
		if address, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
			p.lastIP = address.IP.String()
		}
		c.socket = nc
		ps.tasks.Go(func() { ps.run(c, wire) }) // exits when the connection ends; see Close
	})
	return old, err
}

// run serves a connection until it ends.
func (ps *Peers) run(c *Conn, wire *dist.Conn) {
	ps.failures.forget(c.Name)
	ps.logChange(c, "node up", "hidden", c.Hidden(), "inbound", c.Inbound, "address", wire.RemoteAddr().String())
	if ps.cfg.Greetings != nil {
		for _, sig := range ps.cfg.Greetings(c) {
			_ = wire.Post(sig) // if the connection has failed, Serve returns the error below
		}
	}
	c.open()
	ps.cfg.Processes.Up(c)
	close(c.ready)
	ps.update(c.Name, func(p *Peer) { p.endAttempt(c, nil) })
	wire.OnWrite(c.countWrite)
	err := wire.Serve(func(sig *dist.Signal) error { return ps.cfg.Processes.Signal(c, sig) })
	ps.update(c.Name, func(p *Peer) {
		p.lost()
		p.wentDown(err)
	})
	details := []any{"reason", string(dist.Reason(err))}
	// Omit errors that the reason already describes.
	closedHere := errors.Is(err, dist.ErrDisconnect) || errors.Is(err, ErrStopping)
	if !closedHere && !syserr.IsClosedByPeer(err) {
		details = append(details, "error", err)
	}
	ps.logChange(c, "node down", details...)
	c.end(gen.ErrNoConnection)
	ps.cfg.Processes.Down(c, err)
	ps.update(c.Name, func(p *Peer) {
		p.gone()
		p.conn = nil
	})
	if c.hasDynamicName() {
		ps.releaseDynamicName(&dynamicName{name: c.Name, creation: c.Hello().Creation})
	}
	close(c.gone)
}

// logChange logs that a peer is up or down.
func (ps *Peers) logChange(c *Conn, message string, details ...any) {
	level := slog.LevelInfo
	if ps.cfg.ChangeLevel != nil {
		level = ps.cfg.ChangeLevel.Level()
	}
	if c.Visitor() {
		level = slog.LevelDebug
	}
	details = append([]any{"peer", string(c.Name)}, details...)
	ps.cfg.Logger.Log(context.Background(), level, message, details...)
}

// Stop cancels all attempts to connect, and rejects new attempts and inbound connections. Existing connections remain
// open.
func (ps *Peers) Stop() { ps.stop(func(*Peer) bool { return false }) }

// Seal is like Stop, but the attempts that have messages or exit signals queued continue until Stop. Connect, calls and
// monitors fail instead of waiting for them, so that their processes can exit.
func (ps *Peers) Seal() {
	var kept []*Conn
	ps.stop(func(p *Peer) bool {
		if p.next == nil || !p.next.holdsMessages() {
			return false
		}
		kept = append(kept, p.next)
		return true
	})
	for _, c := range kept {
		c.Ours.end(gen.ErrNoConnection)
	}
}

func (ps *Peers) stop(keepsDialing func(*Peer) bool) {
	ps.mu.Lock()
	if !ps.stopping {
		close(ps.sealed)
	}
	ps.stopping = true
	for _, p := range ps.all {
		if p.dial != nil && !keepsDialing(p) {
			p.dial.cancel()
		}
	}
	ps.mu.Unlock()
	if ps.ln != nil {
		ps.ln.Close()
	}
}

// Abort closes all connections immediately.
func (ps *Peers) Abort() {
	for _, c := range ps.Conns() {
		c.Abort(c.stopped())
	}
}

// Close calls Stop and closes all connections. It writes queued signals first, unless ctx is done. It returns when all
// goroutines have exited.
func (ps *Peers) Close(ctx context.Context) {
	ps.Stop()
	conns := ps.Conns()
	for _, c := range conns {
		c.Close(c.stopped())
	}
	for _, c := range conns {
		select {
		case <-c.gone:
		case <-ctx.Done():
			c.Abort(c.stopped())
		}
	}
	ps.cancel()
	ps.tasks.Wait()
	ps.self.end(ErrStopping)
}

// stopped returns the reason for closing a connection when the node stops.
func (c *Conn) stopped() error {
	return &dist.ConnError{Peer: c.Name, Reason: "shutdown", Err: ErrStopping}
}

// Totals summarizes all connections, current and ended.
type Totals struct {
	dist.Stats                     // Stats.Pending covers only current connections
	Waiting    int                 // signals that are queued until a connection is up
	Reconnects uint64              // number of times a peer came up again
	Downs      map[gen.Atom]uint64 // number of ended connections, by nodedown reason
	Lost       map[gen.Atom]uint64 // messages dropped because their node could not be reached, by node
}

// Totals returns the current counters.
func (ps *Peers) Totals() Totals {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	t := ps.totals
	t.Downs = maps.Clone(t.Downs)
	t.Lost = make(map[gen.Atom]uint64, len(ps.drops))
	for name, l := range ps.drops {
		t.Lost[name] = l.count
	}
	for _, p := range ps.all {
		if p.next != nil {
			t.Waiting += p.next.waitingSignals()
		}
		if p.up() { // once a connection has ended, wentDown has added its traffic to ps.totals
			current := p.conn.Stats()
			t.add(current)
			t.Pending += current.Pending
		}
	}
	return t
}

// add adds the traffic of a connection.
func (t *Totals) add(s dist.Stats) {
	t.BytesIn += s.BytesIn
	t.BytesOut += s.BytesOut
	t.SignalsIn += s.SignalsIn
	t.SignalsOut += s.SignalsOut
	t.TicksIn += s.TicksIn
	t.TicksOut += s.TicksOut
}
