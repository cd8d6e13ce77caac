package node

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/events"
	"gonode/internal/cluster/engine"
	"gonode/internal/testkit/freeport"
	"gonode/strategy"
)

// The test isn't parallel, because it replaces the resolver.
func TestNodeHiddenByStaleRecordIsConnectedOnceRecordIsCorrected(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip("this machine has only one loopback address:", err)
	}
	ln.Close()
	const jobRecord = "job.test. 0 IN A 127.0.0.2"
	server := useDNS(t, jobRecord, "web.test. 0 IN A 127.0.0.2")
	listen := func(ip string, port int) func(*Config) {
		return func(cfg *Config) {
			cfg.EPMD, cfg.Listen, cfg.MeshInterval = epmd.None, fmt.Sprintf("%s:%d", ip, port), -1
		}
	}
	port := freeport.Get()
	start(t, "shop@job.test", 0, listen("127.0.0.2", port))
	start(t, "shop@web.test", 0, listen("127.0.0.3", port))
	source := make(fakeStrategy)
	n := start(t, "go@127.0.0.1", 0, listen("127.0.0.1", port), discovers(source, strategy.PruneNever))
	decisions := n.Events().Subscribe(t.Context(), events.Discovery())
	source.list("shop@web.test")
	require.Equal(t, "shop@job.test", decision(t, decisions, events.KindRenamed, "shop@web.test").Peer)

	// A failed lookup must not end the alias, which would report a connected node as missing.
	for _, code := range []int{dns.RcodeServerFailure, dns.RcodeNameError} {
		server.Handle(func(_, reply *dns.Msg, _ bool) *dns.Msg { return new(dns.Msg).SetRcode(reply, code) })
		unchanged, ok := errors.AsType[*engine.OwnNameError](n.connectListed(t.Context(), "shop@web.test"))
		require.True(t, ok, dns.RcodeToString[code])
		require.Equal(t, "shop@job.test", unchanged.Name)
	}

	server.Set(t, jobRecord, "web.test. 0 IN A 127.0.0.3")
	server.Handle(nil)
	require.NoError(t, n.Discovery().WaitMembers(testContext(t), 2))
}
