package form

import (
	"time"

	"gonode/internal/cluster/await"
	"gonode/internal/otp/evaluate"
)

// A Request is something that the rules want to find out or change. It is a pointer to a [Watch], [Probe], [PortCheck], [Connect],
// [Dial], [Identify], [Ping], [Replace] or [Search]. Each but Ping runs on the node From.
type Request interface {
	// Run takes the steps of the request, and then calls done once. It doesn't use the Rules, so it may run concurrently with them.
	Run(remote Remote, done func(Answer, error))

	// record applies the result to the rules.
	record(rules *Rules, a Answer, err error, now time.Time)
}

// Answer is the result of a [Request].
type Answer struct {
	View    View     // for Watch
	Reached []string // the nodes that From can connect to or is connected to
	Failed  []string // the nodes that From cannot connect to; the result for the rest is still unknown
	Reason  string   // for Probe and PortCheck: the reason for one of the failures
	ID      int64    // for Identify: the node's View.ID, or zero if it did not respond

	cause    cause          // of Reason
	unproven []string       // for Probe: names under which a node has responded that may not be the one that is meant
	method   probeMethod    // for Probe: what it has shown about From
	findings await.Findings // for Search
	isSilent bool           // for Ping: the node has responded to nobody; it is in Reached if its port has
}

// Watch returns From's [View] as soon as its version differs from the given one, or one of From's connections changes.
type Watch struct {
	From    string
	Version int64 // of the last View, or zero to get an answer immediately

	sequence int // see node.watch
}

// Run implements [Request].
func (q *Watch) Run(remote Remote, done func(Answer, error)) {
	remote.Watch(newCall(remote, q.From, "", watchTime), q.Version, func(v View, err error) { done(Answer{View: v}, err) })
}

func (q *Watch) record(rules *Rules, a Answer, err error, now time.Time) {
	if n := rules.nodes[q.From]; n != nil && n.awaits(q) {
		rules.watched(n, a.View, err, now)
	}
}

// PortCheck tests whether From can reach the port of To. It is cheaper than a [Probe], and fails sooner. It doesn't hold back
// the probes of its pair, because it may be waiting for a lost packet when the network recovers.
type PortCheck struct {
	From, To string

	relay   string // see Call.Relay
	retrier retrier
}

// Run implements [Request].
func (q *PortCheck) Run(remote Remote, done func(Answer, error)) {
	checkPort(remote, newCall(remote, q.From, q.relay, checkTime), q.To, 0, done)
}

func (q *PortCheck) record(rules *Rules, a Answer, err error, now time.Time) {
	if rules.nodes[q.From] != nil && rules.nodes[q.To] != nil {
		q.retrier.portChecked(rules, q, a, err, now)
	}
}

// checkPort has c.Node check the port of another node.
func checkPort(remote Remote, c Call, to string, hold time.Duration, done func(Answer, error)) {
	remote.CheckPort(c.withLimit(checkTime), to, hold, func(failure evaluate.Failure, err error) {
		switch {
		case err != nil:
			done(Answer{}, err)
		case failure.Step == evaluate.StepSocket:
			done(Answer{Reason: failure.Reason, cause: causeExhausted}, nil)
		case failure.Reason != "":
			done(Answer{Reason: failure.Reason}, nil)
		default:
			done(Answer{Reached: []string{to}}, nil)
		}
	})
}

// Connect connects From to the nodes in To.
type Connect struct {
	From string
	To   []string

	relay   string            // see Call.Relay
	awaited map[string]string // the nodes in To that are about to dial From, which only waits for them, with their relays
}

// Run implements [Request].
func (q *Connect) Run(remote Remote, done func(Answer, error)) {
	remote.Connect(newCall(remote, q.From, q.relay, patientTime), q.To, q.awaited, done)
}

func (q *Connect) record(rules *Rules, a Answer, err error, now time.Time) {
	for _, to := range rules.release(q.From, q.To...) {
		rules.handleConnectResult(q, to, a, err, now)
	}
	if rules.nodes[q.From] != nil && q.relay == "" { // the members report their connections to an unlisted node
		rules.reportJoined(q, a, err, now)
	}
}

// Dial connects From to To, without a probe. Nothing waits for its result.
type Dial struct{ From, To string }

// Run implements [Request].
func (q *Dial) Run(remote Remote, done func(Answer, error)) {
	remote.Dial(newCall(remote, q.From, "", patientTime), q.To, func(err error) { done(Answer{}, err) })
}

func (*Dial) record(*Rules, Answer, error, time.Time) {} // the nodes' views show the result

// Identify returns the identity of the node named To, as seen over From's existing connection to it.
type Identify struct {
	From, To string

	orCheckPort bool // if the node doesn't respond, return the result of a port check instead
	conflict    *nameConflict
}

// Run implements [Request].
func (q *Identify) Run(remote Remote, done func(Answer, error)) {
	q.run(remote, newCall(remote, q.From, "", identifyTime), done)
}

func (q *Identify) run(remote Remote, c Call, done func(Answer, error)) {
	remote.Identify(c, q.To, func(id int64, err error) {
		if q.orCheckPort && err == nil && id == 0 {
			checkPort(remote, c, q.To, 0, done)
			return
		}
		done(Answer{ID: id}, err)
	})
}

func (q *Identify) record(rules *Rules, a Answer, _ error, _ time.Time) {
	if len(rules.release(q.From, q.To)) > 0 {
		q.conflict.identified(rules.nodes[q.From], a)
	}
}

// Replace ends the stale connection that To has to From's predecessor. From opens a hidden connection in its place, and closes that.
type Replace struct{ From, To string }

// Run implements [Request].
func (q *Replace) Run(remote Remote, done func(Answer, error)) {
	remote.ConnectHidden(newCall(remote, q.From, "", patientTime), q.To, func(_ bool, err error) { done(Answer{}, err) })
}

func (q *Replace) record(rules *Rules, _ Answer, _ error, _ time.Time) {
	rules.release(q.From, q.To) // the nodes' views show the result
}
