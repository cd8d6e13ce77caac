package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/eventlog"
	"gonode/cmd/gonode/internal/remote"
	"gonode/daemon/service"
	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/internal/cli"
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
waits for nodes that aren't running yet, and exits if a node refuses the connection.

Without NODE, watch the local node started with gonode run. The command keeps running if that node restarts.

With --until, exit as soon as the condition is met. The exit code is 6 if it isn't met within --for.`,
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
	for i, target := range targets {
		targets[i] = f.FullName(ctx, a, target, queryTime)
	}
	for _, target := range targets {
		if err := dist.CompareNames(targets[0], target); err != nil {
			return err
		}
	}
	cfg, err := f.Config(a, time.Minute)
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
	d, err := f.find(a)
	if err != nil {
		return err
	}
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
			return d.requestError(ctx, ctx, responseTime, err)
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

// condition is the value of --until.
type condition struct {
	text string
	op   string // "up", "down", or an operator that compares the member count with n
	n    int
	node string
}

// parseCondition parses members>=2, up a@host or down a@host.
func parseCondition(s string) (*condition, error) {
	if m := regexp.MustCompile(`^\s*members\s*(>=|<=|==|!=|=|>|<)\s*(\d{1,9})\s*$`).FindStringSubmatch(s); m != nil {
		n, _ := strconv.Atoi(m[2]) // only digits
		return &condition{text: s, op: m[1], n: n}, nil
	}
	word, name, _ := strings.Cut(strings.TrimSpace(s), " ")
	if word != "up" && word != "down" {
		return nil, errors.New("want members>=2 (or <=, >, <, =, !=), 'up a@host' or 'down a@host'")
	}
	target, err := cli.ParseTarget(name)
	return &condition{text: s, op: word, node: target}, err
}

// tracker tracks the members and checks the condition after each event. Only the met field is safe for concurrent use.
type tracker struct {
	*condition
	polls  bool // count members by polling, because this node may not be connected to all of them
	up     map[string]bool
	synced bool
	gone   bool // the node in a "down" condition has gone down
	wasUp  bool // the node in the condition was up before the last reset
	met    atomic.Bool
}

func newTracker(c *condition, polls bool) *tracker {
	if c == nil {
		c = &condition{}
	}
	countsMembers := c.op != "" && c.node == ""
	return &tracker{condition: c, polls: polls && countsMembers, up: map[string]bool{}}
}

// poll queries a node's members until the condition is met or ctx is done. It fails if the node can't list them.
func (c *tracker) poll(ctx context.Context, t remote.Target) error {
	for pace.Sleep(ctx, pollTime) {
		switch peers, err := t.Peers(ctx); {
		case errors.Is(err, dist.ErrUnsupported):
			return refusal{err}
		case err == nil && c.matchesCount(countVisible(peers)):
			c.met.Store(true)
			return nil
		}
	}
	return nil
}

// reset clears the known members, because the event stream is about to list them again.
func (c *tracker) reset() {
	_, c.wasUp = c.up[c.node]
	c.synced = false
	c.up = map[string]bool{}
}

// update applies an event and reports whether the condition is met. The condition is not checked until all initial
// members are known.
func (c *tracker) update(ev eventjson.Event) bool {
	switch ev.Name {
	case eventjson.NodeUp:
		if c.node != "" && cli.Matches(c.node, ev.Node) {
			c.node = ev.Node // use the full name, since the user may have omitted the host
		}
		c.up[ev.Node] = ev.Hidden == nil || !*ev.Hidden
	case eventjson.NodeDown:
		delete(c.up, ev.Node)
		if ev.Node == c.node {
			c.gone = true
		}
	case eventjson.Synced:
		c.synced = true
		if _, isUp := c.up[c.node]; c.wasUp && !isUp { // its nodedown event was lost in the reset
			c.gone = true
		}
	}
	if c.synced && c.holds() {
		c.met.Store(true)
	}
	return c.met.Load()
}

func (c *tracker) holds() bool {
	_, up := c.up[c.node]
	switch {
	case c.op == "up":
		return up
	case c.op == "down":
		return c.gone
	case c.polls:
		return false
	}
	n := 0
	for _, visible := range c.up {
		if visible {
			n++
		}
	}
	return c.matchesCount(n)
}

func (c *condition) matchesCount(n int) bool {
	switch c.op {
	case ">=":
		return n >= c.n
	case "<=":
		return n <= c.n
	case ">":
		return n > c.n
	case "<":
		return n < c.n
	case "!=":
		return n != c.n
	case "=", "==":
		return n == c.n
	}
	return false
}
