package hooks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gonode/events"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/program"
	"gonode/internal/util/web"
)

// Config configures a Runner.
type Config struct {
	Self   string      // the local node's name
	Hub    *events.Hub // the local node's events
	Hooks  []Hook
	Logger *slog.Logger // nil discards messages
}

// Runner runs hooks. Create it with New and call Run once. Stats may be called from any goroutine.
type Runner struct {
	cfg   Config
	hooks []*activeHook
}

// activeHook is a hook that a Runner runs, together with its counters.
type activeHook struct {
	Hook
	runner *Runner
	client *http.Client
	pause  web.RetryAfter
	sub    atomic.Pointer[events.Subscription]
	open   context.Context // canceled when the hub is closed, or when the context of Run is done

	ok, failed, timedOut, retries, skipped atomic.Uint64
	busy                                   atomic.Int64
}

// New returns a Runner, or an error if a hook is invalid.
func New(cfg Config) (*Runner, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r := &Runner{cfg: cfg}
	names := map[string]int{}
	for _, h := range cfg.Hooks {
		if err := h.Check(); err != nil {
			return nil, err
		}
		h = h.withDefaults()
		names[h.Name]++
		if names[h.Name] > 1 {
			h.Name = fmt.Sprintf("%s-%d", h.Name, names[h.Name])
		}
		r.hooks = append(r.hooks, &activeHook{Hook: h, runner: r, client: newClient(h.Timeout)})
	}
	return r, nil
}

// Run runs the hooks until the hub is closed and all queued events have been handled, and then returns nil. If ctx is
// done first, Run kills any running programs, logs the events that weren't handled, and returns the context's cause.
func (r *Runner) Run(ctx context.Context) error {
	if len(r.hooks) > 0 {
		r.cfg.Logger.Info("hooks started", "hooks", r.list())
	}
	var workers sync.WaitGroup // all workers exit before Run returns
	for _, h := range r.hooks {
		sub, unsubscribe := h.subscribe(ctx)
		defer unsubscribe()
		workers.Go(func() { h.warnIfNotInstalled(ctx) })
		for range h.Concurrency {
			workers.Go(func() { h.work(ctx, sub) })
		}
	}
	workers.Wait()
	for _, h := range r.hooks {
		h.logDropped()
		h.client.CloseIdleConnections()
	}
	return context.Cause(ctx)
}

// subscribe subscribes to the hook's events, and sets h.sub and h.open.
func (h *activeHook) subscribe(ctx context.Context) (sub *events.Subscription, unsubscribe func()) {
	open, cancel := context.WithCancel(ctx)
	h.open = open
	cancelIfClosed := func() {
		if sub := h.sub.Load(); sub != nil && sub.Err() != nil {
			cancel()
		}
	}
	// The subscription outlives ctx, which would otherwise discard the queue before logDropped has read it.
	sub = h.runner.cfg.Hub.Subscribe(context.WithoutCancel(ctx), append(h.options(), events.Notify(cancelIfClosed))...)
	h.sub.Store(sub)
	cancelIfClosed() // the hub may have closed already
	return sub, func() {
		sub.Close()
		cancel()
	}
}

// list returns the events and name of each hook, as in nodeup=page. It omits the arguments, which may be secret.
func (r *Runner) list() []string {
	var all []string
	for _, h := range r.hooks {
		kinds := cmp.Or(strings.Join(h.Events, ","), "nodeup,nodedown")
		all = append(all, kinds+"="+h.Name)
	}
	return all
}

func (h *activeHook) options() []events.Option {
	// Since(0) replays earlier events, so the hook also runs for nodes that connected before it subscribed.
	opts := []events.Option{events.Buffer(h.Queue), events.Since(0)}
	if h.Events.discovery() {
		opts = append(opts, events.Problems())
	}
	return opts
}

// work handles events one at a time.
func (h *activeHook) work(ctx context.Context, sub *events.Subscription) {
	for ctx.Err() == nil {
		ev, err := sub.Next(ctx)
		if err != nil {
			return
		}
		if published, ok := h.accept(ev); ok {
			h.handle(ctx, published)
		}
	}
}

// accept reports whether the hook runs for ev, and returns the event that it receives. It counts and logs skipped events.
func (h *activeHook) accept(ev events.Event) (eventjson.Event, bool) {
	if skipped, ok := ev.(events.Skipped); ok {
		h.skipped.Add(skipped.Count)
		h.log().Warn("slow hook skipped events", "hook", h.Name, "events", skipped.Count)
	}
	return h.Events.match(eventjson.New(h.runner.cfg.Self, ev))
}

// maxDropped is the number of dropped events that the log names for each hook.
const maxDropped = 20

// logDropped logs the events that are still in the queue after the workers have exited.
func (h *activeHook) logDropped() {
	sub := h.sub.Load()
	var dropped []string
	for {
		ev, ok := sub.TryNext()
		if !ok {
			break
		}
		if published, ok := h.accept(ev); ok {
			dropped = append(dropped, strings.TrimSpace(published.Name+" "+published.Node))
		}
	}
	if len(dropped) > 0 {
		first := strings.Join(dropped[:min(len(dropped), maxDropped)], ", ")
		h.log().Warn("hook events dropped at shutdown", "hook", h.Name, "events", len(dropped), "first", first)
	}
}

func (h *activeHook) log() *slog.Logger { return h.runner.cfg.Logger }

// handle runs the hook for ev, and counts and logs the result.
func (h *activeHook) handle(ctx context.Context, ev eventjson.Event) {
	h.busy.Add(1)
	defer h.busy.Add(-1)
	begin := time.Now()
	var output string
	var err error
	if h.URL != "" {
		err = h.post(ctx, ev)
	} else {
		output, err = h.runProgram(ctx, ev)
	}
	attrs := []any{"hook", h.Name, "event", ev.Name, "node", ev.Node, "peer", ev.Node, "took", time.Since(begin)}
	switch {
	case err == nil:
		h.ok.Add(1)
		if output != "" {
			attrs = append(attrs, "output", output)
		}
		h.log().Debug("hook ran", attrs...)
		return
	case errors.Is(err, program.ErrTimeout):
		h.timedOut.Add(1)
	default:
		h.failed.Add(1)
	}
	if ctx.Err() != nil {
		h.log().Warn("hook interrupted by shutdown", append(attrs, "error", err)...)
		return
	}
	h.log().Warn("hook failed", append(attrs, "error", err)...)
}

// Stats are the counters of a hook.
type Stats struct {
	Name     string
	OK       uint64 // successful runs
	Failed   uint64 // failed runs, except for timeouts
	TimedOut uint64 // runs that exceeded the timeout
	Retries  uint64 // retried webhook requests
	Skipped  uint64 // events dropped because the queue was full
	Running  int    // runs in progress
	Queued   int    // waiting events
}

// Stats returns the counters of all hooks, in the order of Config.Hooks.
func (r *Runner) Stats() []Stats {
	all := make([]Stats, len(r.hooks))
	for i, h := range r.hooks {
		all[i] = Stats{
			Name:     h.Name,
			OK:       h.ok.Load(),
			Failed:   h.failed.Load(),
			TimedOut: h.timedOut.Load(),
			Retries:  h.retries.Load(),
			Skipped:  h.skipped.Load(),
			Running:  int(h.busy.Load()),
		}
		if sub := h.sub.Load(); sub != nil {
			all[i].Queued = sub.Queued()
		}
	}
	return all
}
