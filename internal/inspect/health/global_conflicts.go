package health

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A Registry is what one node's global name server has for the names that are being followed.
type Registry struct {
	Node   string
	Sees   []string // the visible nodes that it is connected to
	Owners map[GlobalName]Owner
	Lock   Lock // zero unless the lock that protects global's names is set on the node
	IsBusy bool // the server has messages in its mailbox
}

// GlobalName identifies a name that is registered with global. The name itself may be a secret, so it stays on the nodes.
type GlobalName struct {
	Key, Check int64  // two hashes; nodes can look a name up by Key
	Shape      string // its atoms, such as {session, _}
}

// Owner is a process that has a global name.
type Owner struct {
	Node, PID string
	IsAlive   bool // its own node has confirmed that it is running
}

// Lock is one acquisition of global's lock.
type Lock struct {
	ID     int64
	Holder string // the node of the process that has set it
}

// A Conflict is a disagreement between connected nodes about a global name.
type Conflict struct {
	Name  GlobalName
	Owner Owner
	Rival Owner // a second process that has the name; zero if a node lacks the name instead

	Nodes  []string // the nodes that list Owner
	Others []string // the nodes that list Rival, or the node that lacks the name

	// Locks has the nodes on which the same lock has been set for as long as the conflict has lasted.
	Locks map[string]Lock

	// Busy has the nodes whose server has been busy, or that have failed to respond, in every comparison for that long.
	Busy []string

	span
}

func (c Conflict) isDuplicate() bool { return c.Rival != Owner{} }

// conflictID stays the same for as long as a conflict is about the same processes, so names that change quickly never last.
type conflictID struct {
	name         GlobalName
	owner, rival Owner
	lacking      string
}

func (c Conflict) id() conflictID {
	if c.isDuplicate() {
		return conflictID{name: c.Name, owner: c.Owner, rival: c.Rival}
	}
	return conflictID{name: c.Name, owner: c.Owner, lacking: c.Others[0]}
}

// ConflictTracker finds the conflicts that last. The zero value is ready to use.
type ConflictTracker struct {
	conflicts map[conflictID]Conflict
}

// maxUnconfirmed is how long a conflict is kept while one of its nodes doesn't respond.
const maxUnconfirmed = 2 * time.Minute

// Update records what the nodes that take part in global have listed at about the same time. unanswered has the members that
// didn't respond. Their conflicts neither end nor grow older, so that a slow node doesn't close an incident and open it again.
func (t *ConflictTracker) Update(now time.Time, registries []Registry, unanswered []string) {
	before := t.conflicts
	t.conflicts = map[conflictID]Conflict{}
	for id, c := range before {
		if now.Sub(c.last) < maxUnconfirmed && slices.ContainsFunc(unanswered, c.dependsOn) {
			t.conflicts[id] = c
		}
	}
	locks := map[string]Lock{}
	awaited := connectedTo(registries, unanswered)
	busy := slices.Clone(awaited)
	for _, r := range registries {
		if r.Lock != (Lock{}) {
			locks[r.Node] = r.Lock
		}
		if r.IsBusy {
			busy = append(busy, r.Node)
		}
	}
	for _, c := range conflictsAmong(registries) {
		earlier, existed := before[c.id()]
		if len(awaited) > 0 && !c.isDuplicate() && earlier.length() < DifferenceTime {
			continue // a node that joins gets no names until every member has responded or timed out
		}
		c.span = earlier.extended(now)
		c.Locks = maps.Clone(locks)
		c.Busy = slices.Clone(busy)
		if existed {
			c.Busy = slices.DeleteFunc(c.Busy, func(node string) bool { return !slices.Contains(earlier.Busy, node) })
			maps.DeleteFunc(c.Locks, func(node string, lock Lock) bool { return earlier.Locks[node] != lock })
		}
		t.conflicts[c.id()] = c
	}
}

// connectedTo returns those of the nodes that one of the registries' nodes is connected to.
func connectedTo(registries []Registry, nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
		return !slices.ContainsFunc(registries, func(r Registry) bool { return slices.Contains(r.Sees, node) })
	})
}

// dependsOn reports whether the conflict can't be seen without the node.
func (c Conflict) dependsOn(node string) bool {
	if node == c.Owner.Node || node == c.Rival.Node {
		return true
	}
	return slices.Equal(c.Nodes, []string{node}) || slices.Equal(c.Others, []string{node})
}

// Oldest returns for how long the oldest conflict has been seen, and whether there is any.
func (t *ConflictTracker) Oldest() (time.Duration, bool) { return oldest(t.conflicts) }

// Lasting returns the conflicts that have lasted at least d. Names with two processes come first, and then the oldest conflicts.
func (t *ConflictTracker) Lasting(d time.Duration) []Conflict {
	found := lasting(t.conflicts, d)
	slices.SortFunc(found, compareConflicts)
	return found
}

func compareConflicts(a, b Conflict) int {
	if a.isDuplicate() != b.isDuplicate() {
		if a.isDuplicate() {
			return -1
		}
		return 1
	}
	return cmp.Or(
		a.first.Compare(b.first),
		cmp.Compare(a.Name.Key, b.Name.Key),
		slices.Compare(a.Nodes, b.Nodes),
		slices.Compare(a.Others, b.Others),
	)
}

// A mesh says whether the first node reports that it is connected to the second.
type mesh map[[2]string]bool

func meshOf(registries []Registry) mesh {
	sees := mesh{}
	for _, r := range registries {
		sees[[2]string{r.Node, r.Node}] = true
		for _, peer := range r.Sees {
			sees[[2]string{r.Node, peer}] = true
		}
	}
	return sees
}

func (m mesh) connects(a, b string) bool { return m[[2]string{a, b}] && m[[2]string{b, a}] }

// connectsAny reports whether one of the nodes is connected to one of the others.
func (m mesh) connectsAny(nodes, others []string) bool {
	return slices.ContainsFunc(nodes, func(a string) bool {
		return slices.ContainsFunc(others, func(b string) bool { return m.connects(a, b) })
	})
}

// conflictsAmong returns the current conflicts. Nodes that aren't connected are expected to differ, and so is a node that isn't
// connected to the process. A process that has exited counts for nothing, because a busy node may take long to remove its name.
func conflictsAmong(registries []Registry) (found []Conflict) {
	listedBy := map[GlobalName]map[Owner][]string{}
	for _, r := range registries {
		for name, owner := range r.Owners {
			if !owner.IsAlive {
				continue
			}
			if listedBy[name] == nil {
				listedBy[name] = map[Owner][]string{}
			}
			listedBy[name][owner] = append(listedBy[name][owner], r.Node)
		}
	}
	m := meshOf(registries)
	for name, nodesOf := range listedBy {
		owners := slices.SortedFunc(maps.Keys(nodesOf), func(a, b Owner) int {
			return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.PID, b.PID))
		})
		for i, owner := range owners {
			nodes := nodesOf[owner]
			for _, rival := range owners[i+1:] {
				if m.connects(owner.Node, rival.Node) && m.connectsAny(nodes, nodesOf[rival]) {
					found = append(found, Conflict{Name: name, Owner: owner, Rival: rival, Nodes: nodes, Others: nodesOf[rival]})
				}
			}
			for _, r := range registries {
				if r.Owners[name].IsAlive {
					continue
				}
				if others := []string{r.Node}; m.connects(owner.Node, r.Node) && m.connectsAny(nodes, others) {
					found = append(found, Conflict{Name: name, Owner: owner, Nodes: nodes, Others: others})
				}
			}
		}
	}
	return found
}
