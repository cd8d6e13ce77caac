package observe

import (
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"gonode/etf"
	"gonode/internal/format/contract"
	"gonode/internal/util/pace"
	"gonode/node"
)

// maxServices limits the number of services in a response.
const maxServices = 20

// figures returns the load figures that gonode doctor and gonode's dashboard display.
func (t *tools) figures() contract.Figures {
	used, _ := cpuTime(t.began)
	services := t.node.Stats().Services
	return contract.Figures{
		Program:    t.mainPackage,
		Clock:      time.Now().UnixMicro(),
		Uptime:     t.uptime(),
		CPU:        10 * used,
		Schedulers: int64(runtime.GOMAXPROCS(0)),
		Waiting:    runnable(),
		Memory:     readMemory()[0].held,
		Processes:  t.processCount(),
		Services:   waitingServices(services),
		Recent:     t.recentCalls(services),
		Unfinished: unfinishedCalls(services),
	}
}

// unfinishedCalls counts the running and queued calls of each service that has any.
func unfinishedCalls(services map[string]node.CallStats) map[string]int64 {
	counts := map[string]int64{}
	for name, stats := range services {
		if n := stats.Running + stats.Waiting; n > 0 {
			counts[name] = int64(n)
		}
	}
	return counts
}

// recentCalls returns the services and exported functions whose callers have recently given up, those with the largest
// share of such calls first. The calls to a service include those to its functions.
func (t *tools) recentCalls(services map[string]node.CallStats) []contract.RecentCalls {
	serviceOf := func(name string) string {
		service, _, _ := strings.CutLast(name, ":")
		if _, isService := services[service]; isService {
			return service
		}
		return name
	}
	itself := func(name string) string { return name }

	found := []contract.RecentCalls{}
	for _, calls := range append(t.table.Services.Recent(serviceOf), t.table.Functions.Recent(itself)...) {
		if canceledShare(*calls) > 0 {
			found = append(found, *calls)
		}
	}
	slices.SortFunc(found, func(a, b contract.RecentCalls) int {
		return cmp.Or(cmp.Compare(canceledShare(b), canceledShare(a)), cmp.Compare(a.Name, b.Name))
	})
	return found[:min(len(found), maxServices)]
}

// canceledShare returns the fraction of the calls whose callers have given up.
func canceledShare(calls contract.RecentCalls) float64 {
	var finished, canceled int64
	for _, p := range calls.Periods {
		finished += p.Finished
		canceled += p.Canceled
	}
	return float64(canceled) / float64(max(finished, 1))
}

// waitingServices returns the services that have queued calls, longest queue first. Each entry includes the statistics
// of the service's functions, which are stored separately under "service:function".
func waitingServices(all map[string]node.CallStats) []contract.Calls {
	services := []contract.Calls{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if stats := all[name]; stats.Waiting > 0 {
			services = append(services, contract.Calls{Name: name, Running: int64(stats.Running), Waiting: int64(stats.Waiting)})
		}
	}
	slices.SortStableFunc(services, func(a, b contract.Calls) int { return cmp.Compare(b.Waiting, a.Waiting) })
	services = services[:min(len(services), maxServices)]
	for i := range services {
		s := &services[i]
		for name, stats := range all {
			function, isFunction := strings.CutPrefix(name, s.Name+":")
			if name != s.Name && !isFunction {
				continue
			}
			finished := int64(0)
			for _, n := range stats.Results {
				finished += int64(n)
			}
			s.Finished += finished
			s.Canceled += int64(stats.Results["canceled"])
			s.Rejected += int64(stats.Results["overloaded"])
			if mean := stats.Time.Milliseconds() / max(finished, 1); isFunction && mean >= s.Mean {
				s.Slowest = function
				s.Mean = mean
			}
		}
	}
	return services
}

// top returns the data for gonode top: the processes with the most queued messages, memory or activity. wait is the
// time over which activity is measured, in milliseconds.
func (t *tools) top(ctx context.Context, order string, lines, wait int) (contract.Top, error) {
	before := map[etf.PID]int64{}
	for _, p := range t.processes(ctx) {
		before[p.pid] = p.received
	}
	if !pace.Sleep(ctx, time.Duration(wait)*time.Millisecond) {
		return contract.Top{}, ctx.Err()
	}
	all := slices.DeleteFunc(t.processes(ctx), func(p proc) bool { return p.pid == self(ctx) })
	value := func(p proc) int64 {
		switch order {
		case "messages":
			return p.waiting
		case "memory":
			return p.memory
		}
		return p.received - before[p.pid]
	}
	slices.SortStableFunc(all, func(a, b proc) int {
		return cmp.Or(cmp.Compare(value(b), value(a)), cmp.Compare(b.waiting, a.waiting))
	})
	stats := t.node.Stats()
	memory := readMemory()[0]
	top := contract.Top{
		Release:   runtime.Version(),
		Uptime:    float64(t.uptime()) / 1000,
		Processes: int64(len(all)),
		Limit:     processLimit,
		Ports:     int64(len(t.node.Nodes())),
		RunQueue:  runnable(),
		Memory:    map[string]int64{"total": memory.held, "processes": memory.used},
		In:        int64(stats.BytesIn),
		Out:       int64(stats.BytesOut),
		Busiest:   []contract.Process{},
		Services:  waitingServices(stats.Services),
	}
	for _, p := range all[:min(max(lines, 0), len(all))] {
		top.Busiest = append(top.Busiest, contract.Process{
			PID: etf.Format(p.pid), Name: string(p.registered), Initial: p.kind, Current: p.kind,
			Reductions: p.received - before[p.pid], Memory: p.memory, Messages: p.waiting,
		})
	}
	return top, nil
}
