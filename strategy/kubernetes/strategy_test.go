package kubernetes

//lint:file-ignore SA1019 Endpoints are deprecated, but libcluster and older Roles use them.

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"gonode/strategy"
)

// slice returns an EndpointSlice.
func slice(name string, ips ...string) *discovery.EndpointSlice {
	s := &discovery.EndpointSlice{
		ObjectMeta:  meta.ObjectMeta{Name: name, Namespace: "shop"},
		AddressType: discovery.AddressTypeIPv4,
	}
	for _, ip := range ips {
		s.Endpoints = append(s.Endpoints, discovery.Endpoint{Addresses: []string{ip}})
	}
	return s
}

// follow runs Strategy.follow. The returned function formats the next set, or returns "nothing" if none arrives.
func follow(t *testing.T, s *Strategy, m *mirror) (next func() string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	out := make(chan strategy.Set)
	done := make(chan error, 1)
	go func() { done <- s.follow(ctx, m, out) }() // exits during cleanup
	t.Cleanup(func() {
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	})
	return func() string {
		synctest.Wait()
		select {
		case set := <-out:
			words := []string{}
			for i, n := range set.Nodes {
				words = append(words, n.Name)
				set.Nodes[i] = strategy.Node{} // the receiver owns the set, and may modify it
			}
			if set.Partial != nil {
				words = append(words, "! "+set.Partial.Error())
			}
			if set.Warning != "" {
				words = append(words, "? "+set.Warning)
			} else if len(set.Skipped) > 0 {
				words = append(words, "- "+set.Skipped[0].Name+": "+set.Skipped[0].Reason)
			}
			return "[" + strings.Join(words, " ") + "]"
		case <-time.After(time.Hour):
			return "nothing"
		}
	}
}

func TestSendsNodeSetWhenEndpointsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		m := newMirror()
		next := follow(t, &Strategy{Basename: "app", Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, m)
		require.Equal(t, "nothing", next(), "not known yet")

		m.setError(verbList, errors.New("down"))
		require.Equal(t, "[! down]", next())
		m.setError(verbList, errors.New("down"))
		require.Equal(t, "nothing", next(), "the same again")
		m.setError(verbList, nil)
		require.Equal(t, "nothing", next(), "the list is not here yet")
		require.NoError(t, m.Replace([]any{slice("a", "10.0.0.1"), slice("b", "10.0.0.2", "10.0.0.1")}, ""))
		require.Equal(t, "[app@10.0.0.1 app@10.0.0.2]", next())
		m.setError(verbWatch, nil)
		require.Equal(t, "nothing", next())

		require.NoError(t, m.Add(slice("c", "10.0.0.3")))
		require.Equal(t, "[app@10.0.0.1 app@10.0.0.2 app@10.0.0.3]", next())
		require.NoError(t, m.Update(slice("b", "10.0.0.1")))
		require.Equal(t, "[app@10.0.0.1 app@10.0.0.3]", next())
		require.NoError(t, m.Delete(slice("a")))
		require.Equal(t, "[app@10.0.0.1 app@10.0.0.3]", next(), "b has it too, which is another origin")
		require.NoError(t, m.Update(slice("b")))
		require.NoError(t, m.Resync())
		require.Equal(t, "[app@10.0.0.3]", next())

		// The list succeeds, but the watch fails.
		m.setError(verbWatch, errors.New("forbidden"))
		require.Equal(t, "[app@10.0.0.3 ! forbidden]", next())
		m.setError(verbList, nil)
		require.NoError(t, m.Replace([]any{slice("c", "10.0.0.4")}, ""))
		require.Equal(t, "[app@10.0.0.4 ! forbidden]", next())
		m.setError(verbList, errors.New("down"))
		require.Equal(t, "[app@10.0.0.4 ! down]", next())
		m.setError(verbList, nil)
		require.Equal(t, "[app@10.0.0.4 ! forbidden]", next())
		m.setError(verbWatch, nil)
		require.Equal(t, "[app@10.0.0.4]", next())
		require.NoError(t, m.Replace(nil, ""))
		require.Contains(t, next(), "[? no service", "an empty list is a complete result")

		require.Equal(t, 4, strings.Count(log.String(), "request to Kubernetes failed"), log.String())
		require.Equal(t, 2, strings.Count(log.String(), "is responding again"), log.String())
	})
}

func TestSkippedPodsAreReportedWithReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMirror()
		next := follow(t, &Strategy{Basename: "app", Family: FamilyIPv4}, m)
		require.NoError(t, m.Replace([]any{slice("a", "10.0.0.1")}, ""))
		require.Equal(t, "[app@10.0.0.1]", next())

		starting := slice("b", "10.0.0.2")
		starting.Endpoints[0].Conditions.Ready = new(false)
		require.NoError(t, m.Add(starting))
		require.Contains(t, next(), "[app@10.0.0.1 - 10.0.0.2: its pod is not ready")

		require.NoError(t, m.Update(slice("b", "fd00::2")))
		require.Equal(t, "[app@10.0.0.1 - fd00::2: its pod has no address in the family ipv4]", next())
	})
}

// An endpoint that yields no node name is logged once. It is logged again only if it disappears and comes back.
func TestEndpointWithoutNameIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		m := newMirror()
		next := follow(t, &Strategy{Basename: "app", Mode: ModeHostname, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, m)
		require.NoError(t, m.Replace([]any{slice("a", "10.0.0.1")}, ""))
		require.Contains(t, next(), "[? 1 endpoints have no node name")
		for range 3 {
			require.NoError(t, m.Add(slice("b")))
			require.Equal(t, "nothing", next())
		}
		require.Equal(t, 1, strings.Count(log.String(), "10.0.0.1 of EndpointSlice shop/a: the pod has no hostname"), log.String())
		require.NoError(t, m.Delete(slice("a")))
		require.Contains(t, next(), "[? no service")
		require.NoError(t, m.Add(slice("a", "10.0.0.1")))
		require.Contains(t, next(), "[? 1 endpoints have no node name")
		require.Equal(t, 2, strings.Count(log.String(), "the pod has no hostname"), log.String())
	})
}

func TestWarningExplainsWhyNoNodesWereFound(t *testing.T) {
	starting := slice("a", "10.0.0.1")
	starting.Endpoints[0].Conditions.Ready = new(bool)
	for _, c := range []struct {
		s       Strategy
		objects []any
		want    string
	}{
		{Strategy{Selector: "app=shop"}, nil, "[? no service in the namespace that matches app=shop has endpoints: to select pods by their own labels, use lookup pods]"},
		{Strategy{Service: "web", Lookup: LookupEndpoints}, nil, "[? no service in the namespace that matches metadata.name=web has endpoints: to select pods by their own labels, use lookup pods]"},
		{Strategy{Selector: "app=shop", Lookup: LookupPods}, nil, "[? no running pod in the namespace matches app=shop]"},
		{Strategy{Selector: "app=shop"}, []any{starting}, "[? none of the 1 endpoints is ready: if nodes become ready by joining the cluster, set not_ready]"},
		{Strategy{Selector: "app=shop", Family: FamilyIPv6}, []any{slice("a", "10.0.0.1")}, "[? none of the 1 endpoints is ready and has an address in the family ipv6]"},
		{Strategy{Selector: "app=shop", Mode: ModeHostname}, []any{slice("a", "10.0.0.1", "10.0.0.2")},
			"[? 2 endpoints have no node name: 10.0.0.1 of EndpointSlice shop/a: " +
				"the pod has no hostname: set spec.hostname and spec.subdomain, as a StatefulSet does, or use mode ip or dns]"},
		{Strategy{Selector: "app=shop"}, []any{slice("a", "10.0.0.1")}, "[app@10.0.0.1]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.s.Basename = "app"
			m := newMirror()
			next := follow(t, &c.s, m)
			require.NoError(t, m.Replace(c.objects, ""))
			require.Equal(t, c.want, next())
		})
	}
}

func TestNodeSetIsPartialIfEndpointsAreTruncated(t *testing.T) {
	m := newMirror()
	require.NoError(t, m.Replace([]any{&core.Endpoints{
		ObjectMeta: meta.ObjectMeta{
			Name:        "web",
			Namespace:   "shop",
			Annotations: map[string]string{"endpoints.kubernetes.io/over-capacity": "truncated"},
		},
		Subsets: []core.EndpointSubset{{Addresses: []core.EndpointAddress{{IP: "10.0.0.1"}}}},
	}}, ""))
	found, _, err := m.state()
	require.Len(t, found, 1)
	require.EqualError(t, err, "kubernetes: Endpoints shop/web is too large and was truncated: use lookup endpointslices")
}

// Objects of an unexpected type cause an error and change nothing.
func TestUnexpectedObjectsAreRejected(t *testing.T) {
	m := newMirror()
	require.NoError(t, m.Replace([]any{slice("a", "10.0.0.1")}, ""))
	require.Error(t, m.Replace([]any{slice("b"), "text"}, ""))
	require.Error(t, m.Add(1))
	require.Error(t, m.Delete(nil))
	found, known, err := m.state()
	require.Len(t, found, 1)
	require.True(t, known)
	require.NoError(t, err)
}

func TestCheck(t *testing.T) {
	good := Strategy{Basename: "app", Selector: "app=shop,tier!=test"}
	require.NoError(t, good.Check())
	require.NoError(t, (&Strategy{Basename: "app", Service: "web", Lookup: LookupEndpoints, Mode: ModeDNS, Family: FamilyIPv6}).Check())
	for _, c := range []struct {
		change func(*Strategy)
		want   string
	}{
		{func(s *Strategy) { s.Basename = "app@host" }, `Basename: "app@host" contains an @: use only the part`},
		{func(s *Strategy) { s.Selector = "" }, "specify labels such as app=shop, or a service"},
		{func(s *Strategy) {
			s.Selector = ""
			s.Service = "web"
			s.Lookup = LookupPods
		}, "specify labels such as app=shop"},
		{func(s *Strategy) { s.Selector = "app in" }, `Selector: is "app in"`},
		{func(s *Strategy) { s.Service = "Web" }, `Service: is "Web": want lower-case`},
		{func(s *Strategy) { s.Namespace = "a/b" }, `Namespace: is "a/b": want lower-case`},
		{func(s *Strategy) { s.ClusterDomain = "cluster.local." }, `ClusterDomain: is "cluster.local.": want`},
		{func(s *Strategy) { s.Lookup = "pod" }, `Lookup: is "pod": want endpointslices, endpoints, pods`},
		{func(s *Strategy) { s.Mode = "name" }, `Mode: is "name": want ip, dns, hostname`},
		{func(s *Strategy) { s.Family = "inet6" }, `Family: is "inet6": want any, ipv4, ipv6`},
	} {
		s := good
		c.change(&s)
		require.ErrorContains(t, s.Check(), c.want)
		require.ErrorContains(t, s.Run(t.Context(), nil), c.want)
	}
	err := (&Strategy{Mode: "name"}).Check()
	require.ErrorContains(t, err, "Selector")
	require.ErrorContains(t, err, "Mode", "Check reports all errors")
	require.Equal(t, "kubernetes", strategy.Sources(&Strategy{})[0].Name)
}

func TestSelector(t *testing.T) {
	for _, c := range []struct {
		s    Strategy
		want selector
	}{
		{Strategy{Service: "web"}, selector{labels: "kubernetes.io/service-name=web"}},
		{Strategy{Selector: "a=b", Service: "web"}, selector{labels: "a=b"}},
		{Strategy{Service: "web", Lookup: LookupEndpoints}, selector{fields: "metadata.name=web"}},
		{Strategy{Selector: "a=b", Service: "web", Lookup: LookupEndpoints}, selector{labels: "a=b"}},
		{Strategy{Selector: "a=b", Lookup: LookupPods}, selector{labels: "a=b", fields: "status.phase=Running"}},
	} {
		require.Equal(t, c.want, c.s.selector())
	}
}
