package form

import (
	"errors"
	"slices"
	"time"

	"gonode/events"
	"gonode/internal/util/bitset"
)

// Rules decides which requests to send to the nodes. It does no I/O, reads no clock and starts no goroutines,
// and it is not safe for concurrent use. The caller reports changes with Update and Done, and then calls Tick
// to get the next requests.
type Rules struct {
	random func() float64 // in [0, 1)

	nodes      map[string]*node
	ids        []*node // by ID; nil if the ID is free
	generation int     // incremented by each Update

	rounds         map[pair]*round // the probes behind node.connectable; see roundKey
	links          []expiry        // when to remove each pair from node.joining
	probesInFlight int             // pairs that are being probed
	window         int             // how many pairs may be probed at the same time

	failed     map[pair]*failedPair
	groupPairs map[[2]string]*groupPair
	splits     int // number of groupPairs in state pairSplit

	reported  map[string]string // the last reported partition of each topology
	requests  uint64
	joins     map[string]uint64 // by topology
	decisions []events.Decision
	skipped   []Skipped
}

// node holds the state of one node. If the local node isn't connected to it, little more than its name is known.
type node struct {
	Member
	id         int
	generation int // Rules.generation of the last Update that included it

	view      View
	hasView   bool       // view was received over the local node's current connection to this node
	notErlang bool       // it isn't an Erlang node
	sees      bitset.Set // the nodes that it reports being connected to: view.Nodes as IDs
	seenBy    bitset.Set // nodes that report being connected to it
	met       bitset.Set // nodes that it has been connected to
	changedAt time.Time
	lostAt    time.Time // when it last lost a connection

	unrequested unrequestedLinks
	predecessor predecessor

	watching  bool
	watch     int       // sequence number of the latest Watch
	watchFrom time.Time // earliest time for the next Watch; delayed after an error
	failures  int       // consecutive Watch errors
	watchErr  error     // the error from the last Watch

	slack   time.Duration // extra time for its next probe; see maxSlack
	groupID int           // the ID of its group's first node at the last tick

	connectable bitset.Set // peers for which a probe has succeeded in either direction
	reaches     bitset.Set // nodes to which this one can connect
	busy        bitset.Set // peers with a request in progress
	joining     bitset.Set // peers that it has just connected to, or is about to

	failed bitset.Set // peers with which it has an entry in Rules.failed
}

// pair consists of the IDs of two nodes, the lower one first.
type pair [2]int

func pairOf(a, b *node) pair { return pair{min(a.id, b.id), max(a.id, b.id)} }

// expiry is an entry in Rules.links.
type expiry struct {
	nodePair
	at time.Time
}

// New returns a Rules with no nodes. The random function must return numbers in [0, 1).
func New(random func() float64) *Rules {
	return &Rules{
		random:     random,
		window:     minPairs,
		nodes:      make(map[string]*node),
		rounds:     make(map[pair]*round),
		failed:     make(map[pair]*failedPair),
		groupPairs: make(map[[2]string]*groupPair),
		joins:      make(map[string]uint64),
		reported:   make(map[string]string),
	}
}

// Decisions returns the decisions made since the previous call.
func (rules *Rules) Decisions() []events.Decision {
	all := rules.decisions
	rules.decisions = nil
	return all
}

// get returns the named node, creating it if necessary.
func (rules *Rules) get(name string) *node {
	if n := rules.nodes[name]; n != nil {
		return n
	}
	id := slices.Index(rules.ids, nil)
	if id < 0 {
		id = len(rules.ids)
		rules.ids = append(rules.ids, nil)
	}
	n := &node{Member: Member{Name: name}, id: id}
	rules.ids[id] = n
	rules.nodes[name] = n
	return n
}

// Update replaces the set of members.
func (rules *Rules) Update(members []Member, now time.Time) {
	rules.generation++
	for _, m := range members {
		n := rules.get(m.Name)
		n.generation = rules.generation
		if n.Member == m {
			continue
		}
		if !n.Up.Equal(m.Up) {
			rules.reset(n, now)
		}
		n.Member = m
	}
	for _, n := range rules.nodes {
		if n.generation != rules.generation && n.Member != (Member{Name: n.Name}) {
			rules.reset(n, now)
			n.Member = Member{Name: n.Name}
		}
	}
}

// reset discards the state that n reported. It is called when the local node connects to n or loses the connection.
func (rules *Rules) reset(n *node, now time.Time) {
	rules.setSees(n, nil)
	n.view = View{}
	n.unrequested = unrequestedLinks{}
	n.hasView = false
	n.notErlang = false
	n.watching = false
	n.watchFrom = now
	n.slack = 0
	n.failures = 0
	n.watchErr = nil
	rules.unlink(n) // a node that restarts has to join again
	n.changedAt = now
	n.lostAt = time.Time{}
	if !n.Up.IsZero() { // n was connected and may have restarted, which would invalidate earlier probes
		for id := range n.connectable.All() {
			forgetConnectable(n, rules.ids[id])
		}
	}
	for id := range n.failed.All() { // a restart may have fixed the problem
		f := rules.failed[pairOf(n, rules.ids[id])]
		f.retry = retry{since: now, next: now}
		f.tries = 0
	}
}

// unlink clears n's pending joins.
func (rules *Rules) unlink(n *node) {
	for id := range n.joining.All() {
		rules.ids[id].joining.Remove(n.id)
	}
	n.joining = nil
	rules.links = slices.DeleteFunc(rules.links, func(e expiry) bool { return e.involves(n) })
}

// setSees replaces the set of nodes that n is connected to.
func (rules *Rules) setSees(n *node, sees bitset.Set) {
	for id := range n.sees.Without(sees).All() {
		rules.ids[id].seenBy.Remove(n.id)
		rules.ids[id].predecessor.peers.Remove(n.id)
	}
	for id := range sees.Without(n.sees).All() {
		rules.ids[id].seenBy.Add(n.id)
	}
	n.sees = sees
}

// forget removes the nodes that were missing from the last Update, once no other node is connected to them.
func (rules *Rules) forget() {
	for _, n := range rules.nodes {
		if n.generation != rules.generation && !n.isInUse() {
			rules.remove(n)
		}
	}
}

// isInUse reports whether a connection or a request still refers to n.
func (n *node) isInUse() bool { return !n.seenBy.Empty() || !n.busy.Empty() || !n.joining.Empty() }

// remove deletes n and every reference to it, so that its ID can be reused.
func (rules *Rules) remove(n *node) {
	rules.unlink(n)
	delete(rules.nodes, n.Name)
	rules.ids[n.id] = nil
	for _, other := range rules.nodes {
		other.met.Remove(n.id)
		other.connectable.Remove(n.id)
		other.reaches.Remove(n.id)
	}
	for _, r := range rules.rounds {
		r.results = slices.DeleteFunc(r.results, func(p nodePair) bool { return p.involves(n) })
	}
	for id := range n.failed.All() {
		rules.forgetFailure(n, rules.ids[id])
	}
	rules.removeFromGroupPairs(n)
}

// Done records the result of a request returned by Tick.
func (rules *Rules) Done(q Request, a Answer, err error, now time.Time) {
	from := rules.nodes[q.From]
	if q.Kind == Watch {
		if from != nil && from.awaits(q) {
			rules.watched(from, a.View, err, now)
		}
		return
	}
	if err != nil {
		a = Answer{}
	}
	if q.Kind == Probe {
		rules.expireRounds(now) // a late result must not revive its round
		rules.adapt(now.Sub(q.at)-rules.baseline(q), len(q.To))
		rules.probesInFlight -= len(q.To)
	}
	// A node may have been removed in the meantime. Reach doesn't mark nodes as busy, and if two requests are about the same
	// pair, the first result clears the mark.
	if from == nil {
		return
	}
	for _, name := range q.To {
		if to := rules.nodes[name]; to != nil {
			rules.pairDone(q, to, a, err, now)
		}
	}
	if q.Kind == Connect {
		rules.reportJoined(q, a, err, now)
	}
}

// awaits reports whether q is n's current Watch.
func (n *node) awaits(q Request) bool { return n.watching && n.watch == q.watch }

// pairDone handles the result of a request for one of the nodes in q.To.
func (rules *Rules) pairDone(q Request, to *node, a Answer, err error, now time.Time) {
	from := rules.nodes[q.From]
	if q.Kind != Reach {
		rules.clearBusy(from, to)
	}
	switch {
	case q.Kind == Connect:
		rules.handleConnectResult(from, to, slices.Contains(a.Reached, to.Name), err, now)
	case q.Kind == Identify, q.Kind == Visit:
		q.groups.conflict.identified(from, a)
	case q.groups != nil:
		rules.triedOnePair(q, to, a, now)
	case q.Kind == Probe:
		rules.handleProbeResult(q, to, a, err, now)
	case q.Kind == Reach:
		rules.reached(from, to, a, now)
	}
}

// adapt adjusts rules.window, the limit on concurrent probes. It raises the limit if probes are quick and more than half of the
// limit is in use, and halves the limit if probes are slow. delay is the time by which a probe has exceeded its baseline.
func (rules *Rules) adapt(delay time.Duration, pairs int) {
	switch {
	case delay > slowProbe:
		rules.window = max(rules.window/2, minPairs)
	case delay < quickProbe && rules.probesInFlight > rules.window/2:
		rules.window = min(rules.window+pairs, maxPairs)
	}
}

func (rules *Rules) clearBusy(a, b *node) {
	a.busy.Remove(b.id)
	b.busy.Remove(a.id)
}

// watched handles the result of a Watch request.
func (rules *Rules) watched(n *node, v View, err error, now time.Time) {
	n.watching = false
	n.watchErr = err
	switch {
	case errors.Is(err, ErrNotErlang):
		n.notErlang = true
	case err != nil:
		n.failures = min(n.failures+1, 6)
		n.watchFrom = now.Add(firstWait / 2 << n.failures)
	default:
		n.failures = 0
		n.watchFrom = now
		rules.setView(n, v, now)
		rules.confirmLinks(n)
	}
}

// setView stores the view that n has reported, and notes what has changed since its last one.
func (rules *Rules) setView(n *node, v View, now time.Time) {
	var sees bitset.Set
	for _, name := range v.Nodes {
		if name != n.Name {
			sees.Add(rules.get(name).id)
		}
	}
	if !n.sees.Without(sees).Empty() {
		n.lostAt = now
	}
	if v.Version != n.view.Version {
		n.changedAt = now
	}
	added := sees.Without(n.sees)
	rules.setSees(n, sees)
	n.view = v
	if !n.hasView { // the connections in the first view may be of any age
		n.hasView = true
		return
	}
	for _, name := range v.Transient {
		added.Add(rules.get(name).id)
	}
	rules.noticeLinks(n, added, now)
}

// confirmLinks completes the joins of n that both sides now report.
func (rules *Rules) confirmLinks(n *node) {
	for id := range n.sees.And(n.seenBy).All() {
		other := rules.ids[id]
		n.met.Add(id)
		other.met.Add(n.id)
		n.predecessor.peers.Remove(id)
		if !n.busy.Has(id) {
			n.joining.Remove(id)
			other.joining.Remove(n.id)
		}
	}
}

// Orders is the result of [Rules.Tick].
type Orders struct {
	Requests []Request // the requests to run; report each result with Done
	Wake     time.Time // when to call Tick again, unless something happens first; zero means never

	now    time.Time
	full   bool          // a probe in this tick had to wait because of Rules.window
	probes map[*node]int // the index of each node's Probe in Requests
}

// mayProbe reports whether the given number of pairs may be probed now. Once a probe has to wait, so do all later ones
// in this tick, because small probes would otherwise starve large ones.
func (rules *Rules) mayProbe(o *Orders, pairs int) bool {
	if rules.probesInFlight > 0 && rules.probesInFlight+pairs > rules.window {
		o.full = true
	}
	return !o.full
}

func (o *Orders) wakeAt(at time.Time) {
	if o.Wake.IsZero() || at.Before(o.Wake) {
		o.Wake = at
	}
}

// due reports whether the given time has been reached. If not, it schedules a tick for that time.
func (o *Orders) due(at time.Time) bool {
	if at.After(o.now) {
		o.wakeAt(at)
		return false
	}
	return true
}

// ask adds a request to o and marks its pairs as busy, except for a Reach request. Otherwise, a Reach that is waiting for
// a lost packet could delay a probe after the network recovers.
func (rules *Rules) ask(o *Orders, q Request, from *node, to ...*node) {
	q.From = from.Name
	for _, n := range to {
		q.To = append(q.To, n.Name)
		if q.Kind != Reach {
			from.busy.Add(n.id)
			n.busy.Add(from.id)
		}
	}
	if q.Kind == Probe {
		rules.probesInFlight += len(to)
		q.at = o.now
		q.atMinWindow = rules.window == minPairs
		q.slack = max(from.slack, rules.baseline(q))
	}
	if q.Kind == Probe && !q.Patient {
		if i, ok := o.probes[from]; ok { // one combined request is cheaper for the node than several
			o.Requests[i].To = append(o.Requests[i].To, q.To...)
			o.Requests[i].slack = max(o.Requests[i].slack, q.slack)
			return
		}
		o.probes[from] = len(o.Requests)
	}
	rules.requests++
	o.Requests = append(o.Requests, q)
}

// Tick returns the requests that are due, and when to call Tick again.
func (rules *Rules) Tick(now time.Time) Orders {
	o := Orders{now: now, probes: make(map[*node]int)}
	rules.expire(&o)
	rules.forget()
	rules.watchAll(&o)
	groups := rules.groups()
	rules.assignGroups(groups)
	for _, g := range groups {
		rules.connectMissingPairs(g, &o)
	}
	rules.joinAll(groups, &o)
	rules.resetHealed(groups)
	rules.forgetGroupPairs(now)
	rules.forgetConnected()
	rules.reportDroppedLinks(now)
	rules.reportPartitions(groups, now)
	rules.reportFailedPairs(groups, now)
	rules.findSkipped(groups, now)
	return o
}

// watchAll requests a new view from each node that has no Watch in progress.
func (rules *Rules) watchAll(o *Orders) {
	for _, n := range rules.ids {
		if n == nil || !n.mayAsk() || n.watching {
			continue
		}
		if o.due(n.watchFrom) {
			n.watching = true
			n.watch++
			rules.ask(o, Request{Kind: Watch, Version: n.view.Version, watch: n.watch}, n)
		}
	}
}

// expire removes outdated probe results, and gives up on requested connections that the nodes haven't reported in time.
func (rules *Rules) expire(o *Orders) {
	rules.expireRounds(o.now)
	for len(rules.links) > 0 && o.due(rules.links[0].at) {
		e := rules.links[0]
		rules.links = rules.links[1:]
		e.a.joining.Remove(e.b.id)
		e.b.joining.Remove(e.a.id)
	}
}

// scaled returns the timeout d, extended according to the size of the cluster.
func (rules *Rules) scaled(d time.Duration) time.Duration {
	return d + time.Duration(len(rules.nodes))*perNode
}

// mayAsk reports whether requests may run on n.
func (n *node) mayAsk() bool {
	if n.Up.IsZero() || n.Topology == "" {
		return false
	}
	return !n.Excluded && !n.Hidden && !n.notErlang
}

// isMember reports whether n takes part in forming the cluster, so that the rules may connect it to other nodes.
func (n *node) isMember() bool {
	if !n.mayAsk() || !n.hasView {
		return false
	}
	return n.view.ConnectAll && !n.view.Stopping
}

// isOutsideMesh reports whether Erlang's global module leaves n out when it connects all nodes to each other.
func (n *node) isOutsideMesh() bool {
	if n.notErlang || n.Hidden {
		return true
	}
	return n.hasView && !n.view.ConnectAll
}
