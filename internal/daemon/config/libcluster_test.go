package config

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/strategy/dns"
	"gonode/strategy/epmd"
	"gonode/strategy/gossip"
)

// libclusterBlocks are libcluster topologies, changed as little as possible to make them valid YAML. Some put each key on
// its own line, and others keep Elixir's keyword lists.
var libclusterBlocks = map[string]struct {
	block string
	check func(t *testing.T, block string)
}{
	"headless service": {`
strategy: Cluster.Strategy.Kubernetes.DNS
config:
  service: "orders-headless"
  application_name: "orders"
  polling_interval: 3_000`, func(t *testing.T, block string) {
		s := strategyOf[*dns.Strategy](t, layer(t, "f", block))
		require.Equal(t, 3*time.Second, s.Interval)
		require.Equal(t, "orders", s.Basename)
	}},
	"stateful set": {`
strategy: Cluster.Strategy.Kubernetes.DNSSRV
config:
  service: "orders"
  application_name: "orders"
  namespace: "prod"
  polling_interval: 500
  resolver: "&:inet_res.getbyname(&1, :srv)"`, func(t *testing.T, block string) {
		s := strategyOf[*dns.Strategy](t, layer(t, "f", block))
		require.Equal(t, 500*time.Millisecond, s.Interval)
	}},
	"names in the DNS": {`
strategy: Cluster.Strategy.DNSPoll
config: [polling_interval: 5_000, query: "orders.internal", node_basename: "orders"]`,
		func(t *testing.T, block string) {
			s := strategyOf[*dns.Strategy](t, layer(t, "f", block))
			require.Equal(t, "orders.internal", s.Queries[0].Name)
			require.Equal(t, 5*time.Second, s.Interval)
		}},
	"old names": {`
strategy: Cluster.Strategy.DNSPoll
config:
  poll_interval: 1000
  query: 'orders.internal'
  node_basename: orders`, func(t *testing.T, block string) {
		require.Equal(t, time.Second, strategyOf[*dns.Strategy](t, layer(t, "f", block)).Interval)
	}},
	"atoms on lines": {`
strategy: Cluster.Strategy.Epmd
config:
  hosts:
    - :"a@db1"
    - :'b@db2'`, nodesOf("a@db1", "b@db2")},
	"atoms in brackets": {`
strategy: Cluster.Strategy.Epmd
config:
  hosts: [:"a@db1", :"b@db2"]
  timeout: 5_000`, nodesOf("a@db1", "b@db2")},
	"atoms in a text": {`
strategy: Cluster.Strategy.Epmd
hosts: ':"a@db1", :"b@db2"'`, nodesOf("a@db1", "b@db2")},
	"functions": {`
strategy: Cluster.Strategy.Epmd
config: [hosts: [:"a@db1"]]
connect: {:net_kernel, :connect_node, []}
disconnect: {:erlang, :disconnect_node, []}
list_nodes: {:erlang, :nodes, [:connected]}`, nodesOf("a@db1")},
	"gossip": {`
strategy: Cluster.Strategy.Gossip
config:
  port: 45_892
  if_addr: "0.0.0.0"
  multicast_if: "192.168.1.1"
  multicast_addr: "233.252.1.32"
  multicast_ttl: 1
  secret: "open sesame"`, func(t *testing.T, block string) {
		s := strategyOf[*gossip.Strategy](t, layer(t, "f", block))
		require.Equal(t, 45892, s.Port)
		require.Equal(t, "open sesame", s.Secret)
		require.Equal(t, []string{"192.168.1.1"}, s.MulticastInterfaces)
	}},
	"gossip with tuples": {`
strategy: Cluster.Strategy.Gossip
config: [if_addr: {0,0,0,0}, multicast_addr: {230,1,1,251}, broadcast_only: false]`,
		func(t *testing.T, block string) {
			s := strategyOf[*gossip.Strategy](t, layer(t, "f", block))
			require.Equal(t, "230.1.1.251", s.Groups[0].String())
			require.False(t, s.BroadcastOnly)
		}},
	"gossip without options": {"\nstrategy: Cluster.Strategy.Gossip\nconfig: []", func(t *testing.T, block string) {
		strategyOf[*gossip.Strategy](t, layer(t, "f", block))
	}},
	"this host": {"\nstrategy: Cluster.Strategy.LocalEpmd\nconfig:", func(t *testing.T, block string) {
		strategyOf[*epmd.Strategy](t, layer(t, "f", block))
	}},
	"hosts of Erlang": {"\nstrategy: Cluster.Strategy.ErlangHosts\nconfig: [timeout: 30_000]",
		func(t *testing.T, block string) { strategyOf[*epmd.Strategy](t, layer(t, "f", block)) }},
}

func TestAcceptsLibclusterTopologies(t *testing.T) {
	for name, tt := range libclusterBlocks {
		t.Run(name, func(t *testing.T) {
			tt.check(t, "topologies:\n  orders:"+strings.ReplaceAll(tt.block, "\n", "\n    "))
			tt.check(t, "topologies:\n  _:"+strings.ReplaceAll(tt.block, "\n", "\r\n    ")+"\r\n")
		})
	}
}

// nodesOf returns a function that checks the hosts of the epmd strategy.
func nodesOf(want ...string) func(*testing.T, string) {
	return func(t *testing.T, block string) {
		require.Equal(t, want, strategyOf[*epmd.Strategy](t, layer(t, "f", "name: me@h\n"+block)).Hosts)
	}
}

func TestTopologiesMayBeOneElixirKeywordList(t *testing.T) {
	s := strategyOf[*gossip.Strategy](t, layer(t, "f", `
topologies: [
  orders: [
    strategy: Cluster.Strategy.Gossip,
    config: [port: 1000, multicast_ttl: 2]
  ]
]`))
	require.Equal(t, []int{1000, 2}, []int{s.Port, s.TTL})
}

func TestUnusedLibclusterOptionsWarn(t *testing.T) {
	for _, option := range []string{"connect: {:net_kernel, :connect_node, []}", "polling_interval: 10_000"} {
		c, err := parse("topologies:\n  a:\n    strategy: Cluster.Strategy.Kubernetes\n    selector: a=b\n    " + option)
		require.NoError(t, err)
		name, _, _ := strings.Cut(option, ":")
		require.Len(t, c.Warnings, 1)
		require.Contains(t, c.Warnings[0], "topologies.a."+name+" has no effect here: only other programs use it")
	}
	_, err := parse("topologies:\n  a:\n    strategy: Cluster.Strategy.LocalEpmd\n    conect: 1")
	require.ErrorContains(t, err, `unknown key "conect"`)
}
