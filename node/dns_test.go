package node

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/freeport"
	"gonode/strategy/engine"
)

// TestRestartWithoutDNS shows that a node whose name contains the name of its host is connected again after a restart,
// although the DNS fails or doesn't answer.
func TestRestartWithoutDNS(t *testing.T) {
	const record = "b.test. 0 IN A 127.0.0.1"
	server := dnstest.StartTCP(t, record)
	system := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = system })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if t.Context().Err() != nil {
			return nil, t.Context().Err()
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", server.Addr())
		if err == nil {
			context.AfterFunc(t.Context(), func() { conn.Close() }) // lookups outlast the attempts that need them
		}
		return conn, err
	}}
	port := freeport.Get()
	alone := func(c *Config) {
		c.MeshInterval = -1
		c.Listen = "127.0.0.1:0" // else it looks up its own host
	}
	b := start(t, "b@b.test", port, alone)
	source := make(fed)
	a := start(t, "a@a.test", port, alone, discovers(source, engine.PruneNever), func(c *Config) { c.SetupTime = time.Second })
	source.say("b@b.test")
	require.NoError(t, a.Discovery().WaitMembers(within(t), 1))

	// An answer counts, also that there is no such host.
	server.Set(t)
	require.True(t, a.Disconnect("b@b.test"))
	require.ErrorContains(t, a.Connect(within(t), "b@b.test"), "the host name does not resolve")
	server.Set(t, record)
	require.NoError(t, a.Discovery().WaitMembers(within(t), 1))

	for _, handler := range []dnstest.Handler{
		func(_, reply *dns.Msg, _ bool) *dns.Msg { return reply.SetRcode(reply, dns.RcodeServerFailure) },
		func(*dns.Msg, *dns.Msg, bool) *dns.Msg { return nil },
	} {
		server.Handle(handler)
		require.NoError(t, shutdown(b))
		require.Eventually(t, func() bool { return len(a.Nodes()) == 0 }, patience, time.Millisecond)
		b = start(t, "b@b.test", port, alone)
		require.NoError(t, a.Discovery().WaitMembers(within(t), 1))
	}
}
