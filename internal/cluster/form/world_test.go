package form

import (
	"cmp"
	"container/heap"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// world simulates Erlang nodes, their global servers and the Go nodes, on a fake clock.
type world struct {
	rules  []*Rules // one for each Go node
	now    time.Time
	random *rand.Rand
	queue  queue
	seq    int

	needsTick bool // an event has changed something since the last tick
	ticks     int

	nodes    map[string]*beam
	cut      map[[2]string]bool // whether the first node is blocked from dialing the second
	cutAt    map[[2]string]time.Time
	denied   map[[2]string]time.Duration // the ports of these pairs respond, but a handshake fails after this time
	hangsUp  map[[2]string]bool          // a proxy between these denied pairs closes each connection
	severed  map[[2]string]time.Time     // when the connection of a blocked pair, or an attempt to open it, timed out
	excluded map[string]bool
	watches  []watch

	unreachable map[*Rules][]string // the nodes that a Go node can't connect to
	dialedAt    map[dial]time.Time  // when its last failed dial began

	// overlapped is when a node last connected to an unformed node whose peers aren't connected to each other. The rules don't see
	// an unformed node's connections, so they can't foresee what global does then.
	overlapped time.Time

	inProgress  map[requested]int // the number of requests that haven't returned
	introducing map[[2]*beam]bool // the pairs that global is about to connect

	roundTrips map[[2]string]time.Duration // between two nodes; goNodes stands for the Go nodes
	tls        bool
	tickTime   time.Duration // net_ticktime
	tickSpread time.Duration // by how much the times differ at which nodes notice a silent peer
	lastLoss   time.Time     // when a connection last closed

	speed int       // probed pairs per second, shared by all nodes; 0 means no limit
	free  time.Time // when the nodes will have finished the probes requested so far

	lateness time.Duration // the longest extra delay of an answer; some requests time out instead

	lost       int // healthy connections that global closed
	excused    int // those among them that the Go nodes couldn't have saved; see introduce
	asked      int // the request count when a script last read it
	probed     int // the number of pairs probed
	mostProbed int // the most pairs that a Go node has probed at once
	intruders  int // the aliases that nodes have logged as disallowed
	hidden     int // the attempts to open a hidden connection
	decisions  []string

	probedAt    map[[2]string]time.Time // when the latest successful probe of each pair was requested
	oldestProbe time.Duration           // the greatest age of a probe on which a Connect has rested

	slowestConnection time.Duration // the longest time that a Connect has taken for one node
}

// beam is an Erlang node.
type beam struct {
	name, host   string
	topology     string // empty if only a topology that doesn't form a cluster lists the node
	release      int
	id           int64
	up           time.Time // when the Go nodes connected to it; zero if they aren't connected
	isPending    bool      // their first dial hasn't returned
	running      bool
	stopping     bool
	silent       bool      // it responds to nobody, but keeps its connections
	isFrozen     bool      // if it is silent, its port still responds
	isStalled    bool      // if it is silent, it still accepts new connections
	ignored      string    // a peer to which it doesn't respond
	pausedUntil  time.Time // it begins no request but Watch before this time
	notErlang    bool
	isGo         bool // it is a visible Go node
	refuses      bool // Watch requests fail
	gone         bool // missing from the Go nodes' member list
	hidden       bool
	noConnectAll bool           // -connect_all false
	manual       bool           // dist_auto_connect never
	awaits       bool           // its application calls await_cluster while it boots
	hasJoined    bool           // that call has succeeded
	nonStrict    bool           // prevent_overlapping_partitions is off
	inbound      string         // "refuse" or "drop" if nobody can dial it
	awaited      map[string]int // the number of requests that hold global's lock until the named unlisted node has connected
	cookie       int64
	allowList    []string // nil if it has none
	tls          string   // "mutual" if it demands certificates, "server" if it only shows one, or empty
	module       string   // "custom" for an unknown distribution module, or "changed" if half a handshake always fails
	hasLongNames bool
	sees         map[string]*beam
	version      int64
	nodeups      []string // the name from each nodeup event, in order
}

type watch struct {
	node    *beam
	version int64
	end     time.Time // when it times out; see watchTime
	done    func(View, error)
}

// event is a scheduled action. Events with the same time run in the order in which they were added.
type event struct {
	at  time.Time
	seq int
	do  func()
}

type queue []event

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return cmp.Or(q[i].at.Compare(q[j].at), q[i].seq-q[j].seq) < 0 }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)        { *q = append(*q, x.(event)) }
func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

func newWorld() *world {
	w := &world{
		now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), random: rand.New(rand.NewPCG(1, 2)),
		nodes: map[string]*beam{}, cut: map[[2]string]bool{}, cutAt: map[[2]string]time.Time{}, excluded: map[string]bool{},
		roundTrips: map[[2]string]time.Duration{}, introducing: map[[2]*beam]bool{}, severed: map[[2]string]time.Time{},
		inProgress: map[requested]int{}, denied: map[[2]string]time.Duration{}, probedAt: map[[2]string]time.Time{},
		hangsUp: map[[2]string]bool{}, tickTime: 8 * time.Second, tickSpread: 2 * time.Second,
	}
	w.rules = []*Rules{New(w.random.Float64)}
	w.unreachable = map[*Rules][]string{}
	w.dialedAt = map[dial]time.Time{}
	return w
}

func (w *world) after(d time.Duration, do func()) {
	w.quietly(d, func() {
		w.needsTick = true
		do()
	})
}

// quietly is like after, for an event that neither the rules nor a Watch can notice. Most are, and a tick for each would be slow.
func (w *world) quietly(d time.Duration, do func()) {
	w.seq++
	heap.Push(&w.queue, event{w.now.Add(d), w.seq, do})
}

// runUntil runs all events that are due by the given time.
func (w *world) runUntil(end time.Time) {
	w.tick()
	for len(w.queue) > 0 && !w.queue[0].at.After(end) {
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		e.do()
		for len(w.queue) > 0 && w.queue[0].at.Equal(w.now) {
			heap.Pop(&w.queue).(event).do()
		}
		if w.needsTick {
			w.tick()
		}
	}
	w.now = end
}

// tick runs the rules of every Go node.
func (w *world) tick() {
	w.needsTick = false
	w.ticks++
	for _, r := range w.rules {
		r.Update(w.listingsFor(r), w.now)
		orders := r.Tick(w.now)
		for _, q := range orders.Requests {
			switch q := q.(type) {
			case *Probe:
				w.probed += len(q.To)
			case *Connect:
				w.noteProbeAge(q)
			}
			w.execute(r, q)
		}
		w.mostProbed = max(w.mostProbed, r.window.inFlight)
		w.checkInvariants(r)
		w.checkReplacements(r, orders.Requests)
		if !orders.Wake.IsZero() {
			w.after(max(orders.Wake.Sub(w.now), time.Millisecond), func() {})
		}
		for _, d := range r.Decisions() {
			w.decisions = append(w.decisions, d.String())
		}
	}
	w.answerWatches()
}

// noteProbeAge updates w.oldestProbe for a Connect request.
func (w *world) noteProbeAge(q *Connect) {
	for _, to := range q.To {
		if at, ok := w.probedAt[[2]string{q.From, to}]; ok {
			w.oldestProbe = max(w.oldestProbe, w.now.Sub(at))
		}
	}
}

// requests returns the total number of requests that the Go nodes have sent.
func (w *world) requests() int {
	n := 0
	for _, r := range w.rules {
		n += int(r.Status("").Requests)
	}
	return n
}

func (w *world) listings() []Listing {
	var all []Listing
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		n := w.nodes[name]
		if n.gone {
			continue
		}
		m := Listing{Name: n.name, Topology: n.topology, Unformed: n.topology == "", Excluded: w.excluded[n.name], Hidden: n.hidden, Up: n.up}
		m.IsPending = n.isPending
		all = append(all, m)
	}
	return all
}

// answer passes the result of a request to the rules. If w.lateness is set, some results are late, and some are lost.
func (w *world) answer(rules *Rules, q Request, a Answer) {
	if w.lateness == 0 || w.random.IntN(3) > 0 {
		w.done(rules, q, a, nil)
		return
	}
	var err error
	if w.random.IntN(5) == 0 {
		err = context.DeadlineExceeded
	}
	w.after(time.Duration(w.random.Int64N(int64(w.lateness))), func() { w.done(rules, q, a, err) })
}

func (w *world) done(rules *Rules, q Request, a Answer, err error) {
	w.count(rules, q, -1)
	w.needsTick = true
	if q, ok := q.(*Probe); ok && err == nil {
		for _, to := range a.Reached {
			w.probedAt[[2]string{q.From, to}] = q.at
		}
	}
	rules.Done(q, a, err, w.now)
}

// canConnect reports whether a can connect to b, and how long the attempt takes.
func (w *world) canConnect(a, b *beam) (bool, time.Duration) {
	if a.isUp(b) {
		return true, 0
	}
	return w.canDial(a, b)
}

// canDial is like canConnect, but ignores an existing connection.
func (w *world) canDial(a, b *beam) (bool, time.Duration) {
	isOpen, took := w.canBegin(a, b)
	return isOpen && a.cookie == b.cookie && a.allows(b.name) && b.allows(a.name), took
}

// canBegin reports whether a handshake gets as far as b's challenge, and how long the whole attempt takes.
func (w *world) canBegin(a, b *beam) (bool, time.Duration) {
	switch {
	case a.hasLongNames != strings.Contains(b.name, "."):
		return false, time.Millisecond
	case !b.running, b.inbound == "refuse":
		return false, time.Millisecond + epmdTrips*w.roundTrip(a.name, b.name)
	case w.cut[[2]string{a.name, b.name}], b.silent && !b.isStalled, b.inbound == "drop":
		return false, 7 * time.Second
	case w.denied[[2]string{a.name, b.name}] > 0:
		return false, w.denied[[2]string{a.name, b.name}]
	}
	isCompatible := Incompatible(a.release, b.release) == "" && (a.tls == "") == (b.tls == "")
	return isCompatible, 5*time.Millisecond + w.handshakeTime(a, b)
}

func (n *beam) allows(peer string) bool {
	return n.allowList == nil || slices.Contains(n.allowList, peer)
}

// answerWatches completes the Watch requests that have failed or timed out, or whose node has a new view.
func (w *world) answerWatches() {
	w.watches = slices.DeleteFunc(w.watches, func(o watch) bool {
		n := o.node
		if !n.running || n.up.IsZero() {
			w.after(0, func() { o.done(View{}, fmt.Errorf("noconnection")) })
			return true
		}
		if n.refuses {
			w.after(0, func() { o.done(View{}, fmt.Errorf("not allowed")) })
			return true
		}
		if n.notErlang {
			w.after(0, func() { o.done(View{}, ErrNotErlang) })
			return true
		}
		if n.silent {
			return false
		}
		if n.version == o.version && w.now.Before(o.end) {
			return false
		}
		w.after(
			10*time.Millisecond+settle(len(n.sees))+w.roundTrip(goNodes, n.name),
			func() {
				v := n.view()
				v.TickTime = w.tickTime
				v.RoundTrip = w.roundTrip(goNodes, n.name)
				o.done(v, nil)
			},
		)
		return true
	})
}

// settle returns how long a Watch waits for further changes before it responds, on a node with that many connections.
func settle(connections int) time.Duration { return time.Duration(connections) * time.Millisecond }

func (n *beam) view() View {
	v := View{
		Version:    n.version,
		ID:         n.id,
		Stopping:   n.stopping,
		ConnectAll: !n.noConnectAll,
		Strict:     !n.nonStrict,
		Release:    n.release,

		NoAutoConnect: n.manual,
		HasBooted:     !n.awaits || n.hasJoined,
	}
	if n.hasJoined {
		v.Stage = StageJoined
	}
	for _, other := range n.sees {
		if !other.hidden {
			v.Nodes = append(v.Nodes, other.name)
			if !n.hasGlobal() || !other.hasGlobal() {
				v.Ignored = append(v.Ignored, other.name)
			}
			if other.isGo {
				v.GoNodes = append(v.GoNodes, other.name)
			}
		}
	}
	slices.Sort(v.Nodes)
	return v
}

// connect connects a to the named nodes. OTP's global then connects the remaining pairs of nodes in their clusters.
func (w *world) connect(a *beam, names []string) {
	clusters := [][]*beam{a.global()}
	for _, name := range names {
		b := w.nodes[name]
		if a.isUp(b) || !a.running || !b.running {
			continue
		}
		if a.hasGlobal() && b.hasGlobal() && !slices.ContainsFunc(clusters, func(c []*beam) bool { return slices.Contains(c, b) }) {
			clusters = append(clusters, b.global())
		}
		if b.topology == "" && !b.hasMeshedPeers() {
			w.overlapped = w.now
		}
		w.link(a, b)
	}
	for i, c := range clusters {
		for _, x := range slices.Concat(clusters[:i]...) {
			for _, y := range c {
				if x.nonStrict && y.nonStrict && x.hasLost(y) && slices.ContainsFunc(c, x.isUp) {
					continue // real nodes only sometimes repair a missing pair on this occasion, so the rules must not rely on it
				}
				if x != y && !x.isUp(y) && !w.introducing[[2]*beam{x, y}] {
					w.introducing[[2]*beam{x, y}] = true
					w.after(50*time.Millisecond+w.handshakeTime(x, y), func() { w.introduce(x, y) })
				}
			}
		}
	}
}

// global returns n and the nodes that its global server knows.
func (n *beam) global() []*beam {
	all := []*beam{n}
	for _, other := range n.sees {
		if other.hasGlobal() && !other.hidden && n.hasGlobal() {
			all = append(all, other)
		}
	}
	slices.SortFunc(all, func(a, b *beam) int { return strings.Compare(a.name+a.host, b.name+b.host) })
	return all
}

// hasGlobal reports whether n takes part in global's mesh.
func (n *beam) hasGlobal() bool { return !n.noConnectAll && !n.notErlang }

// hasMeshedPeers reports whether n's peers are all connected to each other.
func (n *beam) hasMeshedPeers() bool {
	for _, a := range n.sees {
		for _, b := range n.sees {
			if a != b && !a.isUp(b) {
				return false
			}
		}
	}
	return true
}

func (n *beam) isUp(other *beam) bool { return n.sees[other.name] == other }

// hasLost reports whether n has been connected to a node with the other's name, and no longer is.
func (n *beam) hasLost(other *beam) bool {
	return !n.isUp(other) && slices.Contains(n.nodeups, other.name)
}

// link connects two nodes, replacing any connections to earlier nodes with the same names.
func (w *world) link(a, b *beam) {
	w.evictDuplicate(a, b)
	w.evictDuplicate(b, a)
	a.sees[b.name], b.sees[a.name] = b, a
	a.nodeups, b.nodeups = append(a.nodeups, b.name), append(b.nodeups, a.name)
	a.version++
	b.version++
}

// evictDuplicate closes the peer's connection to another node with n's name, as any handshake with n does.
func (w *world) evictDuplicate(n, peer *beam) {
	if older := peer.sees[n.name]; older != nil && older != n {
		w.unlink(peer, older)
	}
}

// maxProbeAge is how old a probe may be when a small local cluster is joined. Its result can wait for probeTime if another node in
// the request doesn't respond, and then lasts for probeValidFor.
const maxProbeAge = 5 * time.Second

// introduce connects two nodes as global would. If they can't connect and either has prevent_overlapping_partitions on, b
// loses all its connections. They are added to w.lost, and also to w.excused if the network was cut, or the pair lost its
// connection, too recently for the Go nodes to notice. See also world.overlapped.
//
// A node that nobody can dial usually loses its connections too, because the other node's attempt fails before its own succeeds.
func (w *world) introduce(a, b *beam) {
	isLocking := a.silent && a.running || b.silent && b.running // global first takes its lock on every node
	if isLocking || a.awaited[b.name]+b.awaited[a.name] > 0 {
		w.after(50*time.Millisecond, func() { w.introduce(a, b) })
		return
	}
	delete(w.introducing, [2]*beam{a, b})
	if !a.running || !b.running || a.isUp(b) {
		return
	}
	there, _ := w.canConnect(a, b)
	back, took := w.canConnect(b, a)
	isStrict := !a.nonStrict || !b.nonStrict
	switch {
	case (there || back) && (!isStrict || a.inbound+b.inbound == ""):
		w.link(a, b)
	case isStrict:
		names := [2]string{a.name, b.name}
		foreseeable := w.now.Sub(w.cutAt[names]) > maxProbeAge && w.now.Sub(latest(w.severed[names], w.overlapped)) > 100*time.Millisecond
		if !foreseeable { // until this attempt has failed, another one for the pair does no further harm
			w.severed[names], w.severed[[2]string{b.name, a.name}] = w.now.Add(took), w.now.Add(took)
		}
		w.after(took, func() {
			for _, other := range b.sees {
				w.lost++
				if !foreseeable {
					w.excused++
				}
				w.unlink(b, other)
			}
		})
	}
}

func (w *world) unlink(a, b *beam) {
	delete(a.sees, b.name)
	delete(b.sees, a.name)
	w.lastLoss = w.now
	a.version++
	b.version++
}

// start starts a node. The Go nodes list it immediately, and connect to it shortly afterwards.
func (w *world) start(n *beam) {
	n.running, n.stopping, n.sees = true, false, map[string]*beam{}
	n.awaited = map[string]int{}
	n.version = w.random.Int64N(1<<30) + 1
	n.id = w.random.Int64()
	w.nodes[n.name] = n
	n.isPending = true
	w.after(20*time.Millisecond, func() {
		n.isPending = false
		if n.running {
			n.up = w.now
		}
	})
}

// kill stops a node. If lost is true, its machine has failed, and the other nodes notice only after net_ticktime.
func (w *world) kill(n *beam, lost bool) {
	n.running, n.up = false, time.Time{}
	for _, other := range n.sees {
		if !lost {
			w.unlink(n, other)
			continue
		}
		w.after(w.timeToNotice(), func() {
			if other.isUp(n) {
				w.unlink(n, other)
			}
		})
	}
}

// timeToNotice returns how long a node takes to notice that a peer is silent.
func (w *world) timeToNotice() time.Duration {
	return w.tickTime*3/4 + time.Duration(w.random.IntN(int(w.tickSpread.Milliseconds())))*time.Millisecond
}

// sever closes the connection between two nodes after about net_ticktime, unless the network has healed by then.
func (w *world) sever(a, b *beam) {
	if a.isUp(b) {
		w.after(w.timeToNotice(), func() {
			if w.cut[[2]string{a.name, b.name}] && a.isUp(b) {
				w.unlink(a, b)
				w.severed[[2]string{a.name, b.name}], w.severed[[2]string{b.name, a.name}] = w.now, w.now
			}
		})
	}
}

// groups formats the groups of connected nodes. A question mark follows a group that isn't a full mesh.
func (w *world) groups() string {
	var all [][]string
	done := map[*beam]bool{}
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		n := w.nodes[name]
		if !n.running || done[n] {
			continue
		}
		var group []string
		partial := ""
		next := []*beam{n}
		done[n] = true
		for len(next) > 0 {
			x := next[0]
			next = next[1:]
			group = append(group, x.name)
			for _, other := range x.sees {
				if !done[other] && other.running {
					done[other] = true
					next = append(next, other)
				}
				if len(other.sees) != len(n.sees) {
					partial = "?"
				}
			}
		}
		slices.Sort(group)
		if len(group) > 7 {
			group = []string{fmt.Sprint(len(group)) + "*"}
		}
		all = append(all, []string{strings.Join(group, "+") + partial})
	}
	var texts []string
	for _, g := range all {
		texts = append(texts, g...)
	}
	slices.SortStableFunc(texts, func(a, b string) int { return len(b) - len(a) })
	return strings.Join(texts, " ")
}
