package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"

	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/internal/daemon/admin"
	"gonode/node"
	"gonode/strategy"
	epmdstrategy "gonode/strategy/epmd"
)

const (
	goName = "go@127.0.0.1"
	aName  = "a@127.0.0.1"
	bName  = "b@127.0.0.1"
	cName  = "c@127.0.0.1"
)

var cookie = rand.Text()

func erlangNames() []string { return []string{aName, bName, cName} }

// A scene is one step of the demo.
type scene struct {
	heading string
	play    func(context.Context) error
	next    string // completes the prompt "Press Enter to" after the scene
}

func (s *stage) scenes() []scene {
	return []scene{
		{"Three Erlang nodes start, with no code to find each other", s.startErlang, "start the Go node"},
		{"A Go node joins them and forms the cluster", s.startGo, "subscribe to its events"},
		{"Go and Erlang subscribe to nodeup and nodedown", s.subscribe, "kill " + bName},
		{"A node is killed, and both subscribers receive nodedown", s.kill, "restart " + bName},
		{"The node returns, and both subscribers receive nodeup", s.restart, "split the cluster"},
		{"The cluster splits, and the Go node heals the partition", s.partition, "stop all nodes"},
	}
}

func (s *stage) startErlang(ctx context.Context) (err error) {
	if s.lab, err = beam.Open(); err != nil {
		return err
	}
	if s.epmd, err = s.lab.LaunchEPMD(ctx, s.release); err != nil {
		return err
	}
	s.erlang = map[string]*beam.Node{}
	for _, name := range erlangNames() {
		if err := s.launch(ctx, name); err != nil {
			return err
		}
	}
	return s.showConnections(ctx, erlangNames(), 0)
}

func (s *stage) startGo(ctx context.Context) (err error) {
	s.node, err = node.Start(ctx, node.Config{
		Name:     goName,
		Cookie:   cookie,
		Visible:  true,
		EPMD:     epmd.External,
		EPMDPort: s.epmd.Port,
		Logger:   slog.New(slog.DiscardHandler), // the demo prints its own commentary instead
		Topologies: []strategy.Source{
			{Name: "demo", Form: true, Strategy: &epmdstrategy.Strategy{Nodes: erlangNames()}},
		},
	})
	if err != nil {
		return err
	}
	dashboard := admin.New(s.node, admin.Config{Listen: []string{"0"}})
	if err := dashboard.Start(); err != nil {
		return err
	}
	s.dashboard = dashboard
	s.say("%s is running, with its dashboard at %s", goName, s.dashboardURL())
	s.say("It connects to the Erlang nodes, and has them connect to each other.")
	if err := s.showConnections(ctx, erlangNames(), 3); err != nil {
		return err
	}
	const ping = "net_adm:ping('" + goName + "')"
	pong, err := s.erlang[aName].Query(ctx, ping)
	if err != nil {
		return err
	}
	s.say("")
	s.say("On %s, %s returns %s.", aName, ping, pong)
	return nil
}

func (s *stage) subscribe(ctx context.Context) error {
	const server = "{cluster_events, '" + goName + "'}"
	s.say("The Go subscriber runs in the Go node:")
	s.say("    sub := n.Events().Subscribe(ctx)")
	s.sub = s.node.Events().Subscribe(context.WithoutCancel(ctx)) // outlives the scene, and closes when the node stops
	s.say("The Erlang subscriber is a process on %s:", aName)
	s.say("    gen_server:call(%s, {subscribe, self(), [replay]})", server)
	if _, err := s.erlang[aName].Query(ctx, "ok = gonode_test:subscriber(watcher, "+server+", [replay])"); err != nil {
		return err
	}
	s.say("Both start with a nodeup for each node that is already connected.")
	return s.showEvents(ctx, "nodeup", erlangNames()...)
}

func (s *stage) kill(ctx context.Context) error {
	b := s.erlang[bName]
	s.say("%s (process %d) is killed with SIGKILL.", bName, b.Pid())
	b.Kill()
	if err := s.showEvents(ctx, "nodedown", bName); err != nil {
		return err
	}
	return s.showConnections(ctx, []string{aName, cName}, 2)
}

func (s *stage) restart(ctx context.Context) error {
	if err := s.launch(ctx, bName); err != nil {
		return err
	}
	s.say("The Go node finds it, and brings it back into the cluster.")
	if err := s.showEvents(ctx, "nodeup", bName); err != nil {
		return err
	}
	return s.showConnections(ctx, erlangNames(), 3)
}

func (s *stage) partition(ctx context.Context) error {
	s.say("%s loses its connections to the other Erlang nodes.", aName)
	// Disconnect and list the remaining nodes in a single query, because the partition might heal between two queries.
	left, err := s.nodes(ctx, aName, fmt.Sprintf("[erlang:disconnect_node(N) || N <- nodes() -- ['%s']]", goName))
	if err != nil {
		return err
	}
	s.say("")
	s.sayConnected(aName, left)
	s.say("")
	s.say("Idle Erlang nodes don't reconnect by themselves. The Go node reconnects them.")
	return s.showConnections(ctx, erlangNames(), 3)
}
