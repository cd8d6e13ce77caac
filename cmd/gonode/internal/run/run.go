package run

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/eventlog"
	"gonode/epmd"
	"gonode/events"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/daemon/admin"
	"gonode/internal/daemon/service"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/input"
	"gonode/node"
	"gonode/strategy"
	epmdstrategy "gonode/strategy/epmd"
)

// Run returns the command that runs a node, or the demo.
func Run(a *cli.App) *cobra.Command {
	var isDemo bool
	var duration time.Duration
	var out cli.OutputFlags
	follow := func(ctx context.Context, n *node.Node) error {
		p := out.Printer(a)
		// Retry failed writes, such as on a full disk, but not to a terminal: those fail only once it has been closed.
		if !cli.IsTerminal(a.Stdout) {
			p.W = cli.RetryWriter{Writer: a.Stdout}
		}
		printer := eventlog.New(p)
		switch destinationOf(a, p) {
		case sharedTerminal:
			if a.Log.Format == cli.TerminalFormat {
				printer.Style = eventlog.InTerminalLog
			}
		case sharedFile:
			printer.Style = eventlog.InLogFile
		case sharedStructuredLog:
			printer.Omit = func() bool { return n.Logger().Enabled(ctx, slog.LevelInfo) } // a reload can change the level
		}
		return eventlog.Follow(ctx, n, n.Events().Subscribe(ctx), service.DrainTime, printer, nil)
	}
	showsNodes := func() bool {
		to := destinationOf(a, out.Printer(a))
		return to == sharedTerminal || to == sharedFile
	}
	cmd := service.Command(a, service.Program{Follow: follow, ShowsNodes: showsNodes})
	cmd.Use = "run"
	cmd.Short = "Run a node that watches a cluster, or forms one with --form"
	cmd.Long = `Start a node, connect it to the nodes that its strategies find, and print a line whenever a node joins
or leaves. The node leaves the cluster cleanly on SIGINT and SIGTERM, and when the reader of its output exits.` +
		service.SettingsHelp + `

docs/hooks.md lists the events of hooks, their variables, and the signature of webhooks.

With --demo, run three nodes on the loopback interface instead. The demo uses its own cookie, and ignores all other
flags except --demo-for, --epmd-port, --output and --color.`
	cmd.Example = "  gonode run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1\n" +
		"  gonode run --name go@10.1.2.3 --strategy dns -O query=app.internal --form\n" +
		"  gonode run -f /etc/gonode.yaml --set max_calls=100\n" +
		"  gonode run --name go@db3.example.org --listen :9100 -o json\n" +
		"  gonode run --http 9140 --hook 'nodedown=logger \"$GONODE_EVENT_NODE is gone\"'\n" +
		"  gonode run --demo"
	fs := cmd.Flags()
	out.Add(fs)
	cli.AddBool(fs, &isDemo, "demo", "", "run three nodes that find each other, and print what to try next")
	cli.AddPeriod(fs, &duration, "demo-for", 0, "duration of the demo (default until interrupted)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !isDemo {
			return run(cmd, args)
		}
		port, err := input.Port(fs.Lookup("epmd-port").Value.String())
		if err != nil { // the flag isn't set
			port = epmd.DefaultPort
		}
		return runDemo(cmd.Context(), a, out.Printer(a), duration, port)
	}
	return cmd
}

// runDemo runs the demo until ctx is done or, if duration isn't zero, for that long.
func runDemo(ctx context.Context, a *cli.App, p output.Printer, duration time.Duration, epmdPort int) error {
	if duration > 0 {
		timed, cancel := context.WithTimeout(ctx, duration)
		defer cancel()
		ctx = timed
	}
	d := &demo{
		app:      a,
		p:        p,
		events:   eventlog.New(p),
		cookie:   rand.Text(),
		duration: duration,
		port:     epmdPort,
		up:       map[string]bool{},
	}
	if err := service.UnlessDone(ctx, d.run(ctx)); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	return nil
}

// demo runs three nodes and prints the events of the first one. It is not safe for concurrent use.
type demo struct {
	app      *cli.App
	p        output.Printer
	events   *eventlog.Printer
	sub      *events.Subscription // subscription to the first node's events
	up       map[string]bool      // the other nodes that are up
	cookie   string
	duration time.Duration // 0 means until interrupted
	port     int           // the epmd port
}

// demoNodes are the names of the nodes. The last one leaves and comes back.
func demoNodes() []string { return []string{"demo1@127.0.0.1", "demo2@127.0.0.1", "demo3@127.0.0.1"} }

func (d *demo) run(ctx context.Context) error {
	names := demoNodes()
	const intro = "# %s, %s and %s start in this process. This is what the first one sees:\n"
	if err := d.printText(intro, names[0], names[1], names[2]); err != nil {
		return err
	}
	nodes := make([]*node.Node, len(names))
	defer func() {
		for _, n := range nodes {
			if n != nil {
				service.Leave(n, service.ShutdownTime)
			}
		}
	}()
	for i := range names {
		if err := d.start(ctx, nodes, i); err != nil {
			return err
		}
	}
	dashboard := admin.New(nodes[0], admin.Config{Listen: []string{"0"}})
	if err := dashboard.Start(); err != nil {
		return err
	}
	defer service.Leave(dashboard, service.ShutdownTime)
	if err := d.watch(ctx, 2); err != nil {
		return err
	}
	if err := d.restart(ctx, nodes, 2); err != nil {
		return err
	}
	if err := d.printNextSteps(dashboard); err != nil {
		return err
	}
	return d.watch(ctx, -1)
}

// restart stops node i and starts it again, and prints the events of both steps.
func (d *demo) restart(ctx context.Context, nodes []*node.Node, i int) error {
	name := demoNodes()[i]
	if err := d.printText("# %s leaves\n", name); err != nil {
		return err
	}
	service.Leave(nodes[i], service.ShutdownTime)
	if err := d.watch(ctx, 1); err != nil {
		return err
	}
	if err := d.printText("# %s comes back\n", name); err != nil {
		return err
	}
	if err := d.start(ctx, nodes, i); err != nil {
		return err
	}
	return d.watch(ctx, 2)
}

func (d *demo) printNextSteps(dashboard *admin.Server) error {
	env := ""
	if d.port != epmd.DefaultPort {
		env = fmt.Sprintf("ERL_EPMD_PORT=%d ", d.port)
	}
	end := "until you press Ctrl-C"
	if d.duration > 0 {
		end = "for " + d.duration.String()
	}
	return d.printText(nextSteps, env, d.cookie, demoNodes()[0], dashboard.Addrs()[0], end)
}

// nextSteps suggests commands to try. Showing the cookie is safe, because it is generated for the demo.
const nextSteps = `
The nodes run %[5]s. See them in a browser at http://%[4]s

Try this in another terminal:

  %[1]sgonode watch --cookie %[2]s %[3]s
  %[1]sgonode doctor --cookie %[2]s %[3]s
  %[1]serl -name me@127.0.0.1 -setcookie %[2]s

and in the Erlang shell:

  net_adm:ping('%[3]s').
  gen_server:call({cluster_events, '%[3]s'}, {subscribe, self(), [replay]}).
  flush().

`

// start starts node i. If it is the first node, start also subscribes to its events.
func (d *demo) start(ctx context.Context, nodes []*node.Node, i int) error {
	cfg := node.Config{
		Name:       demoNodes()[i],
		Cookie:     d.cookie,
		EPMDPort:   d.port,
		Logger:     slog.New(slog.DiscardHandler),
		Topologies: strategy.Sources(&epmdstrategy.Strategy{Nodes: demoNodes()}),
	}
	service.StartEPMD(d.app, &cfg)
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	nodes[i] = n
	if i == 0 {
		d.sub = n.Events().Subscribe(ctx)
	}
	return nil
}

// watch prints events until the number of connected peers equals count, and then for one more second. If count is
// negative, it prints them until ctx is done.
func (d *demo) watch(ctx context.Context, count int) error {
	for len(d.up) != count {
		ev, err := d.sub.Next(ctx)
		if err != nil {
			return err
		}
		if err := d.show(ev); err != nil {
			return err
		}
	}
	pause, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		ev, err := d.sub.Next(pause)
		if err != nil {
			return ctx.Err() // nil if only the pause is over
		}
		if err := d.show(ev); err != nil {
			return err
		}
	}
}

// show prints an event, and updates d.up.
func (d *demo) show(ev events.Event) error {
	switch ev := ev.(type) {
	case events.NodeUp:
		d.up[ev.Node] = true
	case events.NodeDown:
		delete(d.up, ev.Node)
	}
	return d.events.Print(eventjson.New("", ev))
}

// printText prints a message if the output format is text. The other formats contain only events.
func (d *demo) printText(format string, args ...any) error {
	if !d.p.Text() {
		return nil
	}
	return output.Write(d.p.W, fmt.Sprintf(format, args...))
}
