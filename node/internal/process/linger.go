package process

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/internal/util/pace"
	"gonode/node/internal/peers"
)

const (
	// lingerTime is how long Linger waits for calls that were about to be sent when their service stopped.
	lingerTime = 100 * time.Millisecond

	// lingerLimit is how long Linger may take if a peer is slow to respond.
	lingerLimit = 2 * time.Second

	// maxHeld is the maximum number of noproc responses that Linger delays. Further ones are sent immediately.
	maxHeld = 10_000
)

// linger is the state of Drainer.Linger.
type linger struct {
	mu      sync.Mutex
	callers map[*peers.Conn]struct{} // peers that have monitored or called a process during the drain
	holding bool
	held    []*inboundMonitor // monitors whose noproc has not been sent yet
}

// Linger makes sure that no call is in flight to this node when the connections close, because the caller couldn't tell
// whether such a call had run. Call it after the processes have stopped, and close the connections immediately
// afterwards.
//
// Callers that monitor a service, as generated modules do, stop calling when they see that it has exited. Linger gives
// them time for that, and refuses their last calls. Other callers keep trying this node as long as it is connected. To
// keep them from sending another call, Linger delays the noproc responses until just before it returns.
//
// Linger returns immediately if no peer was using a process. It takes at most half of the time that ctx has left.
func (d *Drainer) Linger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pace.Limit(ctx, lingerLimit, 2))
	defer cancel()

	// After the first round trip, the peers know that the processes have exited.
	if !d.roundTrips(ctx) {
		return
	}
	d.linger.setHolding(true)
	pace.Sleep(ctx, lingerTime)
	d.roundTrips(ctx) // repeat, in case a peer was suspended while we waited

	// Cork the connections so that a caller can't send its next call between receiving noproc and the disconnect.
	for _, c := range d.linger.connectedCallers() {
		c.Cork()
	}
	for _, mon := range d.linger.setHolding(false) {
		d.table.Relations.sendDown(mon, gen.Atom("noproc"))
	}
}

// roundTrips makes a call to each peer that has been calling this node, and waits for the responses. It returns false if
// there is no such peer. The call spawns a process on the peer, so callers that are already runnable on the same scheduler
// get to run before the response is sent.
func (d *Drainer) roundTrips(ctx context.Context) bool {
	conns := d.linger.connectedCallers()
	var wg sync.WaitGroup
	for _, c := range conns {
		if c.LacksRPC() {
			continue
		}
		wg.Go(func() {
			// The call would overtake a large reply, and the exit signals that are queued behind it.
			_ = c.AwaitRoom(ctx)
			// Any response will do, including an error.
			_ = d.table.CallFunction(ctx, c, FunctionCall{Module: "erlang", Function: "node"}, nil)
		})
	}
	wg.Wait()
	return len(conns) > 0
}

// recordCallers records which peers are monitoring a process hidden by the drain.
func (d *Drainer) recordCallers() {
	for _, mon := range d.table.Relations.allInbound() {
		if d.isHidden(mon.conn, mon.target) {
			d.linger.addCaller(mon.conn)
		}
	}
}

// holdRefusal records that a peer tried to monitor a process during the drain. It reports whether Linger will send the
// noproc later.
func (d *Drainer) holdRefusal(mon *inboundMonitor) bool {
	if !d.Draining() || mon.conn.IsSelf() {
		return false
	}
	d.linger.addCaller(mon.conn)
	return d.linger.hold(mon)
}

func (l *linger) addCaller(c *peers.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.callers[c]; known {
		return
	}
	if l.callers == nil {
		l.callers = make(map[*peers.Conn]struct{})
	}
	l.removeClosed() // keeps the set from growing during a long drain
	l.callers[c] = struct{}{}
}

func (l *linger) connectedCallers() []*peers.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeClosed()
	return slices.Collect(maps.Keys(l.callers))
}

// removeClosed removes the connections that have closed. The caller must hold l.mu.
func (l *linger) removeClosed() {
	for c := range l.callers {
		select {
		case <-c.Ended():
			delete(l.callers, c)
		default:
		}
	}
}

// hold delays the noproc response to a monitor. It returns false if the response must be sent now.
func (l *linger) hold(mon *inboundMonitor) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.holding || len(l.held) == maxHeld {
		return false
	}
	l.held = append(l.held, mon)
	return true
}

// setHolding starts or stops delaying refusals, and returns the monitors whose refusal was delayed.
func (l *linger) setHolding(holding bool) []*inboundMonitor {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.held
	l.holding, l.held = holding, nil
	return held
}
