//go:build unix

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/dns"
	"gonode/strategy/epmd"
	"gonode/strategy/gossip"
	"gonode/strategy/kubernetes"
	"gonode/strategy/list"
	"gonode/strategy/postgres"
)

// Each row copies a literal from a package comment, and changes only the addresses and paths that lead outside the test.
func TestLiteralsInPackageCommentsFindNode(t *testing.T) {
	const name, peer = "go@127.0.0.1", "app@127.0.0.1"
	release := needs.Erlang(t)[0]
	for row, build := range map[string]func(t *testing.T, epmdPort int) strategy.Strategy{
		"local epmd": func(*testing.T, int) strategy.Strategy { return &epmd.Strategy{Local: true} },
		"epmd": func(*testing.T, int) strategy.Strategy {
			s := &epmd.Strategy{Nodes: []string{"a@db1.example.org"}, Hosts: []string{"db2.example.org"}}
			s.Nodes[0], s.Hosts[0] = "a@127.0.0.1", "127.0.0.1"
			return s
		},
		"dns": func(t *testing.T, epmdPort int) strategy.Strategy {
			s := &dns.Strategy{Queries: []dns.Query{{Name: "app.internal"}}}
			s.Server, s.EPMDPort = dnstest.Start(t, "app.internal. 30 IN A 127.0.0.1").Addr(), epmdPort
			return s
		},
		"gossip": func(t *testing.T, _ int) strategy.Strategy {
			s := &gossip.Strategy{Self: name, Secret: "somepassword", Logger: slog.Default()}
			s.Port, s.MulticastInterfaces = freeport.Get(), []string{"127.0.0.1"}
			announceNode(t, peer, &gossip.Strategy{
				Self: peer, Secret: s.Secret, Port: s.Port, MulticastInterfaces: s.MulticastInterfaces, Interval: time.Second,
			})
			return s
		},
		"kubernetes": func(t *testing.T, _ int) strategy.Strategy {
			s := &kubernetes.Strategy{Basename: "app", Selector: "app=shop"}
			s.Kubeconfig = serveLoopbackEndpoint(t)
			return s
		},
		"list": func(t *testing.T, _ int) strategy.Strategy {
			s := &list.File{Path: "/etc/nodes"}
			s.Path = filepath.Join(t.TempDir(), "nodes")
			require.NoError(t, os.WriteFile(s.Path, []byte(peer), 0o600))
			return s
		},
		"postgres": func(t *testing.T, _ int) strategy.Strategy {
			needs.Postgres(t)
			url := newDatabase(t).url()
			t.Setenv("DATABASE_URL", url)
			announceNode(t, peer, &postgres.Strategy{URL: url, Channel: "cluster", Interval: time.Second})
			return &postgres.Strategy{URL: os.Getenv("DATABASE_URL"), Channel: "cluster"}
		},
	} {
		t.Run(row, func(t *testing.T) {
			c := harness.NewCluster(t, release)
			s := build(t, c.EPMD.Port)
			c.Beam("app")
			seen := harness.WatchEvents(t, c.GoNode("go", func(cfg *node.Config) { cfg.Topologies = strategy.Sources(s) }))
			harness.Eventually(t, "the node is up", func() bool { return seen.Ups(peer) > 0 })
		})
	}
}

func TestLiteralsInPackageCommentsAreTested(t *testing.T) {
	table := harness.ReadFile(t, "integration/cluster/literals_test.go")
	for _, file := range []string{"dns/dns", "epmd/epmd", "gossip/gossip", "kubernetes/strategy", "list/list", "postgres/postgres"} {
		comment, _, _ := strings.Cut(harness.ReadFile(t, "strategy/"+file+".go"), "\npackage ")
		literals := regexp.MustCompile(`(&\w+\.\w+\{.*?\})[)\n]`).FindAllStringSubmatch(comment, -1)
		require.NotEmpty(t, literals, file)
		for _, literal := range literals {
			require.True(t, strings.Contains(table, literal[1]), "no row has %s", literal[1])
		}
	}
}

// announceNode runs s on behalf of the named node until the test ends. It doesn't connect to the nodes that s finds.
func announceNode(t *testing.T, name string, s strategy.Strategy) {
	local := strategy.Local{Name: name}
	sets := make(chan strategy.Set)
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	tasks.Go(func() { // exits when the test ends
		defer close(sets)
		if err := s.Run(strategy.WithLocal(t.Context(), local), sets); err != context.Canceled {
			t.Errorf("announce %s: %v", name, err)
		}
	})
	tasks.Go(func() { // exits with Run
		for range sets {
		}
	})
}

// serveLoopbackEndpoint starts a mock of the Kubernetes API with one endpoint at 127.0.0.1, and returns the path of its kubeconfig.
func serveLoopbackEndpoint(t *testing.T) string {
	return serveEndpoints(t, `{"addresses": ["127.0.0.1"]}`, nil)
}

// serveEndpoints starts a mock of the Kubernetes API with one EndpointSlice, and returns the path of its kubeconfig. The slice
// has the endpoints in first, and then those in each of the changes. They are JSON objects, separated by commas.
func serveEndpoints(t *testing.T, first string, changes <-chan string) string {
	const slice = `{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
		"metadata": {"name": "a", "namespace": "shop", "resourceVersion": "1"}, "endpoints": [%s]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !r.URL.Query().Has("watch") {
			fmt.Fprintf(w, `{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSliceList", "metadata": {"resourceVersion": "1"},
				"items": [`+slice+`]}`, first)
			return
		}
		for {
			w.(http.Flusher).Flush()
			select {
			case endpoints := <-changes:
				fmt.Fprintf(w, `{"type": "MODIFIED", "object": `+slice+`}`, endpoints)
			case <-r.Context().Done():
				return
			}
		}
	}))
	t.Cleanup(server.Close)
	path := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: a,
		clusters: [{name: a, cluster: {server: %q}}], contexts: [{name: a, context: {cluster: a, namespace: shop}}]}`, server.URL), 0o600))
	return path
}
