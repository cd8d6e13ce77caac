package dns

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

// pod returns a directory with the files that Kubernetes puts into a pod.
func pod(t *testing.T, namespace, resolvConf string) string {
	t.Helper()
	root := t.TempDir()
	for path, text := range map[string]string{
		"var/run/secrets/kubernetes.io/serviceaccount/namespace": namespace + "\n", "etc/resolv.conf": resolvConf,
	} {
		path = filepath.Join(root, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return root
}

func TestKubernetesServiceIsExpandedToDNSName(t *testing.T) {
	nowhere, local := t.TempDir(), pod(t, "prod", "nameserver 10.96.0.10\noptions ndots:5\n")
	corp := pod(t, "prod", "nameserver 10.96.0.10\nsearch prod.svc.corp.test svc.corp.test corp.test\n")
	for want, k := range map[string]Kubernetes{
		"app.ns.svc.cluster.local.":              {Service: "app", Namespace: "ns", root: local},
		"app.prod.svc.cluster.local.":            {Service: "app", root: local},
		"app.prod.svc.k8s.example.org.":          {Service: "app", ClusterDomain: "k8s.example.org.", root: local},
		"app.prod.svc.corp.test.":                {Service: "app", root: corp},
		"app.prod.svc.other.test.":               {Service: "app", ClusterDomain: "other.test", root: corp},
		"app":                                    {Service: "app", root: nowhere},
		"app.other.svc.cluster.local.":           {Service: "app.other", root: local},
		"app.other.svc.k8s.test.":                {Service: "app.other.svc.k8s.test", root: local},
		"app.prod.svc.k8s.test.":                 {Service: "app.prod.svc.k8s.test.", Namespace: "prod", root: nowhere},
		"_erlang._tcp.app.ns.svc.cluster.local.": {Service: "app", Namespace: "ns", PortName: "erlang", UsePort: true, root: nowhere},
	} {
		s, err := k.SRV()
		require.NoError(t, err)
		require.Equal(t, []Query{{Name: want, Type: TypeSRV, UsePort: k.UsePort}}, s.Queries)
		require.Equal(t, "kubernetes-dns-srv", s.String())
		if k.PortName == "" {
			s, err = k.DNS()
			require.NoError(t, err)
			require.Equal(t, []Query{{Name: want}}, s.Queries)
			require.Equal(t, "kubernetes-dns", s.String())
		}
	}
}

func TestKubernetesRejectsInvalidFields(t *testing.T) {
	for want, k := range map[string]Kubernetes{
		`kubernetes-dns-srv: Service: "" is not`:                {},
		`kubernetes-dns-srv: Service: "app.ns" is not`:          {Service: "app.ns", Namespace: "other"},
		`kubernetes-dns-srv: Service: "app.example.org" is not`: {Service: "app.example.org"},
		`kubernetes-dns-srv: Namespace: "a.b"`:                  {Service: "app", Namespace: "a.b"},
		`kubernetes-dns-srv: Basename: "a@b"`:                   {Service: "app", Basename: "a@b"},
		`kubernetes-dns-srv: ClusterDomain: "a..b" has`:         {Service: "app", ClusterDomain: "a..b"},
		`kubernetes-dns-srv: PortName: "a.b"`:                   {Service: "app", PortName: "a.b"},
		"kubernetes-dns-srv: UsePort: needs a port name":        {Service: "app", UsePort: true},
	} {
		_, err := k.SRV()
		require.ErrorContains(t, err, want)
		var field *strategy.FieldError
		require.ErrorAs(t, err, &field)
	}
}

// A service with both IPv4 and IPv6 addresses yields one node per pod.
func TestDualStackServiceYieldsOneNodePerPod(t *testing.T) {
	server := dnstest.Start(
		t, "app.shop.svc.k8s.test. 30 IN A 10.1.0.1", "app.shop.svc.k8s.test. 30 IN AAAA fd00::1",
		"v6.shop.svc.k8s.test. 30 IN AAAA fd00::2",
	)
	for _, c := range []struct {
		self, service string
		want          string
		records       Type
	}{
		{"go@10.1.0.9", "app", "app@10.1.0.1", TypeAddress},
		{"go@fd00::9", "app", "app@fd00::1", TypeAddress},
		{"go@go-0.go.shop.svc.k8s.test", "app", "app@10.1.0.1", TypeAddress},
		{"go@10.1.0.9", "v6", "app@fd00::2", TypeAddress},
		{"go@10.1.0.9", "app", "app@fd00::1", TypeAAAA},
	} {
		s, err := Kubernetes{
			Service:       c.service,
			Namespace:     "shop",
			ClusterDomain: "k8s.test",
			Basename:      "app",
			Type:          c.records,
		}.DNS()
		require.NoError(t, err)
		s.Self, s.Server = c.self, server.Addr()
		require.Equal(t, c.want, strategytest.Run(t, s).Text(), "%+v", c)
	}
}

// The records are those that CoreDNS serves for a headless service.
func TestKubernetesFindsPodsOfHeadlessService(t *testing.T) {
	server := dnstest.Start(t,
		"app.ns.svc.k8s.test. 30 IN A 10.1.0.1", "app.ns.svc.k8s.test. 30 IN A 10.1.0.2",
		"app.ns.svc.k8s.test. 30 IN SRV 0 50 4369 app-0.app.ns.svc.k8s.test.",
		"app.ns.svc.k8s.test. 30 IN SRV 0 50 9100 app-0.app.ns.svc.k8s.test.",
		"app.ns.svc.k8s.test. 30 IN SRV 0 50 4369 10-1-0-2.app.ns.svc.k8s.test.",
		"_dist._tcp.app.ns.svc.k8s.test. 30 IN SRV 0 50 9100 app-0.app.ns.svc.k8s.test.")
	k := Kubernetes{Service: "app", Namespace: "ns", ClusterDomain: "k8s.test", Basename: "app"}
	run := func(s *Strategy, err error) string {
		t.Helper()
		require.NoError(t, err)
		s.Server = server.Addr()
		return strategytest.Run(t, s).Text()
	}
	require.Equal(t, "app@10.1.0.1 app@10.1.0.2", run(k.DNS()))
	require.Equal(t, "app@10-1-0-2.app.ns.svc.k8s.test app@app-0.app.ns.svc.k8s.test", run(k.SRV()))
	k.PortName, k.UsePort = "dist", true
	require.Equal(t, "app@app-0.app.ns.svc.k8s.test=app-0.app.ns.svc.k8s.test:9100", run(k.SRV()))
}

func TestUnknownPortNameIsBlamed(t *testing.T) {
	server := dnstest.Start(t, "_dist._tcp.app.ns.svc.k8s.test. 30 IN SRV 0 50 9100 app-0.app.ns.svc.k8s.test.")
	s, err := Kubernetes{Service: "app", Namespace: "ns", ClusterDomain: "k8s.test", PortName: "erlang"}.SRV()
	require.NoError(t, err)
	s.Server = server.Addr()
	require.ErrorContains(t, strategytest.Run(t, s).Next().Partial, `check port_name: the Service needs a TCP port named "erlang"`)
}

// With libcluster, the kubernetes-dns strategy is also used outside Kubernetes, so plain DNS names must work too.
func TestServiceNamesAlsoResolveOutsideKubernetes(t *testing.T) {
	server := dnstest.Start(t, "tasks.shop. 30 IN A 10.0.0.1", "shop.service.consul. 30 IN A 10.0.0.2",
		"app.dev. 30 IN A 10.0.0.3", "app.dev.svc.cluster.local. 30 IN A 10.0.0.4")
	find := func(service, root string) strategy.Set {
		s, err := Kubernetes{Service: service, Basename: "app", root: root}.DNS()
		require.NoError(t, err)
		s.Server = server.Addr()
		return strategytest.Run(t, s).Next()
	}
	outside, inside := t.TempDir(), pod(t, "prod", "")
	require.Equal(t, "app@10.0.0.1", strategytest.Text(find("tasks.shop", outside)))
	require.Equal(t, "app@10.0.0.2", strategytest.Text(find("shop.service.consul", inside)))
	require.Equal(t, "app@10.0.0.4", strategytest.Text(find("app.dev", outside)), "the cluster's name comes first")
	require.ErrorContains(t, find("tasks.shop", inside).Partial, "no such host",
		"in a pod, a service without endpoints must not lead to a public name")
}

// A headless Service without ports has addresses, but no SRV records.
func TestErrorSaysThatServiceNeedsPort(t *testing.T) {
	server := dnstest.Start(t, "app.ns.svc.k8s.test. 30 IN A 10.1.0.1", "app. 30 IN A 10.1.0.1")
	preset := func(k Kubernetes) *Strategy {
		k.root = t.TempDir() // outside a pod
		s, err := k.SRV()
		require.NoError(t, err)
		return s
	}
	for _, s := range []*Strategy{
		preset(Kubernetes{Service: "app", Namespace: "ns", ClusterDomain: "k8s.test"}),
		preset(Kubernetes{Service: "app"}),
		{Queries: []Query{{Name: "app.ns.svc.k8s.test.", Type: TypeSRV}}},
	} {
		s.Server = server.Addr()
		err := strategytest.Run(t, s).Next().Partial
		require.ErrorContains(t, err, "no SRV records: a Kubernetes Service needs a port")
		require.NotContains(t, err.Error(), "type option")
	}

	err := run(t, server, Query{Name: "app.ns.svc.k8s.test.", Type: TypeAAAA}).Next().Partial
	require.ErrorContains(t, err, "no AAAA records: check the type option", "addresses don't depend on ports")
}
