package process

import (
	"maps"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/internal/format/contract"
)

// recentCalls counts the calls that have ended in each of the latest periods. Unlike the totals of a Meter, it tells a
// program that asks only once, such as gonode doctor, whether callers are giving up now.
type recentCalls struct {
	periods [contract.CallPeriods]callPeriod // a ring, indexed by the number of the period
	gaveUp  map[gen.Atom]int64               // for each node, the latest period in which it canceled a call
}

type callPeriod struct {
	number int64
	contract.Period
}

// currentPeriod returns the number of the current period.
func currentPeriod() int64 { return time.Now().UnixNano() / int64(contract.CallPeriod) }

func (r *recentCalls) count(node gen.Atom, result CallResult) {
	now := currentPeriod()
	p := &r.periods[now%contract.CallPeriods]
	if p.number != now {
		*p = callPeriod{number: now}
		maps.DeleteFunc(r.gaveUp, func(_ gen.Atom, last int64) bool { return now-last >= contract.CallPeriods })
	}
	p.Finished++
	if result != CallCanceled {
		return
	}
	p.Canceled++
	if r.gaveUp == nil {
		r.gaveUp = make(map[gen.Atom]int64)
	}
	if _, known := r.gaveUp[node]; known || len(r.gaveUp) < maxNodes {
		r.gaveUp[node] = now
	}
}

// addTo adds the counts to sum, whose first period has the number now.
func (r *recentCalls) addTo(sum *contract.RecentCalls, now int64) {
	for _, p := range r.periods {
		if age := now - p.number; 0 <= age && age < contract.CallPeriods {
			sum.Periods[age].Finished += p.Finished
			sum.Periods[age].Canceled += p.Canceled
		}
	}
	for node, last := range r.gaveUp {
		if now-last < contract.CallPeriods {
			sum.Callers = append(sum.Callers, string(node))
		}
	}
}

// Recent returns the recent calls, in no particular order. The meters for which group returns the same name are added up.
func (ms *Meters) Recent(group func(name string) string) []*contract.RecentCalls {
	ms.mu.RLock()
	all := maps.Clone(ms.all)
	ms.mu.RUnlock()
	delete(all, Other)

	now := currentPeriod()
	sums := map[string]*contract.RecentCalls{}
	for name, m := range all {
		name = group(name)
		if sums[name] == nil {
			sums[name] = &contract.RecentCalls{Name: name, Periods: make([]contract.Period, contract.CallPeriods)}
		}
		m.mu.Lock()
		m.recent.addTo(sums[name], now)
		m.mu.Unlock()
	}
	for _, sum := range sums {
		slices.Sort(sum.Callers)
		sum.Callers = slices.Compact(sum.Callers)
	}
	return slices.Collect(maps.Values(sums))
}
