package node

import (
	"gonode/internal/cluster/engine"
	"gonode/internal/cluster/form"
)

// Explanation tells why a node is or is not connected; see [Discovery]. It embeds the node's Status, and adds the Sources, the
// History of recent decisions, the sources that have Skipped the node, the pairs that it is Apart in, and its Partition.
// String formats it as gonode explain does.
type Explanation = engine.Explanation

// Status is what discovery knows about a Node: its State, a sentence that gives the reason (Because), the sources that list it
// (Wants), the number of failed Attempts, the last Error, and the time of the NextTry.
type Status = engine.Status

// State is the connection state of a node. It is empty if the node is neither listed nor connected.
type State = engine.State

// The values of State.
const (
	StateWaiting = engine.StateWaiting // will be dialed at Status.NextTry, or when a dial slot becomes free
	StateDialing = engine.StateDialing // is being dialed
	StateUp      = engine.StateUp      // connected
	StateLeaving = engine.StateLeaving // not dialed, because its sources have dropped it
	StateAbsent  = engine.StateAbsent  // not missing: its name was a wrong guess, or leads to the local node
)

// Via identifies who opened a connection. Only connections opened by discovery can be pruned.
type Via = engine.Via

// The values of Via.
const (
	ViaPeer        = engine.ViaPeer        // the other node
	ViaApplication = engine.ViaApplication // the program, by connecting or by sending a message
	ViaDiscovery   = engine.ViaDiscovery   // discovery
)

// Want records that a Source lists a node. Origin says where the source found it.
type Want = engine.Want

// Skip records that a Source has found a node, and its Reason for leaving that node out.
type Skip = engine.Skip

// SourceStatus is the state of one source: its Name, how many Nodes it lists, the time of its Last result, its Error, and why it
// has Refused nodes. Form is nil unless the source forms a cluster.
type SourceStatus = engine.SourceStatus

// FormStatus describes a cluster that this node forms: the number of its Members, and of the separate Clusters that they are
// in, the pairs that are Apart, any Partition, and the nodes that were Skipped.
type FormStatus = form.Status

// Pair is a Node and a Peer that can't connect to each other, with the Reason.
type Pair = form.Pair

// Partition lists the Parts of a cluster that have been unable to reach each other Since some time.
type Partition = form.Partition

// Skipped is a connected Node that forming leaves out of its cluster, with the Reason and its Severity.
type Skipped = form.Skipped

// Severity tells whether somebody should look at a [Skipped] node.
type Severity = form.Severity

// The values of Severity.
const (
	SeverityExpected   = form.Expected   // the node is meant to stay out, or the cause is reported separately
	SeveritySuspicious = form.Suspicious // a problem if it lasts longer than a restart
	SeverityMistake    = form.Mistake    // the node stays out until its configuration is changed
	SeverityWaiting    = form.Waiting    // the node stays out until a member responds or times out
)
