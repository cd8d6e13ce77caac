package observe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"gonode/etf"
	"gonode/internal/util/safe"
	"gonode/node"
)

// For each open page with charts, LiveDashboard asks this supervisor on the selected node to start a process. On a Go
// node, a single process serves all pages.
const supervisor = "Elixir.Phoenix.LiveDashboard.DynamicSupervisor"

const (
	chartInterval = time.Second
	maxPages      = 100
	maxCharts     = 1000 // per page
	maxChartNodes = 4096
)

// page is an open dashboard page with charts.
type page struct {
	viewer etf.PID
	charts []chart
}

// chart corresponds to a Telemetry.Metrics struct in the dashboard's list of metrics.
type chart struct {
	Name []etf.Atom
	Unit any
	Tags []etf.Atom
}

// allowCharts lets a node request charts. It is called once the node has passed the permission check for a
// LiveDashboard function.
func (t *tools) allowCharts(peer etf.Atom) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.chartNodes) >= maxChartNodes {
		clear(t.chartNodes) // each node is added again when it next renders a page
	}
	t.chartNodes[peer] = struct{}{}
}

func (t *tools) chartsAllowed(peer etf.Atom) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.chartNodes[peer]
	return ok
}

// serveMetrics starts the process that sends values to pages.
func (t *tools) serveMetrics() error {
	box, err := t.node.Mailbox(supervisor)
	if err != nil {
		return err
	}
	go t.sendMetrics(box) // exits when the node stops
	return nil
}

func (t *tools) sendMetrics(box *node.Mailbox) {
	pages := make(map[etf.Ref]page)
	next := time.Now()
	for {
		var m node.Message
		var err error
		if len(pages) > 0 {
			m, err = receiveUntil(box, next)
		} else {
			m, err = box.Receive(context.Background())
		}
		switch body := m.Body.(type) {
		case *node.Request:
			_ = body.Reply(t.open(box, pages, m.From, body.Body)) // the caller may be gone
		case node.Down:
			delete(pages, body.Ref)
		}
		if errors.Is(err, node.ErrMailboxClosed) {
			return
		}
		if now := time.Now(); !now.Before(next) {
			next = now.Add(chartInterval)
			values := t.values()
			for _, p := range pages {
				p.send(box, values, now)
			}
		}
	}
}

// parsePage parses the request to open a page: {start_child, {{_, start_link, [{Viewer, Metrics}]}, _, _, _, _}}.
func parsePage(request any) (p page, ok bool) {
	var r struct {
		_     struct{} `etf:"tuple=start_child"`
		Child etf.Tuple
	}
	if err := etf.Convert(request, &r); err != nil || len(r.Child) == 0 {
		return p, false
	}
	var start struct {
		_        struct{} `etf:"tuple"`
		Module   etf.Atom
		Function etf.Atom
		Args     []struct {
			_      struct{} `etf:"tuple"`
			Viewer etf.PID
			Charts []any
		}
	}
	if err := etf.Convert(r.Child[0], &start); err != nil || len(start.Args) != 1 {
		return p, false
	}
	arg := start.Args[0]
	if len(arg.Charts) > maxCharts {
		return p, false
	}
	p.viewer = arg.Viewer
	for _, m := range arg.Charts {
		var c chart
		_ = etf.Convert(m, &c) // an unrecognized metric gets an empty chart
		p.charts = append(p.charts, c)
	}
	return p, true
}

// open handles the request to open a page.
func (t *tools) open(box *node.Mailbox, pages map[etf.Ref]page, from etf.PID, request any) any {
	refused := func(reason string) any { return etf.Tuple{etf.Atom("error"), etf.Atom(reason)} }
	p, ok := parsePage(request)
	switch {
	case !ok:
		return refused("badarg")
	case !t.chartsAllowed(from.Node):
		return refused("not_allowed")
	case len(pages) >= maxPages:
		return refused("max_children")
	}
	ctx, cancel := context.WithTimeout(context.Background(), chartInterval)
	defer cancel()
	ref, err := box.Monitor(ctx, p.viewer)
	if err != nil {
		return refused("noproc")
	}
	pages[ref] = p
	return etf.Tuple{etf.Atom("ok"), box.PID()}
}

// values returns all metrics, keyed by their LiveDashboard names with underscores in place of dots.
func (t *tools) values() map[string][]Metric {
	total := readMemory()[0]
	waiting := float64(runnable())
	all := []Metric{
		{Name: "vm_memory_total_bytes", Value: float64(total.held)},
		{Name: "vm_memory_processes_bytes", Value: float64(total.used)},
		{Name: "vm_total_run_queue_lengths_total", Value: waiting}, {Name: "vm_total_run_queue_lengths_cpu", Value: waiting},
		{Name: "vm_total_run_queue_lengths_io", Value: 0},
	}
	all = append(all, t.programMetrics()...)
	values := make(map[string][]Metric)
	for _, m := range all {
		values[m.Name] = append(values[m.Name], m)
		if short := strings.TrimSuffix(strings.TrimSuffix(m.Name, "_bytes"), "_seconds"); short != m.Name {
			values[short] = append(values[short], m)
		}
	}
	return values
}

// programMetrics calls Options.Metrics. It returns nil if that function is unset, panics or times out.
func (t *tools) programMetrics() []Metric {
	if t.Metrics == nil {
		return nil
	}
	found := make(chan []Metric, 1) // buffered, because the function may return after the timeout
	err := t.metricsGate.Run(metricsTime, func() error {
		found <- t.Metrics()
		return nil
	})
	safe.Log(t.node.Logger(), "observe.Options.Metrics", err)
	select {
	case values := <-found:
		return values
	default:
		return nil
	}
}

// metricsTime is the timeout for Options.Metrics.
const metricsTime = 5 * time.Second

// send sends the values to a page: {telemetry, [{Index, Label, Value, Microseconds}]}.
func (p *page) send(box *node.Mailbox, values map[string][]Metric, now time.Time) {
	entries := etf.List{}
	for i, c := range p.charts {
		parts := make([]string, len(c.Name))
		for i, part := range c.Name {
			parts[i] = string(part)
		}
		lines := c.lines(values[strings.Join(parts, "_")])
		for _, tags := range slices.Sorted(maps.Keys(lines)) {
			var label any = null
			if tags != "" {
				label = tags
			}
			entries = append(entries, etf.Tuple{i, label, lines[tags], now.UnixMicro()})
		}
	}
	if len(entries) > 0 {
		_ = box.Send(context.Background(), p.viewer, etf.Tuple{etf.Atom("telemetry"), entries})
	}
}

// lines returns the current value of each line in the chart, keyed by its label. There is one line for each combination
// of tag values. Metrics that have the same tag values are summed.
func (c *chart) lines(metrics []Metric) map[string]float64 {
	lines := make(map[string]float64)
	for _, m := range metrics {
		var tags []string
		for _, tag := range c.Tags {
			if value, ok := m.Labels[string(tag)]; ok {
				tags = append(tags, value)
			}
		}
		lines[strings.Join(tags, " ")] += m.Value * scale(m.Name, c.Unit)
	}
	return lines
}

// scale returns the factor that converts a metric's unit to a chart's unit.
func scale(name string, unit any) float64 {
	atom, _ := unit.(etf.Atom)
	var factors map[etf.Atom]float64
	switch {
	case strings.HasSuffix(name, "_bytes"):
		factors = map[etf.Atom]float64{"kilobyte": 1e-3, "megabyte": 1e-6, "gigabyte": 1e-9}
	case strings.HasSuffix(name, "_seconds"):
		factors = map[etf.Atom]float64{"millisecond": 1e3, "microsecond": 1e6, "nanosecond": 1e9}
	}
	if f, ok := factors[atom]; ok {
		return f
	}
	return 1
}
