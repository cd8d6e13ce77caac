package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// workload is a function of gonode_bench.erl, or one that is written as MODULE:FUNCTION.
type workload struct {
	function string
	n        int // the argument N, chosen so that a run takes a few tenths of a second
	name     string
	unit     string // us, us each, ms at most, k/s or MiB/s

	callers, maps int // number of concurrent callers, and of maps per call
}

var workloads = []workload{
	{"round_trip", 5000, "round trip", "us", 0, 0},
	{"round_trip_traced", 5000, "round trip with a trace token", "us", 0, 0},
	{"small_in", 200_000, "small messages in", "k/s", 0, 0},
	{"small_out", 200_000, "small messages out", "k/s", 0, 0},
	{"echo_atom", 1000, "64 echo an atom", "k/s", 0, 0},
	{"echo_term", 60, "64 echo 50 maps", "k/s", 0, 0},
	{"binary_in", 300, "1 MiB binaries in", "MiB/s", 0, 0},
	{"binary_out", 300, "1 MiB binaries out", "MiB/s", 0, 0},
	{"call_service", 5000, "call of a service", "us", 0, 0},
	{"call_function", 5000, "call of a function", "us", 0, 0},
	{"calls", 60, "64 call a function of 50 maps", "k/s", 0, 0},
}

// raiseWorkloads call the same function through each of the transports listed in the ways table.
var raiseWorkloads = []workload{
	{"raise_1_map", 4000, "1 caller, 1 map", "k/s", 1, 1},
	{"raise_50_maps", 1500, "1 caller, 50 maps", "k/s", 1, 50},
	{"raise_64_by_1_map", 300, "64 callers, 1 map", "k/s", 64, 1},
	{"raise_64_by_50_maps", 60, "64 callers, 50 maps", "k/s", 64, 50},
}

// streamWorkloads read a stream, or call a function that returns a list.
var streamWorkloads = []workload{
	{"all_items", 300_000, "300,000 maps", "k/s", 0, 0},
	{"first_item", 10, "the first of 300,000 maps", "us", 0, 1},
}

// uploadWorkloads send a stream to a function that counts its items.
var uploadWorkloads = []workload{
	{"upload_chunks", 500, "chunks of 64 KiB", "MiB/s", 0, 0},
	{"upload_maps", 100_000, "maps from a lazy source", "k/s", 0, 0},
	{"upload_list", 300_000, "a list of maps", "k/s", 0, 0},
}

// stallWorkloads time small calls while a reply of 50 MiB is being sent over the same connection.
var stallWorkloads = []workload{
	{"stall_same", 50, "the same service", "ms at most", 0, 0},
	{"stall_other", 50, "another service", "ms at most", 0, 0},
	{"stall_function", 50, "a function", "ms at most", 0, 0},
}

// qualified returns the workload's function with its module.
func (w workload) qualified() string {
	if strings.Contains(w.function, ":") {
		return w.function
	}
	return "gonode_bench:" + w.function
}

// runsWith reports whether a peer has what the workload needs.
func (w workload) runsWith(peer string) bool {
	switch implementation(peer) {
	case "loop": // it supports neither trace tokens nor other calls than those of raiseWorkloads
		return !strings.HasPrefix(w.function, "call") && w.function != "round_trip_traced"
	case "grpcbatch":
		return w.function != "upload_chunks" && w.function != "upload_maps" // it only uploads users that are already in memory
	case "c", "java":
		return slices.Contains([]string{"round_trip", "call_service", "echo_atom", "echo_term"}, w.function)
	}
	return true
}

// ways lists the transports that raiseWorkloads compare: the peer, and its label in the printed table.
var ways = []struct{ peer, name string }{
	{"client:go", "Elixir client → Go service"},
	{"client2:go", "Elixir client with two servers → Go service"},
	{"client:gotls", "Elixir client with TLS → Go service"},
	{"service:go", "`GenServer.call` → Go service"},
	{"service:godelay", "`GenServer.call` with `delay_send` → Go service"},
	{"inline:go", "`GenServer.call` → Go service with `Inline`"},
	{"service:gotls", "`GenServer.call` with TLS → Go service"},
	{"go", "`:erpc.call` → exported Go function"},
	{"client:also", "Elixir client → other version"},
	{"client2:also", "Elixir client with two servers → other version"},
	{"client:alsotls", "Elixir client with TLS → other version"},
	{"service:also", "`GenServer.call` → other version"},
	{"service:alsotls", "`GenServer.call` with TLS → other version"},
	{"inline:also", "`GenServer.call` → other version with `Inline`"},
	{"also", "`:erpc.call` → other version"},
	{"client:loop", "Elixir client → bare Go loop"},
	{"service:loop", "`GenServer.call` → bare Go loop"},
	{"service:beam", "`GenServer.call` → `gen_server`"},
	{"service:beamdelay", "`GenServer.call` with `delay_send` → `gen_server`"},
	{"service:beamtls", "`GenServer.call` with TLS → `gen_server`"},
	{"service:tunedtls", "`GenServer.call` with TLS and a larger `buffer` → `gen_server`"},
	{"service:c", "`GenServer.call` → C node"},
	{"service:cdelay", "`GenServer.call` with `delay_send` → C node"},
	{"service:java", "`GenServer.call` → Jinterface"},
	{"service:javadelay", "`GenServer.call` with `delay_send` → Jinterface"},
	{"port", "`GenServer.call` → Go program as a port"},
	{"httpc:go", "`httpc` with JSON → Go HTTP server"},
	{"minimal:go", "Minimal HTTP client with JSON → Go HTTP server"},
	{"grpc", "Go gRPC client → Go gRPC server"},
}

// comparisons lists the services whose throughput in raiseWorkloads is printed as a multiple of another node's. In each
// comparison, either both nodes use delay_send or neither does.
var comparisons = []struct{ row, way, base string }{
	{"1 caller, 1 map", "client:go", "service:beam"},
	{"1 caller, 1 map", "client:go", "client:loop"},
	{"1 caller, 1 map", "service:go", "service:beam"},
	{"1 caller, 1 map", "service:go", "service:loop"},
	{"64 callers, 1 map", "client2:go", "client:go"},
	{"64 callers, 1 map", "client:go", "service:beam"},
	{"64 callers, 1 map", "client:go", "service:c"},
	{"64 callers, 1 map", "client2:go", "service:beam"},
	{"64 callers, 1 map", "client2:go", "service:c"},
	{"64 callers, 1 map", "service:go", "service:beam"},
	{"64 callers, 1 map", "service:go", "service:c"},
	{"64 callers, 1 map", "service:godelay", "service:cdelay"},
	{"64 callers, 50 maps", "service:go", "service:c"},
	{"64 callers, 1 map", "service:gotls", "service:beamtls"},
	{"64 callers, 50 maps", "service:gotls", "service:beamtls"},
	{"1 caller, 1 map", "inline:go", "service:beam"},
	{"1 caller, 50 maps", "inline:go", "service:c"},
}

// figure is a single measured value.
type figure struct {
	name, unit string
	value      float64
}

// figures converts a workload's result, which is either {P50, P99} round-trip times or {Count, Time}. Times are in
// nanoseconds.
func (w workload) figures(a, b int64) []figure {
	switch perSecond := float64(a) / time.Duration(b).Seconds(); w.unit {
	case "us":
		return []figure{{w.name + " p50", w.unit, float64(a) / 1000}, {w.name + " p99", w.unit, float64(b) / 1000}}
	case "us each":
		return []figure{{w.name, "us", 1e6 / perSecond}}
	case "ms at most":
		return []figure{{w.name, "ms", float64(b) / 1e6}}
	case "k/s":
		return []figure{{w.name, w.unit, perSecond / 1000}}
	default:
		return []figure{{w.name, w.unit, perSecond}}
	}
}

// count returns the number of messages or calls in a run of the workload with the argument n.
func (w workload) count(r result, n int) float64 {
	count := float64(r.a)
	switch { // include the warm-up calls
	case w.unit == "us":
		count = float64(n + n/10)
	case w.callers > 0:
		count += float64(w.callers * (n/10 + 1))
	}
	return count
}

// table holds the results of a set of workloads. It is normally printed with a column for each peer.
type table struct {
	title     string
	peers     []string // all are compared with the first one
	workloads []workload
	memory    bool   // also compare the peak memory
	byPeer    bool   // print a row for each peer instead of a column
	cpu       *table // the CPU time of the same workloads
	wakeups   *table // wakeups of the peer's threads, for workloads with one caller

	rows []figure // names and units, in the order in which they were added
	all  map[cell][]float64
}

type cell struct{ row, peer string }

// newTables returns the tables that have workloads to run.
func newTables(o options) []*table {
	tables := []*table{newTable("workload", append([]string{"beam"}, o.peers...), workloads)}
	tables[0].memory = true
	if o.release >= "27" { // older releases have no JSON encoder
		calls := newTable("calls a second, and CPU time for each", nil, raiseWorkloads)
		calls.byPeer = true
		for _, way := range ways {
			node := implementation(way.peer[strings.Index(way.peer, ":")+1:])
			available := !slices.Contains([]string{"loop", "c", "java", "also", "gotls", "beamtls", "tunedtls", "alsotls"}, node) || o.compares(node)
			if available && (o.ways == nil || o.ways.MatchString(way.name) || o.ways.MatchString(way.peer)) {
				calls.peers = append(calls.peers, way.peer)
			}
		}
		tables = append(tables, calls)
	}
	tables = append(tables, outgoingTable(o))
	items := []string{"go", "list:go", "grpc", "grpcbatch"}
	if o.also != "" {
		items = append(items, "also")
	}
	tables = append(tables, newTable("items", items, streamWorkloads), newTable("upload", []string{"go", "grpc", "grpcbatch"}, uploadWorkloads))
	distant := []string{"1gbit/beam", "1gbit/go"}
	if o.also != "" {
		distant = append(distant, "1gbit/also")
	}
	tables = append(tables, newTable("the slowest small call during a large reply", distant, stallWorkloads))
	tables = append(tables, downloadTables(o)...)
	tables = append(tables, pubSubTable(o), codecTable(o))
	for _, t := range tables {
		t.workloads = slices.DeleteFunc(slices.Clone(t.workloads), func(w workload) bool { return !o.run.MatchString(w.function) })
	}
	return slices.DeleteFunc(tables, func(t *table) bool { return len(t.workloads) == 0 })
}

func newTable(title string, peers []string, workloads []workload) *table {
	return &table{
		title: title, peers: peers, workloads: workloads, all: map[cell][]float64{},
		cpu:     &table{title: "CPU time of both nodes for each message or call", peers: peers, all: map[cell][]float64{}},
		wakeups: &table{title: "threads that the peer wakes for each", peers: peers, all: map[cell][]float64{}},
	}
}

func (t *table) add(peer string, f figure) {
	if !slices.ContainsFunc(t.rows, func(r figure) bool { return r.name == f.name }) {
		t.rows = append(t.rows, f)
	}
	c := cell{f.name, peer}
	t.all[c] = append(t.all[c], f.value)
}

// print writes the table as Markdown.
func (t *table) print(out io.Writer) {
	printHead(out, t.title, t.peers)
	for _, row := range t.rows {
		name := row.name
		if row.unit == "us" || row.unit == "ms" || row.unit == "MiB" {
			name += " (less is better)"
		}
		first := t.all[cell{row.name, t.peers[0]}]
		fmt.Fprintf(out, "| %s | %s %s |", name, format(median(first)), row.unit)
		for _, peer := range t.peers[1:] {
			own := t.all[cell{row.name, peer}]
			if own == nil {
				fmt.Fprint(out, " |")
				continue
			}
			fmt.Fprintf(out, " %s |", ratio(own, first))
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
}

// ratio formats the ratio of the medians of two series, followed by the lowest and highest ratio in any one round.
func ratio(own, base []float64) string {
	var rounds []float64
	for i := range own {
		rounds = append(rounds, own[i]/base[i])
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(own)/median(base), slices.Min(rounds), slices.Max(rounds))
}

// withRange formats the median of a series, followed by its lowest and highest value.
func withRange(values []float64, unit string) string {
	return fmt.Sprintf("%s %s (%s to %s)", format(median(values)), unit, format(slices.Min(values)), format(slices.Max(values)))
}

// printRanges writes the table as Markdown, with each peer's own figures.
func (t *table) printRanges(out io.Writer) {
	printHead(out, t.title, t.peers)
	for _, row := range t.rows {
		fmt.Fprintf(out, "| %s |", row.name)
		for _, peer := range t.peers {
			if own := t.all[cell{row.name, peer}]; own != nil {
				fmt.Fprint(out, " ", withRange(own, row.unit))
			}
			fmt.Fprint(out, " |")
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
}

// printMedians writes the table as Markdown, without comparing the peers.
func (t *table) printMedians(out io.Writer) {
	printHead(out, t.title, t.peers)
	for _, row := range t.rows {
		fmt.Fprintf(out, "| %s |", row.name)
		for _, peer := range t.peers {
			if own := t.all[cell{row.name, peer}]; own != nil {
				fmt.Fprintf(out, " %.1f", median(own))
			}
			fmt.Fprint(out, " |")
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
}

func printHead(out io.Writer, title string, columns []string) {
	fmt.Fprintf(out, "| %s | %s |\n|%s\n", title, strings.Join(columns, " | "), strings.Repeat(" --- |", len(columns)+1))
}

// printByPeer writes a Markdown table with the throughput and the median CPU time of each transport.
func (t *table) printByPeer(out io.Writer) {
	printHead(out, t.title, t.rowNames())
	for _, way := range ways {
		if !slices.Contains(t.peers, way.peer) {
			continue
		}
		fmt.Fprintf(out, "| %s |", way.name)
		for _, row := range t.rows {
			c := cell{row.name, way.peer}
			fmt.Fprintf(out, " %s, %s us |", withRange(t.all[c], "k"), format(median(t.cpu.all[c])))
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
}

// printComparisons writes a Markdown table of the comparisons for which both sides were measured.
func (t *table) printComparisons(out io.Writer) {
	names := map[string]string{}
	for _, way := range ways {
		names[way.peer] = way.name
	}
	var rows string
	for _, c := range comparisons {
		own, base := t.all[cell{c.row, c.way}], t.all[cell{c.row, c.base}]
		if own != nil && base != nil {
			rows += fmt.Sprintf("| %s | %s | %s | %s |\n", c.row, names[c.way], names[c.base], ratio(own, base))
		}
	}
	if rows != "" {
		printHead(out, "workload", []string{"way", "compared with", "ratio"})
		fmt.Fprintln(out, rows)
	}
}

// printVersions writes a Markdown table that compares each way to call with the same way in the version of -also.
func (t *table) printVersions(out io.Writer) {
	var rows string
	for _, way := range ways {
		other := strings.Replace(way.peer, "go", "also", 1)
		if other == way.peer || !slices.Contains(t.peers, way.peer) || !slices.Contains(t.peers, other) {
			continue
		}
		rows += "| " + way.name + " |"
		for _, row := range t.rows {
			rows += " " + ratio(t.all[cell{row.name, way.peer}], t.all[cell{row.name, other}]) + " |"
		}
		rows += "\n"
	}
	if rows != "" {
		printHead(out, "compared with the other version", t.rowNames())
		fmt.Fprintln(out, rows)
	}
}

func (t *table) rowNames() (names []string) {
	for _, row := range t.rows {
		names = append(names, row.name)
	}
	return names
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// format formats a positive number with at least three significant digits.
func format(v float64) string {
	switch {
	case v >= 99.95:
		return fmt.Sprintf("%.0f", v)
	case v >= 9.995:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
