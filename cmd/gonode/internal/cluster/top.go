package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"gonode/cmd/gonode/internal/remote"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/format/contract"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/node"
)

type topFlags struct {
	remote   remote.Flags
	out      cli.OutputFlags
	timeout  time.Duration // how long to wait for a sample, on top of the interval
	interval time.Duration // the duration of a sample
	order    string
	lines    int // the maximum number of processes
	count    int // the number of samples; 0 for no limit
}

// Top returns the command that shows the busiest processes of a node.
func Top(a *cli.App) *cobra.Command {
	f := topFlags{lines: 20}
	cmd := &cobra.Command{
		Use:   "top NODE",
		Short: "Show the memory and the busiest processes of a node",
		Long: `Show a node's memory, run queue and busiest processes. On a terminal, the display refreshes continuously.
Otherwise, a table is printed once, and JSON is printed for each sample. Nothing is installed on the node. Each sample
reads the reduction counts of all processes twice.`,
		Example: `  gonode top a@127.0.0.1
  gonode top a@127.0.0.1 --sort memory -n 1
  gonode top a@127.0.0.1 --interval 10s -o ndjson`,
		Args: cli.Takes("NODE", 1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.run(cmd.Context(), a, args[0]); err != nil {
				return fmt.Errorf("top %s: %w", args[0], err)
			}
			return nil
		},
	}
	fs := cmd.Flags()
	cli.AddValue(fs, &f.count, cli.ParseCount, cli.Flag{
		Name:  "count",
		Short: "n",
		Type:  "number",
		Help:  "number of samples (default until interrupted; 1 for a table that isn't on a terminal)",
	})
	cli.AddValue(fs, &f.lines, cli.ParseCount, cli.Flag{
		Name:    "lines",
		Short:   "l",
		Type:    "number",
		Default: "20",
		Help:    "maximum number of processes",
	})
	cli.AddPeriod(fs, &f.interval, "interval", 2*time.Second, "duration of a sample")
	cli.AddChoice(fs, &f.order, cli.Flag{
		Name:    "sort",
		Default: "reductions",
		Help:    "sort order of the processes",
	}, "reductions", "memory", "messages")
	cli.AddPeriod(fs, &f.timeout, "timeout", 10*time.Second, "timeout for each response, in addition to the interval")
	f.out.Add(fs)
	f.remote.Add(fs, "node name to connect as (default assigned by NODE)")
	return cmd
}

// run draws the samples on the screen if it can, and prints them otherwise.
func (f *topFlags) run(ctx context.Context, a *cli.App, target string) error {
	p := f.out.Printer(a)
	if p.Text() && f.count != 1 && cli.IsTerminal(a.Stdout) {
		fmt.Fprint(p.W, screenBegin)
		defer fmt.Fprint(p.W, screenEnd)
		return f.sample(ctx, a, target, func(l topSample) error { return l.draw(p) })
	}
	if p.Text() && f.count == 0 {
		f.count = 1
	}
	return f.sample(ctx, a, target, topView().Stream(p).Write)
}

// sample calls show for each sample.
func (f *topFlags) sample(ctx context.Context, a *cli.App, target string, show func(topSample) error) error {
	done := a.Busy("waiting for %s", target)
	t, err := f.remote.Open(ctx, a, target, f.timeout)
	done()
	if err != nil {
		return err
	}
	defer t.Close()
	sample := survey.Sample{Order: f.order, Lines: f.lines, Duration: f.interval}
	for taken := 0; f.count == 0 || taken < f.count; taken++ {
		timed, cancel := context.WithTimeout(ctx, f.interval+f.timeout)
		l := topSample{Node: t.Name, Watched: f.interval.Seconds()}
		err = sample.Take(timed, t.RPC, &l)
		if errors.Is(err, node.ErrUndef) {
			err = cli.WithHint(err, "only Erlang nodes, and Go nodes built with package daemon, report their activity")
		}
		err = remote.Explain(ctx, timed, f.timeout, err)
		cancel()
		if ctx.Err() != nil {
			return nil // Ctrl-C is the normal way to exit
		}
		if err != nil {
			return err
		}
		l.Time = time.Now().UTC().Format(time.RFC3339Nano)
		if err := show(l); err != nil {
			return err
		}
	}
	return nil
}

type topSample struct {
	Time      string       `json:"time" etf:"-"`
	Node      string       `json:"node" etf:"-"`
	Release   string       `json:"otp_release" etf:"release"`
	Uptime    float64      `json:"uptime_s" etf:"uptime"`
	Processes int64        `json:"processes" etf:"processes"`
	Limit     int64        `json:"process_limit" etf:"limit"`
	Ports     int64        `json:"ports" etf:"ports"`
	RunQueue  int64        `json:"run_queue" etf:"run_queue"`
	Memory    memory       `json:"memory" etf:"memory"`
	In        int64        `json:"bytes_in" etf:"in"` // bytes received through all ports since the node started
	Out       int64        `json:"bytes_out" etf:"out"`
	Watched   float64      `json:"watched_s" etf:"-"`
	Busiest   []topProcess `json:"busiest" etf:"busiest"`

	Services []contract.Calls `json:"services,omitempty" etf:"services"` // the services of a Go node that have waiting calls
}

// memory is a node's memory usage, in bytes.
type memory struct {
	Total     int64 `json:"total" etf:"total"`
	Processes int64 `json:"processes" etf:"processes"`
	Atom      int64 `json:"atom" etf:"atom"`
	Binary    int64 `json:"binary" etf:"binary"`
	Code      int64 `json:"code" etf:"code"`
	ETS       int64 `json:"ets" etf:"ets"`
}

// topProcess is one row of the table.
type topProcess struct {
	PID        string `json:"pid" etf:"pid"`
	Name       string `json:"name,omitempty" etf:"name"`
	Initial    string `json:"initial_call" etf:"initial"`
	Current    string `json:"current_function" etf:"current"`
	Reductions int64  `json:"reductions" etf:"reductions"` // reductions executed during the sample
	Memory     int64  `json:"memory" etf:"memory"`
	Binary     int64  `json:"binary" etf:"binary"` // the process's share of the large binaries that it references
	Messages   int64  `json:"messages" etf:"messages"`
}

func topView() output.View[topSample] {
	return output.View[topSample]{
		Line: func(p output.Printer, l topSample) string { return l.text(p) },
		Name: func(l topSample) string { return l.Node },
	}
}

func (l topSample) text(p output.Printer) string {
	release := l.Release // such as go1.26
	if _, err := strconv.Atoi(release); err == nil {
		release = "OTP " + release
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %s  up %v  run queue %d  processes %d of %d  ports %d\n", p.Paint(output.Strong, l.Node),
		release, time.Duration(l.Uptime)*time.Second, l.RunQueue, l.Processes, l.Limit, l.Ports)
	for _, s := range l.Services {
		fmt.Fprintf(&b, "service %s: %d calls wait, %d run\n", s.Name, s.Waiting, s.Running)
	}
	m := l.Memory
	fmt.Fprintf(&b, "memory %s: processes %s, binary %s, ets %s, code %s, atom %s  in %s  out %s\n\n", size(m.Total),
		size(m.Processes), size(m.Binary), size(m.ETS), size(m.Code), size(m.Atom), size(l.In), size(l.Out))
	p.W = &b
	view := output.View[topProcess]{Columns: []output.Column[topProcess]{
		{Head: "PID", Cell: func(c topProcess) string { return c.PID }},
		{Head: "REDUCTIONS", Cell: func(c topProcess) string { return fmt.Sprint(c.Reductions) }, Right: true},
		{Head: "MEMORY", Cell: func(c topProcess) string { return size(c.Memory + c.Binary) }, Right: true},
		{Head: "MESSAGES", Cell: func(c topProcess) string { return fmt.Sprint(c.Messages) }, Right: true},
		{Head: "NAME", Cell: func(c topProcess) string { return health.SourceName(cmp.Or(c.Name, c.Initial)) }},
		{Head: "CURRENT", Cell: func(c topProcess) string { return health.SourceName(c.Current) }},
	}}
	_ = view.List(p, l.Busiest) // writing to a strings.Builder never fails
	return strings.TrimSuffix(b.String(), "\n")
}

// size formats a number of bytes.
func size(n int64) string {
	unit := 0
	for ; n >= 10<<10 && unit < 3; unit++ {
		n >>= 10
	}
	return fmt.Sprint(n) + []string{"B", "KiB", "MiB", "GiB"}[unit]
}

// Terminal control sequences.
const (
	screenBegin = "\x1b[?1049h\x1b[?25l\x1b[?7l" // switch to the alternate screen, hide the cursor, and disable wrapping
	screenEnd   = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	screenHome  = "\x1b[H"
	lineEnd     = "\x1b[K\n" // clears the rest of the line
	screenRest  = "\x1b[J"
)

// draw replaces the text on the terminal.
func (l topSample) draw(p output.Printer) error {
	height := 24
	if f, ok := p.W.(*os.File); ok {
		if _, rows, err := term.GetSize(int(f.Fd())); err == nil && rows > 5 {
			height = rows
		}
	}
	lines := strings.Split(l.text(p), "\n")
	lines = lines[:min(len(lines), height-1)]
	return output.Write(p.W, screenHome+strings.Join(lines, lineEnd)+lineEnd+screenRest)
}
