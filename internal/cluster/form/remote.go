package form

import (
	"time"

	"gonode/internal/cluster/await"
	"gonode/internal/otp/evaluate"
)

// A Remote runs the steps of one [Request] on other nodes, and reports facts without judging them. Package ask implements it with
// Erlang programs, and the tests with simulated nodes, so both run the same decisions.
//
// No method waits. Each calls its function later, at most once, and never at the same time as another one. A result is zero if
// there is an error. Once the request has its answer, the remaining functions may be dropped.
type Remote interface {
	Now() time.Time
	After(d time.Duration, do func())

	// Watch returns the node's view as soon as its version differs from the given one, or one of its connections changes.
	Watch(c Call, version int64, done func(View, error))
	// Policy returns how the node would treat a connection from a peer.
	Policy(c Call, peer string, done func(Policy, error))
	// Handshake has the node make half a handshake with other nodes, under an alias. It returns an Attempt for each name in h.To.
	Handshake(c Call, h Handshakes, done func(map[string]Attempt, error))
	// CheckPort has the node find another node's port, and open a TCP connection to it, which must stay open for hold.
	CheckPort(c Call, to string, hold time.Duration, done func(evaluate.Failure, error))
	// Connect connects the node to others under global's lock. It only waits for those in awaited, whose values are their relays.
	Connect(c Call, to []string, awaited map[string]string, done func(Answer, error))
	// ConnectHidden has the node open a hidden connection, and close it again. It returns whether the two could connect.
	ConnectHidden(c Call, to string, done func(bool, error))
	// Identify returns the View.ID of a peer over the node's existing connection, or zero if the peer doesn't respond.
	Identify(c Call, peer string, done func(int64, error))
	// Dial connects the node to another one, without a lock.
	Dial(c Call, to string, done func(error))
	// Search has a booting node look for other nodes. The limit applies to each step.
	Search(c Call, q await.Request, done func(await.Findings, error))
	// Echo makes the smallest possible call to the node.
	Echo(c Call, done func(error))
}

// A Call tells where a step runs, and for how long.
type Call struct {
	Node     string
	Relay    string        // a member that passes the call on to Node, and waits for RelayTime; empty for a direct call
	Limit    time.Duration // the timeout that applies on Node
	Deadline time.Time     // when the local node stops waiting, and the step fails
}

// newCall returns the Call for a request that begins now.
func newCall(remote Remote, node, relay string, limit time.Duration) Call {
	return Call{Node: node, Relay: relay, Limit: limit, Deadline: remote.Now().Add(limit + extraTime)}
}

// withLimit returns the Call for a further step on the same node, which shares the deadline.
func (c Call) withLimit(limit time.Duration) Call {
	c.Limit = max(0, limit)
	return c
}

// Settings are what one node of a pair contributes to a connection.
type Settings struct {
	Cookie    string // a salted digest
	Release   int
	HasTLS    bool
	IsAllowed bool // it has no allow list, or that has the other node
	IsDialing bool // its own attempt is in progress, and a connection would share its result
}

// Policy is how a node would treat a connection from one peer. Half a handshake can't show that.
type Policy struct {
	Settings
	ListsAlias   bool // it has no allow list, or that matches the peer's alias
	ListsHosts   bool // it demands a certificate, so its allow list admits every name on the hosts that it has
	HasSeenAlias bool
}

// admitsAlias reports whether the node would accept the peer's alias. Otherwise, it would log an intruder.
func (p *Policy) admitsAlias() bool { return p.IsAllowed && (p.ListsAlias || p.ListsHosts) }

// Handshakes names the nodes for [Remote.Handshake].
type Handshakes struct {
	To              []string
	Skipped         []string // those among them with which no handshake may be begun
	SkippedWithList []string // the same, but only if the dialing node has an allow list
}

// Attempt is the result of half a handshake, with the settings of the dialing node.
type Attempt struct {
	Settings
	Outcome      Outcome
	HasLongNames bool
}

// Outcome is how half a handshake has ended.
type Outcome string

// The values of Outcome.
const (
	OutcomeResponded   Outcome = "responded" // a node with the target's name has sent its challenge
	OutcomeRefused     Outcome = "refused"   // a node has refused the alias
	OutcomeFailed      Outcome = "failed"
	OutcomeTimeout     Outcome = "timeout"
	OutcomeSkipped     Outcome = "skipped"     // Handshakes has ruled it out
	OutcomeUnsupported Outcome = "unsupported" // the node's distribution module isn't OTP's for TCP or TLS
)
