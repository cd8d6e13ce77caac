package pg

import (
	"cmp"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/nodetest"
)

// TestMembersTypeBehavesLikePlainSlice applies the same random changes to the members type and to a slice, and compares the
// results.
func TestMembersTypeBehavesLikePlainSlice(t *testing.T) {
	var m members
	var want []gen.PID
	random := rand.New(rand.NewPCG(1, 2))
	sorted := func(pids []gen.PID) []gen.PID {
		return slices.SortedFunc(slices.Values(pids), func(a, b gen.PID) int { return cmp.Compare(a.ID, b.ID) })
	}
	for range 10_000 {
		pid := gen.PID{Node: "a@h", ID: random.Uint64N(5)}
		if random.IntN(2) == 0 {
			m.add(pid)
			want = append(want, pid)
			continue
		}
		i := slices.Index(want, pid)
		require.Equal(t, i >= 0, m.remove(pid))
		if i >= 0 {
			want = slices.Delete(want, i, i+1)
		}
		require.True(t, slices.Equal(sorted(want), sorted(m.list())), "want %v", want)
		require.Len(t, want, m.len())
	}
}

// BenchmarkLeave removes a process from a group that it has joined many times. The time per operation must not grow with
// the number of joins:
//
//	go test -run '^$' -bench Leave -benchtime 2000x ./pg
//	go test -run '^$' -bench Leave -benchtime 200000x ./pg
func BenchmarkLeave(b *testing.B) {
	n := nodetest.Start(b)
	s, err := Open(n, "pg")
	require.NoError(b, err)
	box, err := n.Mailbox("")
	require.NoError(b, err)
	require.NoError(b, s.Join("team", slices.Repeat([]gen.PID{box.PID()}, b.N)...))
	b.ResetTimer()
	for range b.N {
		s.Leave("team", box.PID())
	}
	require.Empty(b, s.Members("team"))
}

// crowd opens a scope whose group "team" has the given number of members. One of them has joined twice.
func crowd(t testing.TB, size int) *Scope {
	s, err := Open(nodetest.Start(t), "pg")
	require.NoError(t, err)
	pids := []gen.PID{{Node: "a@h"}}
	for i := range size - 1 {
		pids = append(pids, gen.PID{Node: "a@h", ID: uint64(i)})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.change(s.group(etf.KeyOf("team"), "team"), pids, nil)
	return s
}

func TestPickGivesEachJoinTheSameChance(t *testing.T) {
	s := crowd(t, 4)
	var picks [3]int
	for range 20_000 {
		pid, err := s.Pick(t.Context(), "team")
		require.NoError(t, err)
		picks[pid.ID]++
	}
	require.InDeltaSlice(t, []int{10_000, 5000, 5000}, picks[:], 700) // ten standard deviations
}

func TestPickDoesNotCopyTheGroup(t *testing.T) {
	s := crowd(t, 10_000)
	const picks = 1000
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range picks {
		_, err := s.Pick(t.Context(), "team")
		require.NoError(t, err)
	}
	runtime.ReadMemStats(&after)
	require.Less(t, int(after.TotalAlloc-before.TotalAlloc)/picks, 10_000, "bytes for each pick")
}

func BenchmarkPick(b *testing.B) {
	s := crowd(b, 10_000)
	for b.Loop() {
		if _, err := s.Pick(b.Context(), "team"); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkChurn lets a member of a large group leave and join again.
func BenchmarkChurn(b *testing.B) {
	s := crowd(b, 10_000)
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[etf.KeyOf("team")]
	for i := 0; b.Loop(); i++ {
		pid := []gen.PID{{Node: "a@h", ID: uint64(i % 9000)}}
		s.change(g, nil, pid)
		s.change(g, pid, nil)
	}
}
