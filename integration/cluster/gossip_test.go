package cluster

import (
	"encoding/hex"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/gossip"
)

// Go nodes and Erlang nodes with libcluster's gossip discover each other, and reconnect after a host was unplugged.
func TestGossipDiscoversLibclusterNodes(t *testing.T) {
	c := newGossipCluster(t, "", "")
	for i := 1; i <= 3; i++ {
		c.start(i, gossipConfig{})
	}
	c.waitConnected()
	c.waitHeard()

	c.hosts.unplug(3)
	harness.Eventually(t, "the host that is cut off has lost the others", func() bool { return c.gos[3].state().Connected == "" })
	for _, b := range c.beams {
		harness.EvalWithin(t, b, "false", "lists:member('%s', nodes(connected))", c.gos[3].name)
	}
	c.hosts.plug(3)
	c.waitConnected()

	c.stop(3)
	c.waitConnected()
	harness.Eventually(t, "a node that has stopped is not heard", func() bool { return c.gos[1].state().Heard == c.others(c.gos[1].name) })
	for _, b := range c.beams {
		harness.EvalWithin(t, b, "true", "maps:get(ignored, gonode_gossip:stats()) > 0") // libcluster ignored the goodbye packet
	}
}

// `gonode run --strategy gossip` and Erlang nodes discover each other, whether the Erlang nodes use skycluster's
// multicast group or libcluster's.
func TestGossipUsesBothDefaultMulticastGroups(t *testing.T) {
	c := newGossipCluster(t, ", group => {230, 1, 1, 251}", ", group => {233, 252, 1, 32}")
	run := c.gonode(3, "run --strategy gossip --name go@"+c.hosts.address(3))
	for _, b := range c.beams {
		harness.EvalWithin(t, b, "['go@"+c.hosts.address(3)+"']", "gonode_gossip:heard()")
		harness.EvalWithin(t, b, "['go@"+c.hosts.address(3)+"']", "nodes(connected)")
	}
	run.Stop(syscall.SIGTERM)
}

// Nodes with the same libcluster secret discover each other, and a node with another secret stays alone.
func TestGossipRequiresMatchingSecret(t *testing.T) {
	const secret = `, secret => <<"somepassword">>`
	c := newGossipCluster(t, secret, secret)
	stranger := startGossipNode(t, c.hosts.name(3), gossipConfig{Name: "stranger@" + c.hosts.address(3), Secret: "another"})
	c.start(1, gossipConfig{Secret: "somepassword"})
	c.start(2, gossipConfig{Secret: "somepassword"})
	c.waitConnected()
	c.waitHeard()
	for _, b := range c.beams {
		harness.EvalWithin(t, b, "true", "maps:get(ignored, gonode_gossip:stats()) >= 3") // packets from the node with the other secret
		harness.RequireQuiet(t, b)
	}
	require.Equal(t, gossipState{}, stranger.state())
}

// Go nodes and Erlang nodes that share a host, and therefore the UDP port, all receive each other's heartbeats.
func TestGossipNodesShareUDPPortOnOneHost(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		pc, err := net.ListenPacket("udp4", "127.0.0.1:0")
		require.NoError(t, err)
		port := pc.LocalAddr().(*net.UDPAddr).Port
		require.NoError(t, pc.Close())
		all := []string{"a@127.0.0.1", "b@127.0.0.1", "x@127.0.0.1", "y@127.0.0.1"}
		beams := []*beam.Node{c.Beam("x"), c.Beam("y")}
		for _, b := range beams {
			harness.Eval(t, b, "ok", "gonode_gossip:start(#{port => %d, interface => {127, 0, 0, 1}, interval => %d, connect => false})",
				port, gossipInterval.Milliseconds())
		}
		var gos []*node.Node
		for _, name := range []string{"a", "b"} {
			g := c.GoNode(name, func(cfg *node.Config) {
				cfg.MeshInterval = -1
				cfg.Topologies = strategy.Sources(&gossip.Strategy{
					Self: cfg.Name, Port: port, MulticastInterfaces: []string{"127.0.0.1"}, Interval: gossipInterval,
				})
			})
			gos = append(gos, g)
		}
		for _, g := range gos {
			harness.Eventually(t, g.Name()+" hears all others", func() bool { return heard(g) == without(all, g.Name()) })
		}
		for _, b := range beams {
			harness.EvalWithin(t, b, atomList(without(all, b.Name())), "gonode_gossip:heard()")
		}
	})
}

// The packets in the unit tests of strategy/gossip match those that Erlang produces, and libcluster ignores our goodbye
// packets.
func TestGossipPacketsMatchErlang(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := beam.Start(t, beam.Options{Release: c.Release})
		release, err := strconv.Atoi(c.Release)
		require.NoError(t, err)
		plain := "68656172746265" + "61743a3a" + "8374000000016400046e6f6465640003614068"
		if release >= 26 { // atoms are written in UTF-8
			plain = "68656172746265" + "61743a3a" + "83740000000177046e6f64657703614068"
		}
		require.Equal(t, plain, hex.EncodeToString(b.EvalTerm(t, "gonode_gossip:packet(a@h, none)").([]byte)))
		if release < 26 {
			require.Equal(t, strings.Repeat("00", 16)+"506f109beae05de5db8c36f0e0274bd3f461c30bd52fe3a275eb88323450e1fb",
				hex.EncodeToString(b.EvalTerm(t, `gonode_gossip:packet(a@h, <<"somepassword">>, <<0:128>>)`).([]byte)))
		}
		const goodbye = `<<"goodbye::", (term_to_binary(#{node => a@h}))/binary>>`
		harness.Verify(t, b, []harness.Claim{
			{"a goodbye is ignored without a secret", "gonode_gossip:read(" + goodbye + ", none)", "ignored"},
			{"a goodbye is ignored with a secret", "gonode_gossip:read(" + goodbye + `, <<"somepassword">>)`, "ignored"},
		})
	})
}
