package hostname

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/dnstest"
)

func TestPlanComesFromSystemResolver(t *testing.T) {
	p := PlanFor(t.Context(), "app.test.")
	require.Equal(t, []string{"app.test."}, p.Names)
	require.NotEmpty(t, p.Servers)
	require.Positive(t, p.Timeout)
	require.Contains(t, PlanFor(t.Context(), "app.test").Names, "app.test.")
}

func TestFailingSearchDomainLeavesShortNameOpen(t *testing.T) {
	server := dnstest.Start(t)
	server.Handle(func(query, reply *dns.Msg, _ bool) *dns.Msg {
		for domain, code := range map[string]int{".refused.": dns.RcodeRefused, ".failing.": dns.RcodeServerFailure} {
			if strings.HasSuffix(query.Question[0].Name, domain) {
				reply.Rcode = code
			}
		}
		return reply
	})
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Addr())
	}}
	for _, tt := range []struct{ name, host, names, failing string }{
		{"a refusal", "db1", "db1.refused. db1.", "db1.refused."},
		{"a later domain", "db1", "db1.lan. db1.failing. db1.", "db1.failing."},
		{"one dot", "db1.eu", "db1.eu. db1.eu.refused.", "db1.eu.refused."},
		{"Kubernetes", "a.b.c", "a.b.c.failing. a.b.c.", "a.b.c.failing."},
		{"a name that doesn't exist", "db1", "db1.lan. db1.", ""},
		{"no search domain", "db1", "db1.", ""},
		{"a stopped container", "db1", "db1. db1.failing.", ""},
		{"a full name", "db1.example.org", "db1.example.org. db1.example.org.failing.", ""},
		{"a full name in Kubernetes", "a.svc.lan", "a.svc.lan.svc.lan. a.svc.lan.failing. a.svc.lan.", ""},
	} {
		err := searchFailure(t.Context(), resolver, tt.host, strings.Fields(tt.names))
		if tt.failing == "" {
			require.NoError(t, err, tt.name)
		} else {
			require.ErrorContains(t, err, "lookup "+tt.failing, tt.name)
		}
	}
}
