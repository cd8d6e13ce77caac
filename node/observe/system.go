package observe

import (
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"gonode/etf"
	"gonode/internal/util/procstat"
	"gonode/node/internal/kernel"
)

// memoryKinds lists the categories of the program's memory. The size of a category is the sum of its runtime/metrics
// samples, and the first sample is the part that is in use.
var memoryKinds = []struct {
	name    etf.Atom
	samples []string
}{
	{
		"heap",
		[]string{
			"/memory/classes/heap/objects:bytes", "/memory/classes/heap/unused:bytes", "/memory/classes/heap/free:bytes",
		},
	},
	{"stacks", []string{"/memory/classes/heap/stacks:bytes", "/memory/classes/os-stacks:bytes"}},
	{"runtime", []string{
		"/memory/classes/metadata/other:bytes", "/memory/classes/metadata/mcache/inuse:bytes",
		"/memory/classes/metadata/mcache/free:bytes",
		"/memory/classes/metadata/mspan/inuse:bytes", "/memory/classes/metadata/mspan/free:bytes",
	}},
	{"other", []string{"/memory/classes/other:bytes", "/memory/classes/profiling/buckets:bytes"}},
}

// memory is the size of one category of the program's memory, in bytes.
type memory struct {
	name       etf.Atom
	used, held int64
}

// readMemory returns the total, followed by each category.
func readMemory() []memory {
	all := []memory{{name: "total"}}
	for _, kind := range memoryKinds {
		samples := make([]metrics.Sample, len(kind.samples))
		for i, name := range kind.samples {
			samples[i].Name = name
		}
		metrics.Read(samples)
		m := memory{name: kind.name}
		for i, s := range samples {
			if s.Value.Kind() == metrics.KindUint64 {
				m.held += int64(s.Value.Uint64())
				if i == 0 {
					m.used = m.held
				}
			}
		}
		all[0].used += m.used
		all[0].held += m.held
		all = append(all, m)
	}
	return all
}

// erlangMemory returns the memory usage in the format of erlang:memory/0. All memory in use is reported under the
// "processes" key.
func erlangMemory() etf.List {
	total := readMemory()[0]
	return keywords("total", total.held, "processes", total.used, "ets", 0, "atom", 0, "code", 0, "binary", 0)
}

// runnable returns the number of goroutines that are waiting for a CPU.
func runnable() int64 {
	samples := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples)
	if samples[0].Value.Kind() == metrics.KindUint64 {
		return int64(samples[0].Value.Uint64())
	}
	return 0
}

// uptime returns the number of milliseconds since Serve was called.
func (t *tools) uptime() int64 { return time.Since(t.began).Milliseconds() }

// architecture returns a string such as "linux/amd64".
func architecture() string { return runtime.GOOS + "/" + runtime.GOARCH }

// A Go node has none of these limits, but the tools expect them, so we report values that are plausible for an Erlang node.
const (
	processLimit = 1<<27 - 1
	atomLimit    = 1 << 20
	portLimit    = 1 << 16
)

// maxAtom is the maximum atom length in bytes that every release accepts.
const maxAtom = 255

// processCount returns the number of processes.
func (t *tools) processCount() int64 {
	pids, _ := t.node.Runtime().ProcessList()
	return int64(len(pids) + t.node.Stats().Calls)
}

// systemInfo implements erlang:system_info/1.
func (t *tools) systemInfo(item any) (any, error) {
	for _, pair := range t.sysInfo() {
		if pair, ok := pair.(etf.Tuple); ok && pair[0] == item {
			return pair[1], nil
		}
	}
	switch item {
	case etf.Atom("dirty_cpu_schedulers"), etf.Atom("dirty_io_schedulers"):
		return 0, nil
	case etf.Atom("wordsize"):
		return strconv.IntSize / 8, nil
	}
	return nil, kernel.NoSystemInfo(item)
}

// keywords builds a keyword list from alternating keys and values.
func keywords(pairs ...any) etf.List {
	l := make(etf.List, 0, len(pairs)/2)
	for i := 0; i+1 < len(pairs); i += 2 {
		l = append(l, etf.Tuple{etf.Atom(pairs[i].(string)), pairs[i+1]})
	}
	return l
}

// hostMemory returns the values in /proc/meminfo, in bytes. It is empty on systems other than Linux.
func hostMemory() map[string]int64 {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil
	}
	all := make(map[string]int64)
	for line := range strings.Lines(string(text)) {
		name, rest, _ := strings.Cut(line, ":")
		if fields := strings.Fields(rest); len(fields) == 2 {
			n, _ := strconv.ParseInt(fields[0], 10, 64)
			all[name] = n << 10
		}
	}
	return all
}

// load returns the load averages of the host over 1, 5 and 15 minutes, and whether they are available.
func load() (averages [3]float64, ok bool) {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return averages, false
	}
	fields := strings.Fields(string(text))
	if len(fields) < len(averages) {
		return averages, false
	}
	for i := range averages {
		if averages[i], err = strconv.ParseFloat(fields[i], 64); err != nil {
			return averages, false
		}
	}
	return averages, true
}

// cpuTime returns the CPU time that the program has used and the total that was available, in hundredths of a second.
// used is 0 on systems other than Linux.
func cpuTime(began time.Time) (used, total int64) {
	total = time.Since(began).Milliseconds() / 10 * int64(runtime.GOMAXPROCS(0))
	text, _ := os.ReadFile("/proc/self/stat")
	used = procstat.Parse(string(text)).CPU.Milliseconds() / 10
	return min(used, total), total
}
