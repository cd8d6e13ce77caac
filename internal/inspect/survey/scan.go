package survey

import (
	"context"
	"crypto/x509"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/internal/inspect/health"
)

const (
	scanInterval = 50 * time.Second
	bootWindow   = 10 * time.Second // the length of one run of boot.erl
	longestBoot  = 10 * time.Minute // boot.erl doesn't run on older nodes
)

// scanJob reads data that changes slowly, or that needs a reply from a process on the node.
func scanJob() job {
	return job{
		queries: health.ScanQueries(),
		next: func(n *member) (time.Duration, bool) {
			if n.Scan == nil || n.rescan {
				return 0, true
			}
			// Scan a new node more often, because it may still be starting applications.
			return min(scanInterval, max(pulseInterval, n.Age()/2)), false
		},
		run: func(ctx context.Context, s *Survey, n member) (func(*member), error) {
			found := scanResult{began: time.Now()}
			variables := map[string]any{"Long": health.LongQueue, "Recent": int64(restartQuietTime / time.Second)}
			err := s.evaluate(ctx, n.Name, 0, program("scan"), variables, &found)
			return found.store, err
		},
	}
}

// bootJob has a node scanned as soon as it finishes its start command. Until then, a server such as mix run --no-halt looks like
// a script, whose crash isn't reported.
func bootJob() job {
	return job{
		next: func(n *member) (time.Duration, bool) {
			isScript := n.Scan != nil && n.Scan.Style == health.Script
			if !isScript || n.rescan || n.Age() > longestBoot {
				return never, false
			}
			return firstInterval, false
		},
		run: func(ctx context.Context, s *Survey, n member) (func(*member), error) {
			var status string
			err := s.evaluate(ctx, n.Name, bootWindow, program("boot"), map[string]any{"Window": bootWindow.Milliseconds()}, &status)
			return func(n *member) { n.rescan = n.rescan || status == "started" }, err
		},
	}
}

// scanResult is the result of scan.erl.
type scanResult struct {
	health.Scan
	began      time.Time
	Failed     map[health.Query]string // the reason for each failed query
	Stopping   bool                    // the node is shutting down
	Masters    []gen.PID               // the application masters
	Restarting []struct {              // supervisors that have restarted a child
		PID gen.PID
		Ago int64 // in seconds
	}
	Unchecked []struct{ Name, Why string }         // supervisors below which restarts may go unnoticed
	Groups    []struct{ Limit, Used, Stat string } // the contents of each cgroup's memory files
	Quotas    []string                             // CPU quotas: "50000 100000", "max 100000" or "-1 100000"
	Host      string                               // /proc/meminfo
	Chains    []struct {                           // the certificates for TLS distribution
		File string
		DER  []byte // empty if the file contains no certificate or can't be read
	}
}

func (s *scanResult) store(n *member) {
	n.rescan = false
	if s.Stopping && n.Scan != nil { // keep the previous scan, because this one would show applications as stopped
		n.Ending = health.Stopped
		return
	}
	s.At = time.Now()
	n.StoreScan(s.read(), s.began)
	if len(s.Masters) > 0 { // the application controller doesn't reply while it stops an application
		n.masters = s.Masters
		n.lostMaster = false
	}
	noProc := health.Outcome{State: health.Skipped, Reason: "that needs the /proc of Linux"}
	if s.Files.Limit == 0 {
		n.Record(noProc, health.QueryFiles)
	}
	if s.Host == "" && len(s.Groups) == 0 {
		n.Record(noProc, health.QueryContainer)
	}
	s.storeCertificates(n)
	for query, reason := range s.Failed {
		n.Record(health.Outcome{State: health.Failed, Reason: reason}, query)
	}
	s.storeRestarts(n)
}

func (s *scanResult) storeCertificates(n *member) {
	for _, c := range s.Chains {
		parsed, err := x509.ParseCertificate(c.DER)
		if err != nil {
			n.Record(health.Outcome{State: health.Partial, Reason: "a certificate in " + c.File + " can't be read"}, health.QueryCertificates)
			continue
		}
		n.Scan.Certificates = append(n.Scan.Certificates, health.Certificate{File: c.File, End: parsed.NotAfter})
	}
}

// storeRestarts records the supervisors that restartsJob should watch.
func (s *scanResult) storeRestarts(n *member) {
	// Replace the list only if the scan found restarts, because a supervisor may forget them while restartsJob is running.
	if len(s.Restarting) > 0 {
		n.supervisors = nil
	}
	for _, supervisor := range s.Restarting {
		if ago := time.Duration(supervisor.Ago) * time.Second; ago < restartQuietTime {
			n.supervisors = append(n.supervisors, supervisor.PID)
			n.lastRestart = n.Scan.At.Add(-min(ago, time.Since(n.lastRestart)))
		}
	}
	// A busy or large supervisor is normal, so this is no problem, unlike a query that has failed.
	if len(s.Unchecked) > 0 {
		first := s.Unchecked[0]
		reason := "the supervisor " + health.Module(first.Name) + " " + first.Why
		n.Record(health.Outcome{State: health.Skipped, Reason: reason}, health.QuerySupervisors)
	}
	if n.hasNoRestarts() { // clear any earlier failure of restartsJob
		n.Record(health.Outcome{}, health.QueryRestarts)
	}
}

// read returns the Scan, completed with values parsed from the node's /proc and cgroup files.
func (s *scanResult) read() *health.Scan {
	scan := s.Scan
	scan.Free = 1024 * entry(s.Host, "MemAvailable:")
	total := 1024 * entry(s.Host, "MemTotal:")
	scan.HostMemory = health.Usage{Used: total - scan.Free, Limit: total}
	for _, g := range s.Groups {
		memory, isLimited := cgroupMemory(g.Limit, g.Used, g.Stat)
		if !isLimited {
			continue
		}
		if scan.Container.Limit == 0 || free(memory) < free(scan.Container) {
			scan.Container = memory
			scan.Free = min(scan.Free, free(memory))
		}
	}
	for _, text := range s.Quotas {
		cpus, isLimited := cpuQuota(text)
		if !isLimited {
			continue
		}
		if scan.CPUs == 0 || cpus < scan.CPUs {
			scan.CPUs = cpus
		}
	}
	return &scan
}

func free(u health.Usage) int64 { return u.Limit - u.Used }

// cgroupMemory parses the contents of a cgroup's memory files.
func cgroupMemory(limitFile, usedFile, stat string) (memory health.Usage, isLimited bool) {
	limit, err := strconv.ParseInt(strings.TrimSpace(limitFile), 10, 64)
	if err != nil { // "max"
		return memory, false
	}
	// The limit may be set on a parent cgroup that the node can't see, as on ECS.
	if inherited := entry(stat, "hierarchical_memory_limit"); inherited > 0 {
		limit = min(limit, inherited)
	}
	if limit > math.MaxInt64/2 { // cgroup v1 has a huge number instead of "max"
		return memory, false
	}
	used, _ := strconv.ParseInt(strings.TrimSpace(usedFile), 10, 64)
	// Caches don't count as used, because Linux reclaims them before it kills a process.
	for _, cache := range []string{"inactive_file", "active_file", "slab_reclaimable"} {
		size := max(entry(stat, cache), entry(stat, "total_"+cache))
		used = max(0, used-size)
	}
	return health.Usage{Used: used, Limit: limit}, true
}

// cpuQuota parses a cgroup's CPU quota and period, and returns them as a number of CPUs.
func cpuQuota(text string) (cpus float64, isLimited bool) {
	var quota, period float64
	if _, err := fmt.Sscan(text, &quota, &period); err != nil {
		return 0, false
	}
	if quota > 0 && period > 0 {
		return quota / period, true
	}
	return 0, false
}

// entry returns the number that follows word at the start of a line, or 0.
func entry(text, word string) int64 {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == word {
			n, _ := strconv.ParseInt(fields[1], 10, 64)
			return n
		}
	}
	return 0
}
