package doctor

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/inspect/health"
	"gonode/node"
	"gonode/node/nodetest"
	"gonode/node/observe"
	"gonode/strategy"
	"gonode/strategy/epmd"
)

func named(name string) func(*node.Config) { return func(c *node.Config) { c.Name = name } }

func hidden(c *node.Config) { c.Hidden = true }

// examine checks the cluster of the targets. It returns the level, check, subject and cause of each finding, except the pings.
func examine(t *testing.T, limit time.Duration, targets ...string) (lines []string, found []Finding) {
	from := nodetest.Start(t, hidden, func(c *node.Config) { c.SetupTime = 3 * time.Second })
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	found = new(Doctor).Cluster(ctx, from, targets)
	found = slices.DeleteFunc(found, func(f Finding) bool { return f.Check == "ping" })
	for _, f := range found {
		lines = append(lines, strings.Join(strings.Fields(f.Level+" "+f.Check+" "+f.Subject+" "+f.Cause), " "))
	}
	return lines, found
}

func TestClusterOfGoNodeIsChecked(t *testing.T) {
	for _, isHidden := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			seed := nodetest.Start(t, named("seed@127.0.0.1"), func(c *node.Config) { c.Hidden = isHidden })
			peer := nodetest.Start(t, named("peer@127.0.0.1"))
			require.NoError(t, observe.Serve(peer, observe.Options{}))
			require.NoError(t, seed.Connect(t.Context(), peer.Name()))
			lines, found := examine(t, 20*time.Second, seed.Name())
			if isHidden {
				require.Equal(t, "note mesh seed@127.0.0.1 hidden", lines[0])
				lines, found = lines[1:], found[1:]
			}
			require.Equal(t, []string{"ok mesh", "ok health"}, lines)
			require.Contains(t, found[0].Text, peer.Name())
			require.Equal(t, !isHidden, strings.Contains(found[0].Text, seed.Name()), "only visible nodes are counted")
			require.Contains(t, found[1].Text, "1 Go node is responding")
		})
	}
}

func TestPeerOfGoNodeThatIsNotCheckedIsNeverOK(t *testing.T) {
	for what, c := range map[string]struct {
		limit   time.Duration
		finding string
	}{
		"it hangs":        {20 * time.Second, "bad health PEER " + health.KindSilent},
		"the time is out": {4 * time.Second, "warn health PEER unchecked"},
	} {
		synctest.Test(t, func(t *testing.T) {
			seed, peer := nodetest.Pair(t, named("seed@127.0.0.1"))
			synctest.Wait() // until seed has finished its side of the handshake
			peer.Suspend()
			lines, _ := examine(t, c.limit, seed.Name())
			require.Equal(t, []string{
				"note mesh " + peer.Name() + " unchecked",
				strings.Replace(c.finding, "PEER", peer.Name(), 1),
				"note health seed@127.0.0.1 unchecked",
			}, lines, what)
		})
	}
}

func TestTargetIsNotBlamedIfTimeIsUpBeforeItsPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, hung := nodetest.Pair(t, hidden)
		healthy := nodetest.Start(t)
		synctest.Wait()
		hung.Suspend()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		found := new(Doctor).Cluster(ctx, from, []string{hung.Name(), healthy.Name()})

		require.Contains(t, found[0].Text, "doesn't respond")
		late := found[1]
		require.Equal(t, healthy.Name(), late.Subject)
		require.Contains(t, late.Text, "time limit")
		require.Contains(t, late.Fix, "--timeout")
		require.Equal(t, LevelBad, late.Level)
		require.ErrorIs(t, late.Err, context.DeadlineExceeded, "the exit code depends on it")
	})
}

func TestPeerOfGoNodeThatCannotBeConnectedIsUnchecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := nodetest.Start(t, named("seed@127.0.0.1"))
		peer := nodetest.Start(t, named("peer@127.0.0.1"))
		require.NoError(t, seed.Connect(t.Context(), peer.Name()))
		require.NoError(t, peer.Addr().(net.Listener).Close())
		lines, found := examine(t, 20*time.Second, seed.Name())
		require.Equal(t, []string{"note mesh peer@127.0.0.1 unchecked", "warn health peer@127.0.0.1 unchecked", "note health seed@127.0.0.1 unchecked"}, lines)
		require.Contains(t, found[1].Why, "can't connect to this node from here")
		require.Contains(t, found[1].Fix, "on a host that can reach it")
	})
}

func TestGapOfGoNodesDoesNotClaimThatTheyCanReachEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := nodetest.Start(t, named("a@127.0.0.1")), nodetest.Start(t, named("b@127.0.0.1"))
		lines, found := examine(t, 20*time.Second, a.Name(), b.Name())
		require.Equal(t, "bad mesh a@127.0.0.1 b@127.0.0.1 mesh_hole", lines[0])
		require.Contains(t, found[0].Text, "couldn't be checked whether")
		require.Contains(t, found[0].Fix, "gonode explain")
	})
}

func TestOtherProgramOnPortOfEPMDIsAWarning(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	d := &Doctor{EPMDPort: silent.Addr().(*net.TCPAddr).Port, StepTimeout: 10 * time.Millisecond}
	f := d.localEPMD(t.Context())
	require.Equal(t, LevelWarn, f.Level)
	require.Contains(t, f.Text, "timed out")
}

func TestSeparateTopologiesNeedNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var topologies []strategy.Source
		for _, name := range []string{"shop", "jobs"} {
			n := nodetest.Start(t, func(c *node.Config) { c.MeshInterval = -1 })
			topologies = append(topologies, strategy.Source{Name: name, Strategy: &epmd.Strategy{Nodes: []string{n.Name()}}})
		}
		seed := nodetest.Start(t, func(c *node.Config) { c.Topologies = topologies })
		require.NoError(t, seed.Discovery().WaitMembers(t.Context(), 2))
		lines, found := examine(t, 20*time.Second, seed.Name())
		require.Equal(t, "ok mesh", lines[0])
		require.Contains(t, found[0].Text, "the nodes of each topology")
	})
}

func TestRemedyForUnreachableEPMDBlamesDNSOnlyForHostNames(t *testing.T) {
	for to, blamesDNS := range map[string]bool{"b@10.0.0.3": false, "b@fd00::3": false, "b@db1.example.org": true} {
		fix := fixUnreachableEPMD("a@10.0.0.2", to)
		require.Contains(t, fix, "firewall or missing route", to)
		require.Equal(t, blamesDNS, strings.Contains(fix, "DNS"), to)
	}
}
