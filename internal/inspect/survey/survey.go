package survey

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/internal/inspect/health"
	"gonode/internal/util/input"
	"gonode/internal/util/pace"
	"gonode/node"
)

const (
	firstInterval = 700 * time.Millisecond // between the first few pulses
	pulseInterval = 5 * time.Second        // between later pulses
	idleInterval  = 20 * time.Second       // between pulses while no client reads the results
	idleAfter     = 30 * time.Second       // idleInterval applies once no client has read for this long
	maxSamples    = 13                     // the number of results of each kind that are kept per node
	maxConcurrent = 64                     // the number of nodes that a pulse queries concurrently
	maxGateways   = 3                      // the number of gateways that one pulse tries
)

// Config configures a Survey.
type Config struct {
	Node *node.Node // the node that sends the queries

	// Seed is the initial gateway, a member that lists its peers and, if it is an Erlang node, relays our queries to them. If
	// the gateway fails, one of those peers takes over. If Seed is empty, Node queries its own peers directly.
	Seed string

	// NoInspect limits the survey to Node itself, so that no query is sent to another node. Seed must then be empty.
	NoInspect bool

	// NoTrace turns off the counting of logged errors, which uses a trace session.
	NoTrace bool

	// ErrorRate is the number of logged errors per second that counts as health.Bad. The default is
	// health.DefaultErrorRate.
	ErrorRate float64

	// ErrorPeriod is how long Examine counts logged errors. If zero, the constant ErrorPeriod is used.
	ErrorPeriod time.Duration

	// Done is called whenever Run has new results, and at least every few seconds, always from the same goroutine. It should
	// pass the current problems to Survey.Track. If Done is nil, Run calls Track itself.
	Done func()
}

// ParseErrorRate parses a Config.ErrorRate.
var ParseErrorRate = input.Want("a number of errors per second, above 0 and up to 100", func(text string) (float64, error) {
	rate, err := input.Float(text)
	if rate <= 0 || rate > health.MaxErrors {
		err = strconv.ErrRange
	}
	return rate, err
})

// Survey queries the nodes of a cluster. It is safe for concurrent use.
type Survey struct {
	cfg     Config
	wake    chan struct{}  // signaled to start the next pulse early
	updated chan struct{}  // signaled when there are new results
	found   chan struct{}  // closed after the first pulse
	running sync.WaitGroup // the goroutines of Run and Examine

	mu         sync.Mutex
	singleRun  bool // set by Examine: run only the jobs needed to assess each node once
	gateway    string
	nodes      map[string]*member
	membership health.Membership
	gaps       health.GapTracker
	history    health.History
	journal    health.Journal
	conflicts  health.ConflictTracker
	rows       health.RowTracker
	compared   struct{ names, rows bool } // in a single run, whether each comparison has finished
	lastRead   time.Time                  // when a client last read the results
	lastPulse  time.Time                  // when the latest pulse ended
}

// member is one incarnation of a node. Copies of a member share its slices and maps, so replace those instead of modifying
// them in place.
type member struct {
	health.Node
	creation    uint32    // 0 if unknown
	sentinel    gen.PID   // see goEndingJob
	nextPulse   time.Time // when to query an unresponsive node again
	silentSince time.Time
	needsRelay  bool // our latest attempt to connect to it has failed; see Survey.route
	jobs        [jobCount]jobState
	globalJob   jobState // see Survey.compareNames

	rescan      bool      // the last scan is out of date, or must be confirmed
	masters     []gen.PID // the application masters
	lostMaster  bool      // watch.erl has reported that one of masters has exited
	supervisors []gen.PID // the supervisors that have recently restarted a child
	lastRestart time.Time
	hasCounted  bool        // restarts have been counted at least once
	top         *topRequest // the latest request made by Survey.Inside, or nil
}

// New returns a Survey. It sends no queries until Run or Examine is called.
func New(cfg Config) *Survey {
	return &Survey{
		cfg:      cfg,
		wake:     make(chan struct{}, 1),
		updated:  make(chan struct{}, 1),
		found:    make(chan struct{}),
		gateway:  cfg.Seed,
		nodes:    map[string]*member{},
		lastRead: time.Now(),
	}
}

// Examine queries the nodes until it has enough data to assess each node's health. That takes two seconds, or longer if
// logged errors are counted or a possible problem has to be confirmed. Queries that haven't finished when ctx is done are
// recorded as partial.
func (s *Survey) Examine(ctx context.Context) {
	s.singleRun = true
	s.Run(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	late := health.Outcome{State: health.Partial, Reason: "the time limit was reached"}
	for _, n := range s.nodes {
		for i, j := range jobs() {
			if n.jobs[i].needed && n.isErlang() {
				n.Record(late, j.queries...)
			}
		}
		if !s.compared.names && s.hasErlangPeer(n) {
			n.Record(late, health.QueryGlobal)
		}
	}
}

// Run queries the nodes until ctx is done, or until Config.Node shuts down.
func (s *Survey) Run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer s.running.Wait()
	defer stop()
	// Processes exit before the connections close, so the survey stops before it could take all members for lost.
	if box, err := s.cfg.Node.Mailbox(""); err == nil {
		defer box.Close()
		s.running.Go(func() { // exits when the mailbox is closed
			defer stop()
			_, _ = box.Receive(ctx)
		})
	}
	s.running.Go(func() { s.keepPulsing(ctx) })                                                       // exits when ctx is done
	s.running.Go(func() { s.keepComparing(ctx, s.compareNames, func() { s.compared.names = true }) }) // exits when ctx is done
	s.running.Go(func() { s.keepComparing(ctx, s.compareRows, func() { s.compared.rows = true }) })   // exits when ctx is done
	for evaluated := time.Now(); ctx.Err() == nil; {
		hasResults := pause(ctx, firstInterval, s.updated)
		isSettled := s.dispatchAll(ctx)
		if s.singleRun {
			if isSettled {
				return
			}
			continue
		}
		isDue := hasResults || time.Since(evaluated) > pulseInterval // a grace period may have ended
		if !isDue || ctx.Err() != nil {
			continue
		}
		s.assess()
		evaluated = time.Now()
		pause(ctx, firstInterval/2, nil) // let more results arrive, so that they are evaluated together
	}
}

// keepPulsing runs pulses until ctx is done.
func (s *Survey) keepPulsing(ctx context.Context) {
	for pulses := 1; ctx.Err() == nil; pulses++ {
		s.pulse(ctx)
		if pulses == 1 {
			close(s.found)
		}
		pace.Signal(s.updated)
		pause(ctx, firstInterval, nil) // ignore Wake during this pause, so that a burst of changes causes only one pulse
		switch {
		case pulses < health.Confirmations:
		case s.singleRun:
			pause(ctx, time.Second-firstInterval, nil)
		default:
			pause(ctx, s.interval()-firstInterval, s.wake)
		}
	}
}

// interval returns the time between two pulses.
func (s *Survey) interval() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.gaps.IsConfirming(time.Now()):
		return confirmInterval // often enough to tell one lasting gap from several short ones
	case s.isIdle():
		return idleInterval
	}
	return pulseInterval
}

// assess has the current problems tracked.
func (s *Survey) assess() {
	s.mu.Lock()
	if !s.lastPulse.IsZero() {
		s.updateMembership() // scans and discovery have results between the pulses
	}
	s.mu.Unlock()
	if s.cfg.Done != nil {
		s.cfg.Done()
		return
	}
	c, _, _ := s.Cluster()
	s.Track(health.Find(c))
}

// Members waits until Run or Examine has found the members, or until ctx is done, and returns their names.
func (s *Survey) Members(ctx context.Context) []string {
	select {
	case <-s.found:
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.nodes))
}

// dispatchAll starts all jobs that are due. It reports whether there is enough data to assess every node.
func (s *Survey) dispatchAll(ctx context.Context) (isSettled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isSettled = !s.lastPulse.IsZero() && s.compared.names && s.compared.rows
	for _, n := range s.nodes {
		for _, other := range s.nodes {
			n.rescan = n.rescan || n.MustConfirmSplit(&other.Node)
		}
		s.dispatch(ctx, n)
		if n.canBeAssessed() && n.needsMoreResults() {
			isSettled = false
		}
	}
	return isSettled
}

// canBeAssessed reports whether further queries could show more about the node's health.
func (n *member) canBeAssessed() bool {
	switch {
	case n.Hidden, n.Missing != "", n.IsSilent():
		return false
	case n.Foreign && len(n.Pulses) == 0: // it reports no statistics
		return false
	}
	return n.Outcomes[health.QueryPulse].State != health.Failed
}

// needsMoreResults reports whether the first assessment of the node's health is incomplete.
func (n *member) needsMoreResults() bool {
	if len(n.Pulses) < health.Confirmations {
		return true
	}
	if n.MayGrow() && len(n.Pulses) < maxSamples {
		return true
	}
	return slices.ContainsFunc(n.jobs[:], func(p jobState) bool { return p.needed })
}

// pause waits until d has passed, ctx is done or wake is signaled. It reports whether wake was signaled.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-wake:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}

// keep returns a copy of results with latest appended, limited to the last maxSamples.
func keep[T any](results []T, latest T) []T {
	return append(slices.Clone(results[max(0, len(results)+1-maxSamples):]), latest)
}

// Wake requests a pulse without delay, because something has changed.
func (s *Survey) Wake() { pace.Signal(s.wake) }

// isIdle reports whether no client is reading the results. The caller must hold the lock.
func (s *Survey) isIdle() bool { return time.Since(s.lastRead) > idleAfter }

// Watched records that a client has read the results. Queries run less often while no client is reading them.
func (s *Survey) Watched() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isIdle() {
		s.Wake()
	}
	s.lastRead = time.Now()
}

// Cluster returns the latest results, the recent changes (departures and resolved problems), and the time of the latest
// pulse. The time is zero before the first pulse.
func (s *Survey) Cluster() (health.Cluster, []health.Change, time.Time) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := health.Cluster{Gone: s.membership.Gone(now), Crashes: s.membership.Crashes(now), Gaps: s.gaps.Gaps(), NoInspect: s.cfg.NoInspect}
	c.Conflicts = s.conflicts.Lasting(s.observationTime())
	c.Unequal = s.rows.Lasting(s.observationTime())
	for _, name := range slices.Sorted(maps.Keys(s.nodes)) {
		n := s.nodes[name].Node
		n.Temporary = s.membership.IsTemporary(name, now)
		n.ErrorRate = s.cfg.ErrorRate
		c.Nodes = append(c.Nodes, n)
	}
	return c, s.journal.Changes(), s.lastPulse
}

// Track records the current problems. It returns those that have begun, become bad or ended since the last call.
func (s *Survey) Track(problems []health.Problem) (begun, ended []health.Incident) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.journal.Track(time.Now(), problems)
}

// Dismiss forgets a node that has left. It reports whether the node was known.
func (s *Survey) Dismiss(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.membership.Dismiss(name)
}

// Trends returns the statistics of the nodes for the last hour.
func (s *Survey) Trends() health.Trends {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history.Trends(time.Now())
}

// with calls f for the named member, with the lock held. It does nothing if the node has left.
func (s *Survey) with(name string, f func(*member)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[name]; n != nil {
		f(n)
	}
}
