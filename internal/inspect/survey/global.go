package survey

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/inspect/health"
)

// Every node has a copy of all global names, and there may be 100,000 of them, so they are compared in steps. Healthy nodes
// usually need only the first.
//
//  1. Each node sums up the hashes in each bucket of its names (global_digests.erl).
//  2. If the sums of a bucket differ, one node for each sum lists the bucket's hashes (global_hashes.erl).
//  3. Each node looks up the names whose hashes differ, and those that were in conflict before (global_owners.erl).
//  4. The nodes of those names' processes confirm that they are alive.
//
// The first two steps only search for suspects (global_search.go). A conflict depends on the last two alone.

// maxSuspects limits both the new names that one comparison looks up, and those that it keeps following.
const maxSuspects = 50

// digests is the result of global_digests.erl.
type digests struct {
	TakesPart bool     // the node shares its names with all that it sees; otherwise the other fields are zero
	Sees      []string // its visible peers
	Count     int      // of its names
	Sums      []int64  // by bucket
}

// registry is the result of global_owners.erl.
type registry struct {
	Sees   []string
	Lock   health.Lock
	IsBusy bool
	Names  []struct {
		health.GlobalName
		PID gen.PID
	}
}

// A nameComparison is one run of Survey.compareNames.
type nameComparison struct {
	*Survey
	failures map[string]error // a node that has failed in one step is left out of the others
}

// compareNames finds the global names about which connected nodes disagree.
func (s *Survey) compareNames(ctx context.Context) (age time.Duration, differs bool) {
	c := nameComparison{Survey: s, failures: map[string]error{}}
	members, followed := c.begin()
	summaries := c.readDigests(ctx, c.responsive(sortedKeys(members)))
	keys := slices.Concat(followed, c.findSuspects(ctx, summaries))
	var registries []health.Registry
	if len(keys) > 0 {
		registries = c.lookUp(ctx, c.responsive(sortedKeys(summaries)), keys)
	}
	if ctx.Err() != nil {
		return 0, false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for name, n := range members {
		if s.singleRun {
			n.globalJob.failures = 1 // there may be no second attempt, so the first failure counts
		}
		n.finish(job{queries: []health.Query{health.QueryGlobal}}, &n.globalJob, func(*member) {}, c.failures[name])
	}
	s.conflicts.Update(time.Now(), registries, sortedKeys(c.failures))
	return s.conflicts.Oldest()
}

// begin returns the members to compare, and the keys of the names that are in conflict.
func (c *nameComparison) begin() (members map[string]*member, followed []int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members = map[string]*member{}
	for name, n := range c.nodes {
		if !c.hasErlangPeer(n) {
			n.Forget(health.QueryGlobal)
			continue
		}
		members[name] = n
		if !n.silentSince.IsZero() {
			c.failures[name] = errSilent
		}
	}
	for _, conflict := range c.conflicts.Lasting(0) {
		if len(followed) < maxSuspects && !slices.Contains(followed, conflict.Name.Key) {
			followed = append(followed, conflict.Name.Key)
		}
	}
	return members, followed
}

// hasErlangPeer reports whether n can be compared with a node that it is connected to. The caller must hold the lock.
func (s *Survey) hasErlangPeer(n *member) bool {
	return n.isComparable() && slices.ContainsFunc(n.Sees, func(name string) bool {
		peer := s.nodes[name]
		return peer != nil && peer.isComparable()
	})
}

// responsive returns those of the nodes that haven't failed so far.
func (c *nameComparison) responsive(nodes []string) []string {
	return slices.DeleteFunc(nodes, func(node string) bool { return c.failures[node] != nil })
}

// readDigests returns the digests of those nodes that take part in global.
func (c *nameComparison) readDigests(ctx context.Context, nodes []string) map[string]*digests {
	found := queryEach(nodes, c.failures, func(node string, result *digests) error {
		return c.evaluate(ctx, node, 0, program("global_digests"), map[string]any{"Buckets": bucketCount}, result)
	})
	maps.DeleteFunc(found, func(_ string, d *digests) bool { return !d.TakesPart || len(d.Sums) != bucketCount })
	return found
}

// findSuspects returns the keys of names that differ between connected nodes.
func (c *nameComparison) findSuspects(ctx context.Context, summaries map[string]*digests) []int64 {
	differing := differingBuckets(summaries)
	wanted := map[string][]int64{}
	for _, b := range differing {
		for _, node := range b.nodes {
			wanted[node] = append(wanted[node], b.index)
		}
	}
	listed := queryEach(sortedKeys(wanted), c.failures, func(node string, result *[]nameHash) error {
		variables := map[string]any{"Buckets": bucketCount, "Wanted": wanted[node]}
		return c.evaluate(ctx, node, 0, program("global_hashes"), variables, result)
	})
	return suspects(differing, listed)
}

// lookUp returns what the nodes have registered for the names with the given keys.
func (c *nameComparison) lookUp(ctx context.Context, nodes []string, keys []int64) (registries []health.Registry) {
	found := queryEach(nodes, c.failures, func(node string, result *registry) error {
		return c.evaluate(ctx, node, 0, program("global_owners"), map[string]any{"Wanted": keys}, result)
	})
	isAlive := c.checkOwners(ctx, found)
	for _, node := range c.responsive(sortedKeys(found)) {
		own := found[node]
		r := health.Registry{Node: node, Sees: own.Sees, Lock: own.Lock, IsBusy: own.IsBusy, Owners: map[health.GlobalName]health.Owner{}}
		for _, name := range own.Names {
			pid := name.PID
			r.Owners[name.GlobalName] = health.Owner{Node: string(pid.Node), PID: fmt.Sprint(pid.ID, pid.Creation), IsAlive: isAlive[pid]}
		}
		registries = append(registries, r)
	}
	return registries
}

// checkOwners returns those of the listed processes that are running on one of the nodes.
func (c *nameComparison) checkOwners(ctx context.Context, found map[string]*registry) map[gen.PID]bool {
	owners := map[string][]gen.PID{}
	for _, r := range found {
		for _, name := range r.Names {
			if node := string(name.PID.Node); found[node] != nil && !slices.Contains(owners[node], name.PID) {
				owners[node] = append(owners[node], name.PID)
			}
		}
	}
	alive := queryEach(sortedKeys(owners), c.failures, func(node string, result *[]gen.PID) error {
		predicate := etf.Export{Module: "erlang", Function: "is_process_alive", Arity: 1}
		return c.Caller(node, queryTime)(ctx, "lists", "filter", result, predicate, owners[node])
	})
	isAlive := map[gen.PID]bool{}
	for _, pids := range alive {
		for _, pid := range *pids {
			isAlive[pid] = true
		}
	}
	return isAlive
}
