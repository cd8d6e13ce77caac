package service

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gonode/daemon/admin"
	"gonode/daemon/config"
	"gonode/daemon/hooks"
	"gonode/daemon/internal/parent"
	"gonode/daemon/internal/sdnotify"
	"gonode/internal/cli"
	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/node/observe"
)

// operations are the services that run alongside a node: the HTTP server, hooks and systemd notifications.
type operations struct {
	server   *admin.Server
	systemd  *sdnotify.Notifier
	parent   *parent.Parent // may be nil
	logger   *slog.Logger
	stopping func() // logs the reason for the shutdown and notifies systemd, at most once
	ready    readiness
	formed   chan struct{} // closed when the cluster has formed
	isReady  atomic.Bool   // set once readiness has been reported to systemd

	cancelWatch, cancelHooks context.CancelFunc
	watching, hookWorkers    sync.WaitGroup
}

// After the node has shut down, hooks get hookTime to handle queued events, and HTTP requests get httpTime to finish.
const (
	hookTime = 5 * time.Second
	httpTime = time.Second
)

// operate starts the HTTP server, hooks and systemd notifications for n, as configured by c. When ctx is done, it
// notifies systemd that n is stopping. The caller must call stop after the node has shut down.
func (r *runner) operate(ctx context.Context, c *config.Config, n *node.Node, logger *slog.Logger) (*operations, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	o := &operations{
		systemd: sdnotify.FromEnv(r.LookupEnv),
		parent:  r.program.Parent,
		logger:  logger,
		formed:  make(chan struct{}),
		ready:   readiness{ready: r.program.Ready, log: logger, started: make(chan struct{}), shuttingDown: ctx.Done()},
	}
	runner, err := hooks.New(hooks.Config{Self: n.Name(), Hub: n.Events(), Hooks: c.Hooks, Logger: logger})
	if err != nil {
		return nil, &cli.UsageError{Err: err}
	}
	http := c.HTTP
	http.Version = cli.ReadBuild(debug.ReadBuildInfo()).Version
	http.Hooks = runner.Stats
	http.Logger = logger
	http.Metrics = wrapCollectors(r.program.Metrics, logger)
	http.Ready = o.ready.check
	needsChecks := slices.ContainsFunc(c.Hooks, func(h hooks.Hook) bool { return h.Events.NeedsHealthChecks() })
	if len(http.Listen) == 0 && !needsChecks {
		http.PingInterval = -1 // no background polling, since only local commands use the server
	}
	if http.UserSocket, err = userSocket(r.App, n.Name()); err != nil {
		logger.Info("can't create the socket for local commands", "error", err)
	}
	// Call observe.Serve before starting the HTTP server, which immediately calls the functions that observe exports.
	var listening atomic.Pointer[admin.Server]
	metrics := func() []observe.Metric {
		if server := listening.Load(); server != nil {
			return metricValues(server.Gatherer())
		}
		return nil
	}
	if err := observe.Serve(n, observe.Options{Program: r.Name, Version: http.Version, Metrics: metrics}); err != nil {
		return nil, err
	}
	if o.server, err = r.listen(ctx, n, http); err != nil {
		return nil, err
	}
	listening.Store(o.server)
	var hookCtx, watchCtx context.Context
	hookCtx, o.cancelHooks = context.WithCancel(context.Background())
	o.hookWorkers.Go(func() { runner.Run(hookCtx) }) // exits when the hub closes or cancelHooks is called
	watchCtx, o.cancelWatch = context.WithCancel(context.Background())
	o.watching.Go(func() { // exits when cancelWatch is called
		o.systemd.Watch(watchCtx, func() bool { n.Nodes(); return true })
	})
	o.stopping = sync.OnceFunc(func() {
		o.logNotifyError(o.systemd.Stopping())
		if ctx.Err() != nil {
			attrs := []any{"reason", shutdownReason(context.Cause(ctx))}
			if calls := n.Stats().Unfinished(); calls != "none" {
				attrs = append(attrs, "calls", calls)
			}
			logger.Info("shutting down", attrs...)
		}
	})
	context.AfterFunc(ctx, o.stopping)
	o.watching.Go(func() { o.announce(watchCtx, n) }) // exits when the program is ready or cancelWatch is called
	return o, nil
}

// listen starts the HTTP server. If the program has replaced a previous instance, listen retries for a while, because
// that instance releases its node name shortly before it closes its HTTP ports.
func (r *runner) listen(ctx context.Context, n *node.Node, cfg admin.Config) (*admin.Server, error) {
	for begin := time.Now(); ; {
		server := admin.New(n, cfg)
		err := server.Start()
		if err == nil || !r.hadPredecessor || time.Since(begin) > closingTime || !pace.Sleep(ctx, predecessorPause) {
			return server, err
		}
	}
}

// slowStart is the interval between warnings that Program.Start is still running.
const slowStart = time.Minute

// Program.Ready is polled until it first succeeds. The interval starts at readyPause and doubles up to maxReadyPause.
const (
	readyPause    = 20 * time.Millisecond
	maxReadyPause = time.Second
)

// announce waits until the program is ready, and then notifies systemd or the parent. While it waits, it extends
// systemd's start timeout.
func (o *operations) announce(ctx context.Context, n *node.Node) {
	starting, cancel := context.WithCancel(ctx)
	var extending sync.WaitGroup
	extending.Go(func() { // exits when starting is canceled
		select {
		case <-o.formed:
			o.systemd.Extend(starting, "the services are starting")
		case <-starting.Done():
		}
	})
	defer extending.Wait()
	defer cancel()
	for begin, isRunning := time.Now(), true; isRunning; {
		select {
		case <-o.ready.started:
			isRunning = false
		case <-time.After(slowStart):
			o.logger.Warn("Options.Start has not returned yet", "after", time.Since(begin).Round(time.Second).String())
		case <-ctx.Done():
			return
		}
	}
	for pause := readyPause; o.ready.check() != nil; pause = min(2*pause, maxReadyPause) {
		if !pace.Sleep(ctx, pause) {
			return
		}
	}
	cancel()
	extending.Wait() // otherwise Extend could overwrite the status that Ready sets
	o.isReady.Store(true)
	if o.parent != nil {
		o.parent.Ready(ctx)
	}
	o.logNotifyError(o.systemd.Ready(fmt.Sprintf("%s listens at %s", n.Name(), n.Addr())))
}

// await waits for the cluster to form. It gives up after limit, unless limit is negative. It fails only if ctx is done.
func (o *operations) await(ctx context.Context, n *node.Node, limit time.Duration, members int) error {
	if limit != 0 {
		waiting, cancel := context.WithCancelCause(ctx)
		if limit > 0 {
			defer time.AfterFunc(limit, func() { cancel(fmt.Errorf("waited for %v", limit)) }).Stop()
		}
		var extending sync.WaitGroup
		extending.Go(func() { o.systemd.Extend(waiting, "waiting for other nodes") }) // exits when waiting is canceled
		err := n.Discovery().WaitMembers(waiting, members)
		cancel(nil)
		extending.Wait() // otherwise Extend could overwrite the status that Ready sets
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			level := slog.LevelWarn
			if members > 0 { // discovery warns if there are too few members for longer than a restart takes
				level = slog.LevelInfo
			}
			o.logger.Log(ctx, level, "cluster is still incomplete; starting anyway", "error", err)
		}
	}
	close(o.formed)
	return nil
}

// logNotifyError logs a failure to notify systemd. It does nothing if err is nil.
func (o *operations) logNotifyError(err error) {
	if err != nil {
		o.logger.Warn("can't notify systemd", "error", err)
	}
}

// reload calls f to reload the configuration. It notifies systemd, unless systemd is still waiting for the program to
// become ready.
func (o *operations) reload(f func() error) {
	if !o.isReady.Load() {
		_ = f() // f logs its error
		return
	}
	o.logNotifyError(o.systemd.Reloading())
	status := "configuration reloaded"
	if err := f(); err != nil {
		status = fmt.Sprintf("configuration not reloaded: %v", err)
	}
	o.logNotifyError(o.systemd.Ready(status))
}

// stop stops the HTTP server, the hooks and the watchdog. Running hooks and requests get up to timeout to finish.
func (o *operations) stop(timeout time.Duration) {
	o.stopping()
	kill := time.AfterFunc(min(hookTime, timeout), o.cancelHooks)
	ctx, cancel := context.WithTimeout(context.Background(), min(httpTime, timeout))
	defer cancel()
	if err := o.server.Shutdown(ctx); err != nil {
		o.logger.Warn("HTTP requests interrupted", "error", err)
	}
	o.hookWorkers.Wait()
	kill.Stop()
	o.cancelHooks()
	o.cancelWatch()
	o.watching.Wait()
}
