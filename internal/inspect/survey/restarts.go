package survey

import (
	"context"
	"time"

	"gonode/internal/inspect/health"
)

const (
	countTime        = 10 * time.Second             // how long one run counts restarts
	restartQuietTime = scanInterval*4/3 + countTime // counting stops after this long without a restart

	maxCounted = 500 // the maximum number of exits counted per run, which limits the cost of a fast crash loop
)

// restartsJob counts restarts. A supervisor's state contains only the times of its restarts. To find out which child crashed,
// how often and why, the job must install a debug function in the supervisor. That is intrusive, so the job only runs after a
// scan has found a recent restart.
func restartsJob() job {
	return job{
		queries: []health.Query{health.QueryRestarts},
		next: func(n *member) (time.Duration, bool) {
			if n.hasNoRestarts() {
				return never, false
			}
			if n.hasCounted {
				return countTime, false
			}
			// The first assessment waits for a count if restarts are still going on, or if an attempt to count has failed.
			return countTime, time.Since(n.lastRestart) < countTime || n.jobs[restartsIndex].failures > 0
		},
		run: func(ctx context.Context, s *Survey, n member) (func(*member), error) {
			variables := map[string]any{"Supervisors": n.supervisors, "Limit": countTime.Milliseconds(), "Most": maxCounted, "Enough": maxCounted}
			missing := int64(health.ManyRestarts)
			for _, r := range n.Restarts {
				missing -= r.Count
			}
			if missing > 0 {
				variables["Enough"] = missing // return early once one child's crashes bring the total to ManyRestarts
			}
			begin := time.Now()
			var counted []health.Restarts
			err := s.evaluate(ctx, n.Name, countTime, program("restarts"), variables, &counted)
			return func(n *member) {
				n.hasCounted = true
				n.AddRestarts(counted, begin, time.Now())
				if len(counted) > 0 {
					n.lastRestart = time.Now()
				}
			}, err
		},
	}
}

// hasNoRestarts reports whether no supervisor has recently restarted a child.
func (n *member) hasNoRestarts() bool {
	return len(n.supervisors) == 0 || time.Since(n.lastRestart) > restartQuietTime
}
