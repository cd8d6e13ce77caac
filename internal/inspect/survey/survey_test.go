package survey

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/format/contract"
	"gonode/internal/inspect/health"
	"gonode/internal/testkit/testenv"
	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/node/nodetest"
)

// Tests that need an Erlang node are in integration/inspect.

func TestMain(m *testing.M) { testenv.Main(m) }

func TestPeriodicNodeStatisticsAreDecoded(t *testing.T) {
	raw := func(text string) etf.Raw {
		term, err := etf.ParseText(text)
		require.NoError(t, err)
		data, err := etf.Marshal(term)
		require.NoError(t, err)
		var r etf.Raw
		require.NoError(t, etf.Unmarshal(data, &r))
		return r
	}
	begin := time.Unix(1000, 0)
	end := begin.Add(20 * time.Millisecond)
	var results []etf.Raw
	for _, text := range []string{
		"20000", "1048576", "100", "262144", "10", "65536", "2", "5", "[{total, 40000000}, {processes, 3000}, {ets, 1000000}, {binary, 2000}]", "1007000000", "827000000", "8000", "-2000", "1000",
		`{ok, <<"12 (beam (x) smp) S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0 5">>}`, "['b@h']", "['c@h']",
	} {
		results = append(results, raw(text))
	}
	r := read(results, begin, end)
	require.Equal(t, health.Usage{Used: 20000, Limit: 1 << 20}, r.Atoms)
	require.Equal(t, int64(5), r.Waiting)
	require.Equal(t, []int64{40e6, 1e6, 2000, 3000}, []int64{r.Memory, r.Tables, r.Binaries, r.Heaps})
	require.Equal(t, 7*time.Second-10*time.Millisecond, r.Clock)
	require.Equal(t, -3*time.Minute, r.Own)
	require.Equal(t, begin.Add(10*time.Millisecond-10*time.Second), r.Started)
	require.Equal(t, 3*time.Second, r.CPU)
	require.Equal(t, []string{"b@h"}, r.visible)
	require.Equal(t, []string{"c@h"}, r.hidden)

	results[9], results[14] = raw("1000005000"), raw("{error, enoent}")
	r = read(results[:15], begin, end)
	require.Zero(t, r.Clock, "the difference is within the round-trip time")
	require.Zero(t, r.CPU)
	require.Zero(t, read(nil, begin, end).Atoms)
}

func TestMissingConnectionsAreReportedAfterGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alone := func(c *node.Config) { c.MeshInterval = -1 }
		from := nodetest.Start(t, alone)
		a := nodetest.Start(t, alone, func(c *node.Config) { c.Name = "a@127.0.0.1" }) // a gap is sorted by name
		b := nodetest.Start(t, alone, func(c *node.Config) { c.Name = "b@127.0.0.1" })
		hidden := nodetest.Start(t, alone, func(c *node.Config) { c.Hidden = true })
		for _, n := range []*node.Node{a, b, hidden} {
			require.NoError(t, from.Connect(t.Context(), n.Name()))
		}
		s := New(Config{Node: from})
		gaps := func() []health.Gap {
			s.pulse(t.Context())
			c, _, _ := s.Cluster()
			return c.Gaps
		}
		require.Empty(t, gaps())
		time.Sleep(10 * time.Second)
		require.Empty(t, gaps(), "the nodes may reconnect")
		require.Equal(t, confirmInterval, s.interval())
		time.Sleep(12 * time.Second)
		require.Equal(t, []health.Gap{{Nodes: []string{a.Name()}, Others: []string{b.Name()}}}, gaps())
		require.NoError(t, a.Connect(t.Context(), b.Name()))
		require.Empty(t, gaps())
	})
}

func TestCanceledPulseDoesNotMarkMembersAsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := nodetest.Start(t, func(c *node.Config) { c.Hidden = true })
		gateway, other := nodetest.Pair(t)
		synctest.Wait()
		s := New(Config{Node: from, Seed: gateway.Name()})
		stateAfterPulse := func(ctx context.Context) health.State {
			s.pulse(ctx)
			return s.nodes[other.Name()].Outcomes[health.QueryPulse].State
		}
		require.Equal(t, health.Done, stateAfterPulse(t.Context()))

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		require.Equal(t, health.Done, stateAfterPulse(canceled))
	})
}

func TestMemoryLimitIsReadFromCgroupV1AndV2(t *testing.T) {
	type group = struct{ Limit, Used, Stat string }
	const host = "MemTotal:       2000 kB\nMemAvailable:   1000 kB\n"
	for _, tt := range []struct {
		name   string
		groups []group
		want   health.Usage
		free   int64
	}{
		{"no limit", []group{{"max\n", "500\n", ""}}, health.Usage{}, 1024000},
		{"no limit in version 1", []group{{"9223372036854771712\n", "500\n", ""}}, health.Usage{}, 1024000},
		{"no files", []group{{"", "", ""}}, health.Usage{}, 1024000},
		{"a limit", []group{{"", "", ""}, {"1000\n", "900\n", "anon 7\ninactive_file 300\n"}}, health.Usage{Used: 600, Limit: 1000}, 400},
		{"file cache", []group{{"1000\n", "990\n", "inactive_file 0\nactive_file 900\n"}}, health.Usage{Used: 90, Limit: 1000}, 910},
		{"a parent is fuller", []group{{"1000\n", "100\n", ""}, {"5000\n", "4900\n", ""}}, health.Usage{Used: 4900, Limit: 5000}, 100},
		{"an inherited limit", []group{{"9223372036854771712\n", "990\n", "hierarchical_memory_limit 1000\n"}}, health.Usage{Used: 990, Limit: 1000}, 10},
		{"a limit in version 1", []group{{"1000\n", "900\n", "inactive_file 0\ntotal_inactive_file 200"}}, health.Usage{Used: 700, Limit: 1000}, 300},
	} {
		scan := (&scanResult{Groups: tt.groups, Host: host}).read()
		require.Equal(t, tt.want, scan.Container, tt.name)
		require.Equal(t, tt.free, scan.Free, tt.name)
	}
}

func TestLowestCPUQuotaApplies(t *testing.T) {
	for want, quotas := range map[float64][]string{
		0:    {"", "max 100000\n", "-1\n 100000\n", " "},
		0.05: {"5000 100000\n", "max 100000\n"},
		1.5:  {"200000\n 100000\n", "150000\n 100000\n"},
	} {
		require.Equal(t, want, (&scanResult{Quotas: quotas}).read().CPUs, quotas)
	}
}

func TestSurveyInsideSharesResultAcrossCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, shop := nodetest.Start(t), nodetest.Start(t)
		var samples atomic.Int64
		require.NoError(t, shop.Export(contract.Module, contract.TopFunc, func(_ string, _, wait int) contract.Top {
			samples.Add(1)
			time.Sleep(time.Duration(wait) * time.Millisecond)
			return contract.Top{Busiest: []contract.Process{{Name: "'Elixir.Shop.Orders'", Memory: 7}}}
		}))
		require.NoError(t, from.Connect(t.Context(), shop.Name()))
		s := New(Config{Node: from})
		s.pulse(t.Context())
		call := func(int) {
			found, err := s.Inside(t.Context(), shop.Name())
			assert.NoError(t, err)
			assert.Equal(t, []health.Process{{Name: "Shop.Orders", Memory: 7}}, found.Largest)
		}
		pace.Each(100, 10, call)
		require.Equal(t, int64(2), samples.Load(), "by memory, and by work")
		time.Sleep(topInterval)
		call(0)
		require.Equal(t, int64(4), samples.Load())

		_, err := s.Inside(t.Context(), "other@h")
		require.ErrorIs(t, err, ErrNoMember)
	})
}

func TestExpensiveJobsDoNotRunOnHealthyNode(t *testing.T) {
	s := New(Config{Node: nodetest.Start(t)})
	n := &member{Node: health.Node{Name: "a@h", Pulses: []health.Pulse{{Processes: health.Usage{Used: 50}}}}}
	s.mu.Lock()
	s.dispatch(t.Context(), n)
	var running []bool
	for _, p := range n.jobs {
		running = append(running, p.running)
	}
	s.mu.Unlock()
	s.running.Wait()
	const names = "watch, scan, sample, restarts, owners, Go, shutdown, ending, boot"
	require.Equal(t, []bool{true, true, true, false, false, false, true, true, false}, running, names)
}

// A connection would halt the node.
func TestNodeAtProcessLimitIsNotConnectedTo(t *testing.T) {
	err := relayedError(&node.Exception{Class: "error", Reason: etf.Tuple{gen.Atom("erpc"), gen.Atom("system_limit")}})
	require.NotErrorIs(t, err, errSilent, "explainSilence connects")

	s := New(Config{Seed: "web@h"})
	n := &member{Node: health.Node{Name: "jobs@h"}}
	answered := &response{pulseResult: pulseResult{Pulse: health.Pulse{Processes: health.Usage{Used: 1000, Limit: 1024}}}}
	s.store(t.Context(), n, answered)
	require.True(t, s.canTakeOver(n))
	s.store(t.Context(), n, &response{err: err})
	require.False(t, s.canTakeOver(n))
	s.store(t.Context(), n, answered)
	require.True(t, s.canTakeOver(n))
}

func TestProcessLimitOfGatewayIsNotBlamedOnMember(t *testing.T) {
	err := relayedError(&node.ExitReason{Term: gen.Atom("system_limit")})
	require.NotErrorIs(t, err, errSilent, "explainSilence connects")
	n := &member{}
	New(Config{Seed: "web@h"}).store(t.Context(), n, &response{err: err})
	require.False(t, n.IsAtLimit())
}

func TestQueriesWithoutDataAreMarkedFailedOrSkipped(t *testing.T) {
	var n member
	(&scanResult{Failed: map[health.Query]string{health.QueryFiles: "the query timed out"}}).store(&n)
	require.Equal(t, health.Failed, n.Outcomes[health.QueryFiles].State)
	(&scanResult{}).store(&n)
	require.Equal(t, health.Skipped, n.Outcomes[health.QueryFiles].State)
	require.Equal(t, health.Skipped, n.Outcomes[health.QueryContainer].State)
}

func TestQueryForRestartsIsMarkedFailedUntilRestartsStop(t *testing.T) {
	n := &member{supervisors: []gen.PID{{}}, lastRestart: time.Now().Add(-countTime)}
	j, p := jobs()[restartsIndex], &n.jobs[restartsIndex]
	n.finish(j, p, nil, errSilent)
	_, needed := j.next(n)
	require.True(t, needed, "the verdict waits for the second attempt")
	n.finish(j, p, nil, errSilent)
	(&scanResult{}).store(n)
	require.Equal(t, health.Failed, n.Outcomes[health.QueryRestarts].State)

	n.lastRestart = time.Now().Add(-2 * restartQuietTime)
	(&scanResult{}).store(n)
	require.Equal(t, health.Done, n.Outcomes[health.QueryRestarts].State)
}

func TestFirstErrorCountingPeriodFitsWithinTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		s.singleRun = true
		for timeout, want := range map[time.Duration]time.Duration{time.Minute: ErrorPeriod, 3 * time.Second: 1500 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			require.Equal(t, want, s.firstWindow(ctx))
			cancel()
		}
	})
}
