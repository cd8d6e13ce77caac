package process

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/erlerr"
)

// CallResult describes how a call ended.
type CallResult string

// Results of calls.
const (
	CallOK         CallResult = "ok"
	CallFailed     CallResult = "error"
	CallPanicked   CallResult = "panic"
	CallOverloaded CallResult = "overloaded"
	CallCanceled   CallResult = "canceled"
)

var callResults = [...]CallResult{CallOK, CallFailed, CallPanicked, CallOverloaded, CallCanceled}

// callTimes are the upper bounds of the histogram buckets in CallStats.Within.
var callTimes = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second, 5 * time.Second,
}

// Limits on how many names and nodes are counted separately. Any others are counted under the name Other.
const (
	maxMeters = 500  // names in one Meters value
	maxNodes  = 1000 // nodes in one Meter

	// Other is the name under which unknown functions, and names that exceed a limit, are counted.
	Other = "other"
)

// Meter counts the calls to one name: a service, an exported function, or the target of outgoing calls. The zero value
// is ready to use.
type Meter struct {
	mu      sync.Mutex
	running int
	results [len(callResults)]uint64
	within  [len(callTimes)]uint64 // not cumulative
	time    time.Duration
	nodes   map[gen.Atom]uint64
	recent  recentCalls
}

// CallStats is documented in package node.
type CallStats struct {
	Results map[string]uint64
	Running int
	Waiting int
	Time    time.Duration
	Within  map[time.Duration]uint64
	Nodes   map[gen.Atom]uint64
}

// Begin counts a call as running until end is called. node is the node at the other end of the call.
func (m *Meter) Begin(node gen.Atom) (end func(CallResult)) {
	begin := time.Now()
	m.mu.Lock()
	m.running++
	m.mu.Unlock()
	return func(result CallResult) {
		took := time.Since(begin)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.running--
		m.count(node, result, took)
	}
}

// Count counts a finished call for which Begin was not called.
func (m *Meter) Count(node gen.Atom, result CallResult, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(node, result, took)
}

func (m *Meter) count(node gen.Atom, result CallResult, took time.Duration) {
	m.results[slices.Index(callResults[:], result)]++
	m.time += took
	m.recent.count(node, result)
	if i, _ := slices.BinarySearch(callTimes[:], took); i < len(callTimes) {
		m.within[i]++
	}
	if m.nodes == nil {
		m.nodes = make(map[gen.Atom]uint64)
	}
	if _, known := m.nodes[node]; !known && len(m.nodes) >= maxNodes {
		node = Other
	}
	m.nodes[node]++
}

// Stats returns the current counts.
func (m *Meter) Stats() CallStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	st := CallStats{
		Results: make(map[string]uint64, len(callResults)), Within: make(map[time.Duration]uint64, len(callTimes)),
		Running: m.running, Time: m.time, Nodes: maps.Clone(m.nodes),
	}
	for i, result := range callResults {
		st.Results[string(result)] = m.results[i]
	}
	var total uint64
	for i, limit := range callTimes {
		total += m.within[i]
		st.Within[limit] = total
	}
	return st
}

// Meters contains a Meter for each name that is called. The zero value is empty.
type Meters struct {
	mu  sync.RWMutex
	all map[string]*Meter
}

// Of returns the Meter for a name.
func (ms *Meters) Of(name string) *Meter {
	ms.mu.RLock()
	m := ms.all[name]
	ms.mu.RUnlock()
	if m != nil {
		return m
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.all[name] == nil && len(ms.all) >= maxMeters {
		name = Other
	}
	if ms.all[name] == nil {
		if ms.all == nil {
			ms.all = make(map[string]*Meter)
		}
		ms.all[name] = new(Meter)
	}
	return ms.all[name]
}

// Stats returns the current counts by name.
func (ms *Meters) Stats() map[string]CallStats {
	ms.mu.RLock()
	all := maps.Clone(ms.all)
	ms.mu.RUnlock()
	stats := make(map[string]CallStats, len(all))
	for name, m := range all {
		stats[name] = m.Stats()
	}
	return stats
}

// InboundResult classifies the error, which may be nil, of an incoming call.
func InboundResult(err error) CallResult {
	if err == nil {
		return CallOK
	}
	if e, ok := errors.AsType[*etf.Error](err); ok && e.Reason == gen.Atom("overloaded") {
		return CallOverloaded
	}
	return CallFailed
}

// OutboundResult classifies the error, which may be nil, of an outgoing call.
func OutboundResult(err error) CallResult {
	switch {
	case errors.Is(err, erlerr.ErrPanic):
		return CallPanicked
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, gen.ErrTimeout):
		return CallCanceled
	}
	return InboundResult(err)
}
