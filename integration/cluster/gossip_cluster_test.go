package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/strategy"
	"gonode/strategy/gossip"
)

const (
	gossipInterval = 200 * time.Millisecond
	gossipTickTime = 2 * time.Second
	gossipEPMD     = 14369 // the port of epmd on each host
)

// gossipCluster consists of three hosts. Each can run a Go node (go1 to go3), and some also run an Erlang node (beam1 and
// so on). Only the hosts with an Erlang node run epmd.
type gossipCluster struct {
	t       *testing.T
	release string
	hosts   *hosts
	gos     map[int]*gossipNode // by host
	beams   []*beam.Node
}

// newGossipCluster starts one Erlang node for each argument. Each argument holds extra options for
// gonode_gossip:start/1 in Erlang syntax, such as ", port => 45892".
func newGossipCluster(t *testing.T, options ...string) *gossipCluster {
	t.Helper()
	releases := needs.Erlang(t)
	t.Parallel()
	c := &gossipCluster{t: t, release: releases[len(releases)-1], hosts: newHosts(t, 3), gos: map[int]*gossipNode{}}
	lab, err := beam.Open()
	require.NoError(t, err)
	for i, options := range options {
		i++ // hosts are numbered from 1
		e, err := lab.LaunchEPMDIn(t.Context(), c.release, c.hosts.name(i), gossipEPMD)
		t.Cleanup(e.Kill)
		require.NoError(t, err)
		b := beam.Start(t, beam.Options{
			Release: c.release, Name: fmt.Sprintf("beam%d@%s", i, c.hosts.address(i)), Cookie: harness.Cookie, EPMDPort: gossipEPMD,
			Namespace: c.hosts.name(i), Args: []string{"-kernel", "net_ticktime", fmt.Sprint(gossipTickTime.Seconds())},
		})
		harness.Eval(t, b, "ok", "gonode_gossip:start(#{interval => %d%s})", gossipInterval.Milliseconds(), options)
		c.beams = append(c.beams, b)
	}
	return c
}

// gonode runs a gonode command on a host. line is in shell syntax.
func (c *gossipCluster) gonode(i int, line string) *harness.Program {
	c.t.Helper()
	local := &harness.Cluster{T: c.t, Release: c.release, EPMD: &beam.EPMD{Port: gossipEPMD}}
	return local.Shell(fmt.Sprintf("exec ip netns exec %s gonode %s --tick-time %v", c.hosts.name(i), line, gossipTickTime))
}

// start starts the Go node on a host, replacing any that is running there.
func (c *gossipCluster) start(i int, config gossipConfig) {
	c.t.Helper()
	c.stop(i)
	config.Name = fmt.Sprintf("go%d@%s", i, c.hosts.address(i))
	c.gos[i] = startGossipNode(c.t, c.hosts.name(i), config)
}

// stop shuts down the Go node on a host, if there is one.
func (c *gossipCluster) stop(i int) {
	c.t.Helper()
	if g := c.gos[i]; g != nil {
		g.stop(c.t)
		delete(c.gos, i)
	}
}

// others returns the names of all nodes except self, separated by spaces.
func (c *gossipCluster) others(self string) string {
	var list []string
	for _, g := range c.gos {
		list = append(list, g.name)
	}
	for _, b := range c.beams {
		list = append(list, b.Name())
	}
	slices.Sort(list)
	return without(list, self)
}

// without returns the names in list except name, separated by spaces.
func without(list []string, name string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(list), func(n string) bool { return n == name }), " ")
}

// atomList converts space-separated names to an Erlang list of atoms.
func atomList(names string) string { return "['" + strings.ReplaceAll(names, " ", "','") + "']" }

// waitConnected waits until every node is connected to all others.
func (c *gossipCluster) waitConnected() {
	c.t.Helper()
	for _, g := range c.gos {
		harness.Eventually(c.t, g.name+" is connected to all others", func() bool { return g.state().Connected == c.others(g.name) })
	}
	for _, b := range c.beams {
		harness.EvalWithin(c.t, b, atomList(c.others(b.Name())), "lists:sort(nodes(connected))")
	}
}

// waitHeard waits until every node has received heartbeats from all others.
func (c *gossipCluster) waitHeard() {
	c.t.Helper()
	for _, g := range c.gos {
		harness.Eventually(c.t, g.name+" hears all others", func() bool { return g.state().Heard == c.others(g.name) })
	}
	for _, b := range c.beams {
		harness.EvalWithin(c.t, b, atomList(c.others(b.Name())), "gonode_gossip:heard()")
	}
}

// A Go node on another host runs in a separate process, because it needs its own network namespace. The process is the
// test binary, which TestMain turns into a node if gossipVariable is set. It prints its state whenever that changes,
// and shuts down when standard input is closed.

// gossipVariable names an environment variable that holds a gossipConfig in JSON.
const gossipVariable = "GONODE_TEST_GOSSIP"

// gossipConfig is the part of a Go node's configuration that the tests vary.
type gossipConfig struct {
	Name   string
	Secret string
}

// gossipState holds space-separated lists of node names.
type gossipState struct{ Connected, Heard string }

// runGossipNode is the main function of a Go node's process.
func runGossipNode(text string) {
	var config gossipConfig
	err := json.Unmarshal([]byte(text), &config)
	if err == nil {
		err = config.run()
	}
	if err != nil {
		log.Fatal(err)
	}
}

func (c gossipConfig) run() error {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := &gossip.Strategy{Self: c.Name, Secret: c.Secret, Interval: gossipInterval, Logger: logger}
	n, err := node.Start(context.Background(), node.Config{
		Name: c.Name, Cookie: harness.Cookie, EPMDPort: gossipEPMD, TickTime: gossipTickTime,
		MeshInterval: gossipInterval, Topologies: strategy.Sources(s), Logger: logger,
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { // exits when standard input is closed
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for range n.Events().Subscribe(ctx, events.Discovery()).All() {
		if err := json.NewEncoder(os.Stdout).Encode(gossipState{harness.NodeNames(n), heard(n)}); err != nil {
			return err
		}
	}
	return n.Shutdown(context.Background())
}

// heard returns the nodes that the gossip strategy lists, separated by spaces.
func heard(n *node.Node) string {
	var list []string
	for _, s := range n.Discovery().Status() {
		for _, w := range s.Wants {
			if w.Source == "gossip" && !w.Missing {
				list = append(list, s.Node)
			}
		}
	}
	return strings.Join(list, " ")
}

// gossipNode is the test's handle for a Go node's process.
type gossipNode struct {
	*nodeProcess
	name string

	mu   sync.Mutex
	last gossipState
}

// startGossipNode starts a Go node in a network namespace. It is killed at the end of the test.
func startGossipNode(t *testing.T, namespace string, c gossipConfig) *gossipNode {
	t.Helper()
	config, err := json.Marshal(c)
	require.NoError(t, err)
	g := &gossipNode{name: c.Name}
	g.nodeProcess = startNodeProcess(t, namespace, gossipVariable+"="+string(config), func(line string) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if err := json.Unmarshal([]byte(line), &g.last); err != nil {
			t.Error(err)
		}
	})
	return g
}

func (g *gossipNode) state() gossipState {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.last
}

// stop shuts the node down.
func (g *gossipNode) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, g.stdin.Close())
	select {
	case <-g.done:
		require.Zero(t, g.cmd.ProcessState.ExitCode(), "%s has failed", g.name)
	case <-time.After(harness.Patience):
		require.Fail(t, "the Go node does not shut down")
	}
}
