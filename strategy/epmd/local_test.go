package epmd

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/cluster/hosts"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

func TestLocalNodesSurviveEPMDRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &fakeHosts{names: map[string]string{}}
		r := strategytest.Run(t, &Strategy{Self: "go@db", Local: true, Client: client})
		r.Until("(host db: no epmd there)") // the node may start before epmd
		client.set("127.0.0.1", "go b a")
		r.Until("a@db b@db go@db")
		client.set("127.0.0.1", "go b")
		r.Until("b@db go@db")

		client.fail("127.0.0.1")
		r.Until("b@db go@db (host db: no epmd there)")
		client.set("127.0.0.1", "c")
		r.Until("b@db c@db go@db (host db: epmd was restarted and lists 1 nodes instead of 2: the others may register again)")
		client.set("127.0.0.1", "c go")
		r.Until("c@db go@db")
	})
}

// After a restart, epmd's list is incomplete until all nodes have registered again.
func TestNodesAreKeptForGracePeriodAfterEPMDRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &fakeHosts{names: map[string]string{"one": "a b"}}
		r := strategytest.Run(t, &Strategy{Hosts: []string{"one"}, Client: client})
		r.Until("a@one b@one")
		client.fail("one")
		r.Until("a@one b@one (host one: no epmd there)")
		client.set("one", "b")
		begin := time.Now()
		r.Until("b@one")
		require.InDelta(t, hosts.Grace, time.Since(begin), float64(hosts.DefaultInterval))
	})
}

func TestNodesAreKeptIfEPMDDiesWhileResponding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &fakeHosts{names: map[string]string{"one": "a b"}}
		r := strategytest.Run(t, &Strategy{Hosts: []string{"one"}, Client: client})
		r.Until("a@one b@one")
		client.set("one", "b killed")
		for text := ""; !strings.Contains(text, "no epmd there"); {
			text = r.Text()
			require.Contains(t, text, "a@one b@one")
		}
	})
}

func TestLocalEPMDOnIPv6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeHosts{names: map[string]string{"::1": "a"}}
		set := strategytest.Run(t, &Strategy{Local: true, Self: "go@fd00::1", Client: f}).Next()
		require.Equal(t, []strategy.Node{{Name: "a@fd00::1", Origin: "epmd of this host", Basis: strategy.BasisEPMD}}, set.Nodes)
		require.NoError(t, set.Partial)
	})
}

func TestQueriesEPMDServerOverTCP(t *testing.T) {
	lns, err := epmd.Listen(t.Context(), []string{"127.0.0.1"}, 0)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- new(epmd.Server).Serve(ctx, lns...) }() // exits before the test returns
	client := &epmd.Client{Port: lns[0].Addr().(*net.TCPAddr).Port}
	options := epmd.RegisterOptions{Mode: epmd.External, Port: client.Port}
	reg, err := epmd.Register(t.Context(), epmd.Node{Name: "a", Port: 9100}, options)
	require.NoError(t, err)
	defer reg.Close()

	r := strategytest.Run(t, &Strategy{Local: true, Self: "go@h", Client: client, Interval: time.Millisecond})
	r.Until("a@h")
	cancel()
	require.NoError(t, <-done)
	set := r.Next()
	refused := func() bool {
		return set.Partial != nil && strings.Contains(set.Partial.Error(), "epmd is not listening")
	}
	for !refused() { // skip earlier errors, such as a connection that epmd closed while stopping
		set = r.Next()
	}
	require.Len(t, set.Nodes, 1)
}

// The temporary nodes started by a release's "rpc" and "remote" commands are not listed.
func TestSkipsTemporaryNodesOfRPCAndRemoteCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeHosts{names: map[string]string{"127.0.0.1": "shop rpc-1a2b-shop rem-00ff-shop rpc-2024-gateway rpc-shop"}}
		r := strategytest.Run(t, &Strategy{Local: true, Self: "go@h", Client: f})
		require.Equal(t, "rpc-2024-gateway@h rpc-shop@h shop@h", r.Text())
	})
}

// RabbitMQ's temporary nodes are skipped even before the broker has registered.
func TestSkipsTemporaryNodesOfRabbitMQ(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const temporary = "epmd-starter-909450191 rabbit_prelaunch_21 rabbitmqcli-512-rabbit"
		f := &fakeHosts{names: map[string]string{"h": temporary + " epmd-starter rabbitmqcli-tools shop_prelaunch_2b"}}
		r := strategytest.Run(t, &Strategy{Hosts: []string{"h"}, Client: f})
		require.Equal(t, "epmd-starter@h rabbitmqcli-tools@h shop_prelaunch_2b@h", r.Text())
	})
}
