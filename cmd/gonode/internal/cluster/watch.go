package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/eventlog"
	"gonode/cmd/gonode/internal/remote"
	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/internal/cli"
	"gonode/internal/daemon/service"
	"gonode/internal/format/eventjson"
	"gonode/internal/inspect/health"
	"gonode/internal/otp/visitor"
	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/epmd"
)

type watchFlags struct {
	sourceFlags
	out      cli.OutputFlags
	duration time.Duration
	until    *condition
}

// Watch returns the command that prints what happens in a cluster.
func Watch(a *cli.App) *cobra.Command {
	f := &watchFlags{}
	cmd := &cobra.Command{
		Use:   "watch [NODE...]",
		Short: "Print when nodes join and leave a cluster",
		Long: `Connect to the given nodes and their peers, and print a line whenever a node joins or leaves. The command
waits for nodes that aren't running yet, and exits if a node refuses the connection. It shows only its own
connections: to see when two nodes lose each other, use gonode members -w NODE.

Without NODE, watch the local Go node. The command waits for that node to start, for ten
seconds or as long as --for, and keeps running if it restarts. For --until, a member is then down if it
isn't back within 15 seconds.

With --until, exit as soon as the condition is met. The exit code is 6 if it isn't met within --for.` + LocalHelp,
		Example: `  gonode watch
  gonode watch a@127.0.0.1
  gonode watch a@db1.example.org b@db2.example.org --for 1m -o ndjson
  gonode watch a@127.0.0.1 --until 'members>=2' --for 30s`,
		Args: f.checkArgs(-1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if f.duration > 0 {
				timed, cancel := context.WithTimeout(ctx, f.duration)
				defer cancel()
				ctx = timed
			}
			if err := f.run(ctx, a, args); err != nil {
				return fmt.Errorf("watch: %w", err)
			}
			return nil
		},
	}
	fs := cmd.Flags()
	cli.AddPeriod(fs, &f.duration, "for", 0, "how long to watch (default until interrupted)")
	cli.AddValue(fs, &f.until, parseCondition, cli.Flag{
		Name: "until",
		Type: "condition",
		Help: "exit condition: 'up NODE', 'down NODE', or members>=2 (also <=, >, <, =, !=), " +
			"counted as by gonode wait --members",
	})
	f.out.Add(fs)
	f.add(fs)
	return cmd
}

// run prints events until ctx is done or the condition is met.
func (f *watchFlags) run(ctx context.Context, a *cli.App, targets []string) error {
	c := newTracker(f.until, len(targets) > 0)
	watch := f.watchNodes
	if len(targets) == 0 {
		watch = f.watchDaemon
	}
	err := watch(ctx, a, targets, c)
	switch {
	case err != nil || f.until == nil || c.met.Load():
		return err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return cli.WithCode(cli.ExitCondition, fmt.Errorf("%q was not met within %v", f.until.text, f.duration))
	}
	return cli.ErrInterrupted
}

// printer returns the printer for events. With --until, the command goes on without a reader, to find out its exit code.
func (f *watchFlags) printer(a *cli.App) *eventlog.Printer {
	p := f.out.Printer(a)
	if f.until != nil {
		p = p.IgnoringClosedPipe()
	}
	return eventlog.New(p)
}

// watchNodes joins the cluster of the targets as a hidden node.
func (f *watchFlags) watchNodes(ctx context.Context, a *cli.App, targets []string, c *tracker) error {
	if err := f.awaitCookie(ctx, a); err != nil {
		return err
	}
	names := f.fullNames(ctx, a, targets)
	for {
		err := f.watchNamed(ctx, a, names, c)
		if !isPermanent(err) {
			return err
		}
		// If a target has no host and wasn't running yet, its full name was a guess.
		guessed := names
		if names = f.fullNames(ctx, a, targets); slices.Equal(names, guessed) {
			return err
		}
		c.reset()
	}
}

// awaitCookie waits until there is a cookie, because Erlang writes one when it starts its first node.
func (f *watchFlags) awaitCookie(ctx context.Context, a *cli.App) error {
	for isFirst := true; ; isFirst = false {
		cookie, err := f.Cookie.Load(a)
		if !errors.Is(err, cli.ErrNoCookie) {
			f.Cookie.Cookie = cookie // the file may be a pipe, which can be read only once
			return err
		}
		if isFirst {
			a.Report(fmt.Errorf("waiting for the cookie: %w", err))
		}
		if !pace.Sleep(ctx, pollTime) {
			return err
		}
	}
}

func (f *watchFlags) fullNames(ctx context.Context, a *cli.App, targets []string) []string {
	names := make([]string, len(targets))
	for i, target := range targets {
		names[i] = f.FullName(ctx, a, target, queryTime)
	}
	return names
}

// watchNamed is like watchNodes for targets that have their full names.
func (f *watchFlags) watchNamed(ctx context.Context, a *cli.App, targets []string, c *tracker) error {
	for _, target := range targets {
		if err := dist.CompareNames(targets[0], target); err != nil {
			return err
		}
	}
	cfg, err := f.Config(a, 10*time.Second) // a longer timeout would delay the fallback to the last known address if DNS is down
	if err != nil {
		return err
	}
	// This command always has a name of its own, so its targets report it as they do one with --name.
	cfg.Visits = func(peer string) bool { return !slices.Contains(targets, peer) }
	// If another "gonode watch" has the same name, don't take over its connections, or it would report the nodes as down.
	cfg.Yield = true
	cfg.MeshInterval = time.Second
	for {
		if f.Name == "" {
			cfg.Name = visitor.RandomName(targets[0]) // the target may not be running yet, so it can't assign a name
		}
		err := f.watchAs(ctx, a, cfg, targets, c)
		if f.Name != "" || !errors.Is(err, handshake.ErrAlive) {
			return err
		}
	}
}

// watchAs starts a node with cfg and prints its events until ctx is done, the condition is met or a target refuses the
// connection.
func (f *watchFlags) watchAs(ctx context.Context, a *cli.App, cfg node.Config, targets []string, c *tracker) error {
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return service.UnlessDone(ctx, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// Connect only after subscribing. Otherwise, a node could come and go unnoticed.
	sub := n.Events().Subscribe(ctx)
	sources := strategy.Sources(&epmd.Strategy{Nodes: targets, Logger: cfg.Logger})
	if err := n.Discovery().Reconfigure(sources, cfg.Prune, cfg.MinMembers); err != nil {
		return errors.Join(err, service.Leave(n, service.ShutdownTime))
	}
	var attempts sync.WaitGroup // the goroutines exit when ctx is done
	if c.polls {
		attempts.Go(func() { cancel(c.poll(ctx, remote.Target{From: n, Name: targets[0]})) })
	}
	for _, target := range targets {
		attempts.Go(func() {
			if err := f.connect(ctx, a, remote.Target{From: n, Name: target}); err != nil {
				cancel(refusal{err})
			}
		})
	}
	err = eventlog.Follow(ctx, n, sub, service.ShutdownTime, f.printer(a), func(ev eventjson.Event) bool {
		finished := c.update(ev)
		if finished {
			cancel(nil) // stop the connection attempts first, or they would report the shutdown as an error
		}
		return finished
	})
	cancel(nil)
	attempts.Wait()
	return err
}

// connect retries until the target is connected or ctx is done. It fails only if the target refuses the connection.
// Discovery connects to the targets too, but doesn't return the errors.
func (f *watchFlags) connect(ctx context.Context, a *cli.App, t remote.Target) error {
	for isFirst := true; ; isFirst = false {
		err := t.From.Connect(ctx, t.Name)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			connectPeers(ctx, a, t)
			return nil
		case isPermanent(err):
			return err
		case f.Name == "" && errors.Is(err, handshake.ErrAlive): // watchNodes picks another name
			return err
		case isFirst:
			a.Report(fmt.Errorf("waiting for %s: %w", t.Name, err))
		}
		if !pace.Sleep(ctx, reconnectTime) {
			return nil
		}
	}
}

// connectPeers connects to the target's current peers, and reports those that can't be watched. Discovery keeps trying them.
func connectPeers(ctx context.Context, a *cli.App, t remote.Target) {
	peers, _ := t.VisiblePeers(ctx) // C and Java nodes have none
	pace.Each(len(peers), maxDials, func(i int) {
		if err := t.From.Connect(ctx, peers[i]); err != nil && ctx.Err() == nil {
			a.Report(fmt.Errorf("can't watch %s, a peer of %s: %w", health.Printable(peers[i]), t.Name, err))
		}
	})
}

// maxDials is the maximum number of concurrent attempts in connectPeers.
const maxDials = 16

// refusal is the cancellation cause when a node refuses the connection.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

const (
	responseTime  = 10 * time.Second // timeout for a daemon's response
	reconnectTime = time.Second      // delay between attempts to reconnect
	pollTime      = time.Second / 4  // interval for polling a node's members
)

var errStopped = errors.New("the node has stopped")

// watchDaemon prints the events of a gonode run process.
func (f *watchFlags) watchDaemon(ctx context.Context, a *cli.App, _ []string, c *tracker) error {
	d, err := f.awaitDaemon(ctx, a)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.onMet = cancel
	done := make(chan error, 1)
	go func() { done <- f.follow(ctx, a, d, c) }() // exits when ctx is done, unless it is blocked writing the output
	select {
	case err = <-done:
	case <-ctx.Done():
		select {
		case err = <-done:
		case <-time.After(cli.FlushTime):
		}
	}
	return err
}

// awaitDaemon waits until the gonode run process that the flags select is listening.
func (f *watchFlags) awaitDaemon(ctx context.Context, a *cli.App) (*daemon, error) {
	defer a.Busy("waiting for gonode run")()
	waiting, cancel := context.WithTimeout(ctx, cmp.Or(f.duration, responseTime))
	defer cancel()
	var previous error
	for {
		d, err := f.find(a)
		if err == nil {
			_, err = d.members(waiting)
			hasPeriodEnded := f.duration > 0 && cli.ExitCode(err) == cli.ExitTimeout
			if hasPeriodEnded && previous != nil { // follow would take that for the normal end
				return nil, previous
			}
			if cli.ExitCode(err) != cli.ExitUnreachable {
				return d, nil // follow reports any other error
			}
			err = fmt.Errorf("ask %s: %w", d, err)
		}
		if isPermanent(err) || !pace.Sleep(waiting, pollTime) {
			return nil, err
		}
		previous = err
	}
}

// follow prints events until ctx is done, the condition is met or writing fails. It reconnects if an earlier connection
// succeeded.
func (f *watchFlags) follow(ctx context.Context, a *cli.App, d *daemon, c *tracker) error {
	r := &eventReader{out: f.printer(a), tracker: c}
	for {
		err := d.follow(ctx, r.lastID, responseTime, r.handle)
		if ctx.Err() != nil {
			return nil
		}
		switch r.state {
		case streamNew:
			return fmt.Errorf("ask %s: %w", d, err)
		case streamFinished:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case streamOpen:
			r.state = streamLost
			a.Notef("ask %s: %v; reconnecting", d, err)
		}
		if !pace.Sleep(ctx, reconnectTime) {
			return nil
		}
	}
}

type streamState int

const (
	streamNew      streamState = iota // no event has arrived yet
	streamOpen                        // the latest connection has delivered events
	streamLost                        // the user has been told that the connection is lost
	streamFinished                    // the condition is met, or writing has failed
)

// eventReader prints and tracks the events of a daemon, across connections.
type eventReader struct {
	out     *eventlog.Printer
	tracker *tracker
	state   streamState
	lastID  string // where to resume the stream
}

// handle processes an event. It returns io.EOF if the condition is met.
func (r *eventReader) handle(ev eventjson.Event) error {
	r.state = streamOpen
	if ev.Name == eventjson.Reset {
		ev.Time = time.Now().UTC()
	}
	if err := r.out.Print(ev); err != nil {
		r.state = streamFinished
		return err
	}
	r.lastID = cmp.Or(ev.ID, r.lastID)
	switch ev.Name {
	case eventjson.End:
		return errStopped
	case eventjson.Reset:
		r.tracker.reset()
		return nil
	}
	if isMet := r.tracker.update(ev); isMet {
		r.state = streamFinished
		return io.EOF
	}
	return nil
}
