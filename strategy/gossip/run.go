package gossip

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"gonode/strategy"
	"gonode/strategy/internal/heard"
)

// Run implements [strategy.Strategy]. It sends a set when a new node announces itself, and when a node says
// goodbye or has been silent for 20 seconds or four intervals, whichever is longer. If no node has announced
// itself after the first interval, it sends an empty set. Set.Partial is non-nil while this host cannot send
// packets.
//
// When ctx is done, Run sends a goodbye packet, unless Self is empty, and returns the context's cause. It returns a
// different error if a field is invalid or the port cannot be used.
func (s *Strategy) Run(ctx context.Context, out chan<- strategy.Set) error {
	n, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer s.count(func(stats *Stats) { stats.Nodes = 0 })
	defer n.close()
	if err := newRun(s, n).loop(ctx, out, n.packets); err != nil {
		return err
	}
	return n.err
}

// Listen returns an iterator over incoming packets, including those that Run would ignore, except for packets
// that exceed the rate limit. It sends nothing, and shares the port with any nodes on this host. The
// iteration stops when ctx is done, or with an error if a field is invalid or the port cannot be used.
func (s *Strategy) Listen(ctx context.Context) iter.Seq2[Packet, error] {
	return func(yield func(Packet, error) bool) {
		n, err := s.open(ctx)
		if err != nil {
			yield(Packet{}, err)
			return
		}
		defer n.close()
		refresh := time.NewTicker(s.interval())
		defer refresh.Stop()
		for {
			select {
			case <-refresh.C:
				n.refresh()
			case p, ok := <-n.packets:
				if !ok {
					yield(Packet{}, n.err)
					return
				}
				if n.inspect(&p); !yield(p, nil) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// link is the subset of network's methods that Strategy.Run uses. Tests substitute a fake.
type link interface {
	refresh()
	inspect(*Packet)
	send(packet []byte) error
	String() string
}

// run is the state of Strategy.Run.
type run struct {
	s       *Strategy
	log     *slog.Logger
	link    link
	codec   codec
	members members

	started time.Time
	failure error // the error from sending the last heartbeat
	sent    bool  // a set has been sent to the engine
	changed bool  // the set has changed since it was last sent

	heard    time.Time       // when the last heartbeat from another node arrived, or sending last failed
	dropped  map[Drop]uint64 // the drop counters at the time of that heartbeat
	alone    bool            // the lack of heartbeats has been logged
	hasHeard bool            // a heartbeat has been received
}

func newRun(s *Strategy, l link) *run {
	now := time.Now()
	return &run{s: s, log: s.logger(), link: l, codec: newCodec(s.Secret),
		members: members{expire: heard.Lifetime(s.interval()), nodes: make(heard.Table[netip.AddrPort])},
		started: now, heard: now, dropped: s.Stats().Dropped}
}

// loop returns nil when the packets channel is closed, or the context's cause when ctx is done.
func (r *run) loop(ctx context.Context, out chan<- strategy.Set, packets <-chan Packet) error {
	heartbeat := time.NewTimer(0)
	defer heartbeat.Stop()
	for {
		var to chan<- strategy.Set
		var set strategy.Set
		if r.changed {
			to, set = out, strategy.Set{Nodes: r.members.list(), Partial: r.failure}
		}
		select {
		case p, ok := <-packets:
			if !ok {
				return nil
			}
			r.handle(&p)
		case <-heartbeat.C:
			r.beat(time.Now())
			// A random delay keeps nodes that started together from always sending at the same
			// time.
			heartbeat.Reset(max(time.Millisecond, rand.N(r.s.interval())))
		case to <- set:
			r.changed, r.sent = false, true
		case <-ctx.Done():
			r.announce(Goodbye)
			return context.Cause(ctx)
		}
	}
}

func (r *run) handle(p *Packet) {
	if r.link.inspect(p); p.Drop != "" {
		return
	}
	changed, drop := r.members.apply(p)
	switch {
	case drop != "":
		r.s.countDrop(drop)
	case p.Kind == Heartbeat:
		if r.alone {
			r.log.Info("receiving gossip heartbeats again")
		}
		r.heard = p.At
		r.dropped = r.s.Stats().Dropped
		r.alone, r.hasHeard = false, true
	}
	r.update(changed)
}

// update refreshes Stats.Nodes and, if changed is true, marks the set as needing to be sent.
func (r *run) update(changed bool) {
	r.changed = r.changed || changed
	r.s.count(func(s *Stats) { s.Nodes = len(r.members.nodes) })
}

// beat does the periodic work: it refreshes the interfaces, sends a heartbeat, expires nodes, and warns if no heartbeats
// are arriving.
func (r *run) beat(now time.Time) {
	r.link.refresh()
	r.announce(Heartbeat)
	r.update(r.members.nodes.Sweep(now))
	if !r.sent && now.Sub(r.started) >= r.s.interval() {
		r.changed = true
	}
	if r.failure != nil { // Set.Partial reports the cause of this silence
		r.heard = now
	}
	if silence := now.Sub(r.heard); !r.alone && silence >= aloneAfter*r.s.interval() {
		r.alone = true
		r.warnAlone(silence)
	}
}

func (r *run) announce(kind Kind) {
	if r.s.Self == "" {
		return
	}
	err := r.link.send(r.codec.encode(kind, r.s.Self))
	if (err == nil) != (r.failure == nil) {
		r.changed = true
	}
	r.failure = err
}

// aloneAfter is the number of intervals without heartbeats after which a warning is logged.
const aloneAfter = 6

// warnAlone logs that no heartbeats are arriving, with the likely cause. If heartbeats did arrive earlier and nothing
// points to a fault, it assumes that the other nodes have left, and logs at level Info.
func (r *run) warnAlone(silence time.Duration) {
	dropped := r.s.Stats().Dropped
	var counts []string
	wasDropped := make(map[Drop]bool)
	for _, why := range slices.Sorted(maps.Keys(dropped)) {
		if n := dropped[why] - r.dropped[why]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, why))
			wasDropped[why] = true
		}
	}
	hint := "check that the other nodes run with the same port and group, and that no firewall is dropping UDP packets. " +
		"In containers and clouds, which often have no multicast, " + noMulticastHint
	switch {
	case wasDropped[DropSecret], wasDropped[DropPlain]:
		hint = "use the same secret on all nodes"
	case wasDropped[DropElsewhere]:
		hint = "use the same group on all nodes, and check this node's interfaces"
	case wasDropped[DropClaimed]:
		hint = "another host uses the name of this node: rename one of them"
	case wasDropped[DropUnknown], wasDropped[DropMalformed]:
		hint = "check whether another program uses the port"
	case !wasDropped[DropOwn] && r.s.Self != "" && !r.s.BroadcastOnly:
		hint = "this node doesn't even receive its own packets, so multicast isn't working here: " + noMulticastHint
	case r.hasHeard:
		r.log.Info("no gossip heartbeats received", "for", silence.Round(time.Second))
		return
	}
	r.log.Warn("no gossip heartbeats received", "for", silence.Round(time.Second), "sending_to", r.link.String(),
		"dropped", strings.Join(counts, "; "), "hint", hint)
}

// maxPerSource limits the number of nodes that one address can announce.
const maxPerSource = heard.MaxNodes / 4

// members holds the nodes that have sent a heartbeat recently.
type members struct {
	expire time.Duration // how long a node is kept after its last heartbeat
	nodes  heard.Table[netip.AddrPort]
}

// apply updates the members from a valid packet. It reports whether the set of nodes has changed, or why the packet is
// ignored.
func (m *members) apply(p *Packet) (changed bool, drop Drop) {
	known, ok := m.nodes[p.Node]
	switch {
	case p.Kind == Goodbye && ok && known.From.Addr() != p.From.Addr():
		return false, DropGoodbye
	case p.Kind == Goodbye:
		delete(m.nodes, p.Node)
		return ok, ""
	case !ok && m.full(p.From.Addr()):
		return false, DropCrowded
	}
	changed, ok = m.nodes.Put(p.Node, p.From, p.At.Add(m.expire))
	if !ok {
		return false, DropCrowded
	}
	return changed, ""
}

// full reports whether source has already announced maxPerSource nodes.
func (m *members) full(source netip.Addr) bool {
	n := 0
	for _, known := range m.nodes {
		if known.From.Addr() == source {
			n++
		}
	}
	return n >= maxPerSource
}

// list returns the nodes, sorted by name.
func (m *members) list() []strategy.Node {
	return m.nodes.List(func(from netip.AddrPort) string { return "gossip from " + from.String() })
}
