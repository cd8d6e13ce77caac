package nodetest

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/node"
	"gonode/strategy"
)

func TestGoNodesAreSplitLikeOtherNodes(t *testing.T) {
	t.Parallel()
	c := NewCluster(t, Form)
	c.Start("a")
	x := c.StartGo("x")
	c.Start("b")
	c.StartGo("y")
	const whole = "a:b,gonode,x,y b:a,gonode,x,y gonode:a,b,x,y x:a,b,gonode,y y:a,b,gonode,x"

	for _, tt := range []struct {
		sides [][]string
		want  string
	}{
		{[][]string{{"a", "x"}, {"b", "y"}}, "a:gonode,x b:gonode,y gonode:a,b,x,y x:a,gonode y:b,gonode"},
		{[][]string{{"a", "x", "gonode"}, {"b", "y"}}, "a:gonode,x b:y gonode:a,x x:a,gonode y:b"},
		{[][]string{{"a", "b"}, {"x"}, {"y", "gonode"}}, "a:b b:a gonode:y x: y:gonode"},
	} {
		c.Split(tt.sides...)
		require.Equal(t, tt.want, connections(t, c))
		require.Error(t, x.Connect(t.Context(), "y@127.0.0.1"))
		require.False(t, ping(t, c, "a", "y"))
		c.AwaitMesh()
		c.Heal()
		require.Equal(t, whole, connections(t, c))
	}
}

func TestGoNodesRestartOnTheirSide(t *testing.T) {
	t.Parallel()
	c := NewCluster(t, func(cfg *node.Config) { cfg.Cookie = "inherited" })
	a := c.Start("a")
	x := c.StartGo("x")
	c.Split([]string{"a", "gonode"}, []string{"x", "late"})

	require.NoError(t, x.Shutdown(t.Context()))
	c.StartGo("x")
	c.Kill("gonode")
	c.StartGo("late")
	require.Equal(t, "a: late:x x:late", connections(t, c))
	require.Same(t, c.StartGo("gonode"), c.Node)
	require.Equal(t, "a:gonode gonode:a late:x x:late", connections(t, c))

	c.Heal()
	require.Equal(t, "a:gonode,late,x gonode:a,late,x late:a,gonode,x x:a,gonode,late", connections(t, c))
	serve(t, c.Node)
	a.Disconnect()
	c.AwaitMesh()
	a.Reconnect()
	a.Call("shop", `"nut"`).Returns(`{:ok, _}`)
}

func TestGoNodeWithOwnTopologyFindsTheOthersItself(t *testing.T) {
	t.Parallel()
	c := NewCluster(t)
	c.Start("a")
	c.StartGo("loner", func(cfg *node.Config) { cfg.Hidden, cfg.Topologies = true, nil })
	c.StartGo("x", func(cfg *node.Config) {
		cfg.Topologies = strategy.Sources(strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			strategy.Send(ctx, out, strategy.Set{Nodes: strategy.Nodes("seed", "gonode@127.0.0.1")})
			<-ctx.Done()
			return nil
		}))
	})
	c.AwaitMesh()
	require.Equal(t, "a:gonode,x gonode:a,loner,x loner:gonode x:a,gonode", connections(t, c))
	require.True(t, ping(t, c, "a", "loner"))
}

func TestStoppedGoNodeSaysGoodbyeAndKilledOneDoesNot(t *testing.T) {
	t.Parallel()
	c := NewCluster(t)
	a := c.Start("a")
	service := etf.ProcessID{Name: "slow", Node: "x@127.0.0.1"}
	for _, tt := range []struct {
		exit   func(string)
		drains bool
		reason string
	}{{c.Stop, true, ":noproc"}, {c.Kill, false, ":noconnection"}} {
		x := c.StartGo("x")
		var drained atomic.Bool
		started, finish := make(chan struct{}), make(chan struct{})
		x.OnDrain(func() {
			drained.Store(true)
			close(finish)
		})
		require.NoError(t, node.Serve(x, "slow", func(ctx context.Context, request any) (any, error) {
			close(started)
			select {
			case <-finish:
			case <-ctx.Done():
			}
			return request, nil
		}))
		monitor := a.Monitor(service)
		call := a.Async(service, "1")
		<-started

		tt.exit("x")
		require.Equal(t, "a:gonode gonode:a", connections(t, c))
		require.Equal(t, tt.drains, drained.Load())
		monitor.Await().Exits(tt.reason)
		if tt.drains {
			call.Await().Returns("{:ok, 1}")
		} else {
			call.Await().Exits("{:nodedown, _}")
		}
	}
}

func TestSplitRefusesNodesThatItCannotCutOff(t *testing.T) {
	t.Parallel()
	c, failure := failingCluster(t)
	outsider := func(name string, mode epmd.Mode) *node.Node {
		n, err := node.Start(t.Context(), node.Config{
			Name: name, Cookie: cookie, Logger: slog.New(slog.DiscardHandler),
			EPMD: mode, EPMDPort: c.launcher.gateway.epmd.Port, Resolve: node.ResolveEPMD(c.launcher.gateway.epmd),
		})
		require.NoError(t, err)
		t.Cleanup(func() { n.Shutdown(context.Background()) })
		return n
	}
	registered := outsider("registered@127.0.0.1", epmd.External)
	connected := outsider("connected@127.0.0.1", epmd.None)
	require.NoError(t, connected.Connect(t.Context(), c.Node.Name()))
	c.await("the connection", c.members[member](), func(ctx context.Context, m member) error {
		return checkConnected(ctx, m, connected.Name())
	})
	for _, name := range []string{registered.Name(), connected.Name(), NewPeer(t, c.Node).Name(), Start(t).Name()} {
		require.Contains(t, failure(func() { c.Split([]string{"go"}, []string{name}) }), name+" is running, but can't be cut off")
	}

	c.StartGo("x")
	require.Contains(t, failure(func() { c.Split([]string{"go"}, []string{"typo"}) }), "x@127.0.0.1 is on no side")
	c.Split([]string{"go"}, []string{"x"})
	require.Contains(t, failure(func() { c.StartGo("y") }), "y@127.0.0.1: it is on no side")
}

func TestNodeOutsideTheClusterIsToldHowToJoin(t *testing.T) {
	t.Parallel()
	err := Start(t).Connect(t.Context(), NewCluster(t).Node.Name())
	require.ErrorIs(t, err, epmd.ErrNotFound)
	require.ErrorContains(t, err, "Cluster.StartGo")
}
