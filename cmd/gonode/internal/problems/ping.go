package problems

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/cluster"
	"gonode/cmd/gonode/internal/remote"
	"gonode/dist"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/util/pace"
	"gonode/node"
)

// pong is the result of one ping.
type pong struct {
	Node  string   `json:"node"`
	OK    bool     `json:"ok"`
	RTT   *float64 `json:"rtt_ms,omitempty"` // excludes the time to connect
	Step  string   `json:"step,omitempty"`   // the step that failed: name, address, connect, handshake or ping
	Error string   `json:"error,omitempty"`
	Exit  int      `json:"exit"` // the exit code for Error

	Summary *summary `json:"summary,omitempty"` // only set for the last of several pings
}

func (l *pong) setError(err error) {
	l.Error = err.Error()
	l.Exit = cli.ExitCode(err)
	l.Step = "ping"
	if e, ok := errors.AsType[*node.ConnectError](err); ok {
		l.Step = string(e.Stage)
	}
}

// summary holds statistics of the round-trip times, in milliseconds.
type summary struct {
	Count int     `json:"count"`
	Min   float64 `json:"min_ms"`
	P50   float64 `json:"p50_ms"`
	P99   float64 `json:"p99_ms"`
	Max   float64 `json:"max_ms"`
}

// Ping returns the command that checks whether a node responds.
func Ping(a *cli.App) *cobra.Command {
	var f remote.Flags
	var out cli.OutputFlags
	var timeout, interval time.Duration
	count := 1
	cmd := &cobra.Command{
		Use:   "ping [NODE]",
		Short: "Check that a node is reachable",
		Long: "Connect to a node and ping it, as net_adm:ping/1 does. On failure, the exit code is 3 if the node is\n" +
			"unreachable, 4 if it refuses the connection, and 5 on a timeout. To find the cause, use gonode doctor.\n\n" +
			"Without NODE, ping the local Go node.\n\n" +
			"With -c, ping several times and print the minimum, median, 99th percentile and maximum at the end." + cluster.LocalHelp,
		Example: "  gonode ping a@127.0.0.1\n  gonode ping\n  gonode ping a@db1.example.org -c 1000 --interval 1ms",
		Args:    cli.Takes("NODE", 0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p := &pinger{app: a, flags: &f, target: "gonode run", timeout: timeout}
			if len(args) > 0 {
				p.target = args[0]
			} else {
				var err error
				if p.local, err = cluster.Local(a, f.Name); err != nil {
					return fmt.Errorf("ping: %w", err)
				}
			}
			defer p.Close()
			err := p.run(cmd.Context(), count, interval, view().Stream(out.Printer(a)))
			if errors.Is(err, cli.ErrInterrupted) {
				return fmt.Errorf("ping %s: %w", p.target, err)
			}
			return err
		},
	}
	fs := cmd.Flags()
	cli.AddValue(fs, &count, cli.ParseCount, cli.Flag{
		Name:    "count",
		Short:   "c",
		Type:    "number",
		Default: "1",
		Help:    "number of pings",
	})
	cli.AddPeriod(fs, &interval, "interval", time.Second, "interval between pings")
	cli.AddPeriod(fs, &timeout, "timeout", 8*time.Second, "timeout for each ping, including the time to connect")
	out.Add(fs)
	f.Add(fs, cluster.NameUsage)
	return cmd
}

// pinger pings a node. It reconnects after a failure.
type pinger struct {
	app     *cli.App
	flags   *remote.Flags
	target  string
	timeout time.Duration
	local   func(context.Context) (string, error) // queries the local gonode run; nil if a node was given
	remote.Target
}

// run sends count pings, and returns the first error.
func (p *pinger) run(ctx context.Context, count int, interval time.Duration, out *output.Stream[pong]) error {
	var first error
	var times []float64
	for i := range count {
		if i > 0 {
			pace.Sleep(ctx, interval)
		}
		rtt, err := p.ping(ctx)
		line := pong{Node: p.target}
		switch {
		case ctx.Err() != nil:
			return cli.ErrInterrupted
		case err == nil:
			times = append(times, rtt)
			line.OK, line.RTT = true, &rtt
		default:
			err = fmt.Errorf("ping %s: %w", p.target, err)
			p.app.Report(err)
			line.setError(err)
			if first == nil {
				first = &cli.ReportedError{Err: err}
			}
		}
		if i == count-1 && len(times) > 1 {
			line.Summary = summarize(times)
		}
		if err := out.Write(line); err != nil {
			return cmp.Or(first, err)
		}
	}
	return first
}

// ping returns the round-trip time in milliseconds.
func (p *pinger) ping(ctx context.Context) (float64, error) {
	timed, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	defer p.app.Busy("waiting for %s", p.target)()
	if p.local != nil {
		began := time.Now()
		name, err := p.local(timed)
		if err == nil {
			p.target = name
		}
		return float64(time.Since(began).Microseconds()) / 1000, remote.Explain(ctx, timed, p.timeout, err)
	}
	if p.From == nil {
		t, err := p.flags.Open(timed, p.app, p.target, p.timeout)
		if err != nil {
			return 0, err
		}
		p.Target = t
		p.target = t.Name
	}
	rtt, err := p.From.Ping(timed, p.target)
	if err = remote.Explain(ctx, timed, p.timeout, err); err != nil {
		if cli.ExitCode(err) == cli.ExitTimeout && p.From.PeerLacks(p.target, dist.FlagSpawn) {
			err = cli.WithHint(err, "the node accepts connections, but a C node only responds to pings if its program does")
		}
		p.Close()
	}
	return float64(rtt.Microseconds()) / 1000, err
}

func view() output.View[pong] {
	return output.View[pong]{
		Line: func(p output.Printer, l pong) string {
			text := ""
			if l.OK {
				text = fmt.Sprintf("%s from %s: %.2f ms", p.Paint(output.Good, "pong"), l.Node, *l.RTT)
			}
			if s := l.Summary; s != nil {
				text += fmt.Sprintf("\n%d answers: min %.2f, p50 %.2f, p99 %.2f, max %.2f ms", s.Count, s.Min, s.P50, s.P99, s.Max)
			}
			return text
		},
		Name: func(l pong) string {
			if !l.OK {
				return ""
			}
			return l.Node
		},
	}
}

// summarize computes the statistics of times, which must not be empty. It sorts times in place.
func summarize(times []float64) *summary {
	slices.Sort(times)
	percentile := func(n int) float64 { return times[(len(times)*n+99)/100-1] }
	return &summary{Count: len(times), Min: times[0], P50: percentile(50), P99: percentile(99), Max: times[len(times)-1]}
}
