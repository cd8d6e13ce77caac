package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"gonode/etf"
	"gonode/events"
	"gonode/integration/beam"
	"gonode/internal/daemon/admin"
	"gonode/node"
)

// shutdownTimeout is the timeout for shutting down the Go node and its dashboard.
const shutdownTimeout = 5 * time.Second

// stage holds the nodes and servers that the scenes have started, and prints the demo's output. It is not safe for
// concurrent use.
type stage struct {
	out     io.Writer
	release string

	// These are nil until a scene sets them.
	lab       *beam.Lab
	epmd      *beam.EPMD
	erlang    map[string]*beam.Node // by name
	node      *node.Node
	dashboard *admin.Server
	sub       *events.Subscription // the Go subscriber

	shown int // number of the Erlang subscriber's messages that have been printed
}

// close stops everything that the scenes have started.
func (s *stage) close() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	// Ignore errors: Shutdown fails only if it times out, and the process is about to exit anyway.
	if s.dashboard != nil {
		_ = s.dashboard.Shutdown(ctx)
	}
	if s.node != nil {
		_ = s.node.Shutdown(ctx)
	}
	for _, n := range s.erlang {
		n.Kill()
	}
	if s.epmd != nil {
		s.epmd.Kill()
	}
}

func (s *stage) dashboardURL() string { return "http://" + s.dashboard.Addrs()[0].String() }

// say prints an indented line.
func (s *stage) say(format string, args ...any) {
	fmt.Fprintln(s.out, strings.TrimRight("  "+fmt.Sprintf(format, args...), " "))
}

// launch starts an Erlang node.
func (s *stage) launch(ctx context.Context, name string) error {
	n, err := s.lab.Launch(ctx, beam.Options{Release: s.release, Name: name, Cookie: cookie, EPMDPort: s.epmd.Port})
	if err != nil {
		return err
	}
	s.erlang[name] = n
	s.say("%s is running (Erlang/OTP %s, process %d).", name, s.release, n.Pid())
	return nil
}

// nodes evaluates an expression on an Erlang node, and then returns the nodes to which that node is connected.
func (s *stage) nodes(ctx context.Context, name, expr string) (string, error) {
	list, err := s.erlang[name].Query(ctx, expr+", lists:sort(nodes())")
	return strings.NewReplacer("[", "", "]", "", "'", "", ",", ", ").Replace(list), err
}

func (s *stage) sayConnected(name, peers string) {
	s.say("    %s is connected to %s", name, cmp.Or(peers, "no other node"))
}

// showConnections waits until each of the named Erlang nodes is connected to count nodes, and prints those nodes.
func (s *stage) showConnections(ctx context.Context, names []string, count int) error {
	s.say("")
	wait := fmt.Sprintf("true = gonode_test:wait(fun() -> length(nodes()) =:= %d end, %d)",
		count, sceneTimeout.Milliseconds())
	for _, name := range names {
		peers, err := s.nodes(ctx, name, wait)
		if err != nil {
			return err
		}
		s.sayConnected(name, peers)
	}
	return nil
}

// showEvents prints the events that the subscribers receive, until both have received an event of the given kind
// (nodeup or nodedown) for each of the named nodes.
func (s *stage) showEvents(ctx context.Context, kind string, names ...string) error {
	s.say("")
	for _, receive := range []func(context.Context) (string, error){s.receiveInGo, s.receiveInErlang} {
		var missing []string
		for _, name := range names {
			missing = append(missing, fmt.Sprintf("{%s,'%s'}", kind, name))
		}
		for len(missing) > 0 {
			got, err := receive(ctx)
			if err != nil {
				return fmt.Errorf("wait for %s: %w", missing[0], err)
			}
			missing = slices.DeleteFunc(missing, func(message string) bool { return message == got })
		}
	}
	return nil
}

// receiveInGo prints the next nodeup or nodedown that the Go subscriber receives, and returns it in Erlang's syntax.
func (s *stage) receiveInGo(ctx context.Context) (string, error) {
	for {
		ev, err := s.sub.Next(ctx)
		if err != nil {
			return "", err
		}
		switch ev := ev.(type) {
		case events.NodeUp:
			s.say("    Go subscriber     received NodeUp %s", ev.Node)
			return etf.Format(ev.Term(false)), nil
		case events.NodeDown:
			s.say("    Go subscriber     received NodeDown %s (%s)", ev.Node, etf.Format(ev.Reason))
			return etf.Format(ev.Term(false)), nil
		}
	}
}

// receiveInErlang prints and returns the next message that the Erlang subscriber receives.
func (s *stage) receiveInErlang(ctx context.Context) (string, error) {
	message, err := s.erlang[aName].Query(ctx,
		fmt.Sprintf("lists:nth(%[1]d, gonode_test:await(watcher, %[1]d, %d))", s.shown+1, sceneTimeout.Milliseconds()))
	if err != nil {
		return "", err
	}
	s.shown++
	s.say("    Erlang subscriber received %s", message)
	return message, nil
}
