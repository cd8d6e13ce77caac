package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
	"gonode/node"
	"gonode/strategy"
)

// The registry wouldn't be polled again for an hour, but the waiting node dials the Go node.
func TestWaitingNodeIsFoundBeforeTheNextPoll(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		var isPolled atomic.Bool
		registry := &strategy.Poll{Interval: time.Hour, Ask: func(context.Context) (strategy.Set, error) {
			if !isPolled.Swap(true) {
				return strategy.Set{}, nil
			}
			return strategy.Set{Nodes: strategy.Nodes("test", named("a")...)}, nil
		}}
		c.GoNode("go", func(cfg *node.Config) {
			cfg.Hidden = true
			cfg.Topologies = []strategy.Source{{Name: "shop", Form: true, Strategy: registry}}
		})
		harness.Eval(t, c.start("a", "#{nodes => ['go@127.0.0.1']}"), "ok", "gonode_events:await_cluster(infinity)")
	})
}

// TestFormBootWait logs how long a booting application waits in await_cluster, for docs/performance.md. With -form-by nodes, the
// application dials the members and calls global:sync/0 instead.
func TestFormBootWait(t *testing.T) {
	needs.Cost(t)
	needs.Hosts(t)
	releases := needs.Erlang(t)
	on := network{release: releases[len(releases)-1]}
	for _, by := range []string{"hosts", "dns"} {
		t.Run(by, func(t *testing.T) { timeBoots(t, on, by == "dns") })
	}
}

// timeBoots starts one node after the other on a new host. DNS lists that host only while the node runs.
func timeBoots(t *testing.T, on network, byDNS bool) {
	const (
		boots   = 5
		newHost = 6
		await   = "{ok, _} = gonode_events:start_link(#{basename => g}), ok = gonode_events:await_cluster(60000)"
	)
	library := harness.CodePath((&harness.Cluster{T: t, Release: on.release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}).CompileErlangLibrary())
	var server *dnstest.Server
	var addresses, records []string
	h := newFormHosts(t, on, 4, *formNodes, func(h *formHosts) string {
		h.change = library
		for _, host := range []int{1, 2, 3, 4, newHost} {
			addresses = append(addresses, h.address(host))
			records = append(records, "shop.test. 0 IN A "+h.address(host))
		}
		require.NoError(t, beam.InNamespace(h.name(5), func() error {
			server = dnstest.Start(t, records[:4]...)
			return nil
		}))
		if byDNS {
			return "--strategy dns -O query=shop.test. -O server=" + server.Addr()
		}
		return "--strategy epmd --hosts " + strings.Join(addresses, ",")
	})
	h.startEPMD(on, newHost)
	h.awaitSizes(*formNodes)
	wait := await
	if isBaseline() {
		wait = fmt.Sprintf("[net_kernel:connect_node(Node) || Node <- ['%s']], global:sync()", strings.Join(h.names, "','"))
	}
	h.nodes[0].Eval(t, wait)

	for i := range boots {
		h.settle()
		// By then, a poll has dropped the previous node. A measurement must not depend on the phase of the polls.
		time.Sleep(6*time.Second + rand.N(5*time.Second))
		options := beam.Options{
			Release: on.release, Name: fmt.Sprintf("new%d@%s", i, h.address(newHost)), Cookie: harness.Cookie, EPMDPort: formEPMD,
			Namespace: h.name(newHost),
			Args: append(h.erlang(), "-kernel", "net_ticktime", fmt.Sprint(*formTickTime), "-eval",
				"spawn(fun() -> {Time, _} = timer:tc(fun() -> "+wait+" end), persistent_term:put(waited, Time div 1000) end)."),
		}
		library(&options)
		server.Set(t, records...)
		newNode := beam.Start(t, options)
		harness.EvalWithin(t, newNode, "true", "is_integer(persistent_term:get(waited, none))")
		t.Logf("the application had its cluster after %s ms", newNode.Eval(t, "persistent_term:get(waited)"))
		server.Set(t, records[:4]...)
		newNode.Kill()
		h.awaitSizes(*formNodes)
	}
}
