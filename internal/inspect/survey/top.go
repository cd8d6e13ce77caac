package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gonode/internal/format/contract"
	"gonode/internal/inspect/health"
	"gonode/internal/otp/evaluate"
	"gonode/node"
)

const (
	topLines    = 10               // the length of each list in a health.Inside report
	topInterval = 10 * time.Second // the minimum time between requests to a node, however many clients there are
)

// ErrNoMember means that a node isn't a visible member of the cluster.
var ErrNoMember = errors.New("no such node is connected")

// Sample holds the parameters for a scan of all processes on a node.
type Sample struct {
	Order    string        // reductions, memory or messages
	Lines    int           // the maximum number of processes in the result
	Duration time.Duration // the period over which reductions are counted
}

// Take samples an Erlang or Go node, and stores a contract.Top in result. It returns node.ErrUndef if the node doesn't
// support sampling.
func (s Sample) Take(ctx context.Context, call evaluate.Call, result any) error {
	wait := s.Duration.Milliseconds()
	err := program("top").Run(ctx, call, map[string]any{"Order": s.Order, "Lines": s.Lines, "Wait": wait}, result)
	if errors.Is(err, node.ErrUndef) {
		return call(ctx, contract.Module, contract.TopFunc, result, s.Order, s.Lines, wait)
	}
	return explainKill(err)
}

// topRequest is a pending or finished query made by Survey.Inside. Concurrent callers share its result.
type topRequest struct {
	begin time.Time
	done  chan struct{} // closed when found and err are set
	found health.Inside
	err   error
}

// Inside returns the largest and busiest processes of a node, and its largest tables and queues. The query takes a second and
// scans all processes, so its result is cached briefly.
func (s *Survey) Inside(ctx context.Context, name string) (health.Inside, error) {
	return s.cachedInside(ctx, name, topInterval)
}

// ownersJob finds out what is using the most memory, processes or ports on a node that is running out of them.
func ownersJob() job {
	return job{
		next: func(n *member) (time.Duration, bool) {
			if !n.RunsOut() {
				return never, false
			}
			return scanInterval, n.Inside == nil
		},
		run: func(ctx context.Context, s *Survey, n member) (func(*member), error) {
			_, err := s.cachedInside(ctx, n.Name, scanInterval) // cachedInside stores the result itself
			return func(*member) {}, err
		},
	}
}

// cachedInside implements Survey.Inside. It only queries the node if the last request is older than age.
func (s *Survey) cachedInside(ctx context.Context, name string, age time.Duration) (health.Inside, error) {
	var q *topRequest
	var isNew, isErlang bool
	err := ErrNoMember
	s.with(name, func(n *member) {
		switch {
		case n.Hidden:
			return
		case n.processes() > maxScanned:
			err = errors.New("the node has too many processes to look at each; gonode top does that")
			return
		case n.top == nil || time.Since(n.top.begin) > max(age, n.scaledInterval(age)/5):
			n.top = &topRequest{begin: time.Now(), done: make(chan struct{})}
			isNew = true
		}
		q = n.top
		isErlang = !n.Foreign
	})
	if q == nil {
		return health.Inside{}, err
	}
	if isNew {
		q.found, q.err = s.queryInside(ctx, name, isErlang)
		if q.err == nil {
			s.with(name, func(n *member) { n.Inside = &q.found })
		}
		close(q.done)
	}
	<-q.done // can't block forever, because the request has a timeout
	return q.found, q.err
}

func (s *Survey) queryInside(ctx context.Context, name string, isErlang bool) (found health.Inside, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	call := s.Caller(name, queryTime)
	if isErlang {
		if err := program("tables").Run(ctx, call, map[string]any{"Lines": topLines}, &found); err != nil {
			return found, fmt.Errorf("read the tables: %w", explainKill(err))
		}
	}
	if found.Largest, err = top(ctx, call, Sample{"memory", topLines, 0}); err != nil {
		return found, err
	}
	found.Busiest, err = top(ctx, call, Sample{"reductions", topLines, time.Second})
	found.Busiest = slices.DeleteFunc(found.Busiest, func(p health.Process) bool { return p.Work == 0 })
	found.At = time.Now()
	return found, err
}

// top takes a sample, and returns its processes as health.Process values.
func top(ctx context.Context, call evaluate.Call, sample Sample) ([]health.Process, error) {
	var taken contract.Top
	err := sample.Take(ctx, call, &taken)
	switch {
	case errors.Is(err, node.ErrUndef):
		return nil, errors.New("only Erlang nodes, and Go nodes built with package daemon, report their activity")
	case err != nil:
		return nil, fmt.Errorf("look at the processes: %w", err)
	}
	all := make([]health.Process, len(taken.Busiest))
	for i, p := range taken.Busiest {
		name := cmp.Or(p.Name, p.PID+" "+p.Initial)
		all[i] = health.Process{
			Name:     health.SourceName(name),
			Memory:   p.Memory,
			Binaries: p.Binary,
			Messages: p.Messages,
			Work:     p.Reductions,
		}
	}
	return all, nil
}
