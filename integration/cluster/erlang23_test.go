package cluster

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// startErlang23Node starts ergo@127.0.0.1, which has the flags of Ergo's erlang23 protocol. It accepts connections, and
// has no processes. As that protocol does, it responds to a monitor with the reason 'DOWN', and ignores spawn requests.
func startErlang23Node(t *testing.T, c *harness.Cluster) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	self := epmd.Node{Name: "ergo", Port: uint16(ln.Addr().(*net.TCPAddr).Port)}
	registration, err := epmd.Register(t.Context(), self, epmd.RegisterOptions{Mode: epmd.External, Port: c.EPMD.Port})
	require.NoError(t, err)
	var tasks sync.WaitGroup
	t.Cleanup(func() {
		registration.Close()
		ln.Close()
		tasks.Wait()
	})
	serve := func(nc net.Conn) {
		defer nc.Close()
		acceptor := handshake.Acceptor{
			Self:   dist.Hello{Name: "ergo@127.0.0.1", Flags: 0xd03877fbd, Creation: 77},
			Cookie: harness.Cookie,
		}
		result, err := acceptor.Handshake(t.Context(), nc)
		if err != nil {
			return
		}
		conn := dist.NewConn(nc, result, dist.Config{})
		defer context.AfterFunc(t.Context(), func() { conn.Abort(nil) })()
		_ = conn.Serve(func(s *dist.Signal) error {
			if s.Kind != dist.KindMonitor {
				return nil
			}
			return conn.Post(&dist.Signal{Kind: dist.KindDown, FromName: s.ToName, To: s.From, Ref: s.Ref, Message: etf.Atom("DOWN")})
		})
	}
	tasks.Go(func() { // exits when ln is closed
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			tasks.Go(func() { serve(nc) }) // exits when the test ends
		}
	})
}

func TestCommandsDoNotTakeErlang23NodeForHungBEAM(t *testing.T) {
	releases := needs.Erlang(t)
	t.Parallel()
	c := harness.NewCluster(t, releases[len(releases)-1])
	startErlang23Node(t, c)
	harness.Eval(t, c.Beam("a"), "true", "net_kernel:connect_node('ergo@127.0.0.1')")
	c.VerifyUsages([]harness.Usage{
		{"wait needs only a connection", "wait ergo@127.0.0.1", 0, ""},
		{"send doesn't check the name", "send echo@ergo@127.0.0.1 hello", 0, ""},
		{"call fails", "call ergo@127.0.0.1 erlang node", 1, "only Erlang and Go nodes support RPC"},
		{"ping fails", "ping ergo@127.0.0.1", 1, "the node is connected, but has no net_kernel"},
		{"doctor doesn't check the node", "doctor ergo@127.0.0.1", 0, "isn't an Erlang node"},
		{"doctor recognizes it through another node", "doctor a@127.0.0.1", 0, "1 node isn't an Erlang node"},
	})

	members := c.Gonode("members a@127.0.0.1")
	members.Exits(0)
	require.Regexp(t, `ergo@127.0.0.1 +up`, members.Stdout.String())
	require.Contains(t, members.Stderr.String(), "ergo@127.0.0.1 couldn't be queried: it is connected, but isn't an Erlang node")
}
