package compose

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// member is a node of the cluster in docker-compose.yml. Its value is the name of the service.
type member string

var members = []member{"beam25", "beam27", "go1", "go2"}

func (m member) isGo() bool   { return strings.HasPrefix(string(m), "go") }
func (m member) host() string { return string(m) + ".gonode.test" }

// atom returns the node name as an Erlang atom.
func (m member) atom() string {
	if m.isGo() {
		return "'go@" + m.host() + "'"
	}
	return "'beam@" + m.host() + "'"
}

// except returns an Erlang list with the names of all members except the given ones.
func except(some ...member) string {
	var atoms []string
	for _, m := range members {
		if !slices.Contains(some, m) {
			atoms = append(atoms, m.atom())
		}
	}
	return "[" + strings.Join(atoms, ",") + "]"
}

// TestCluster checks that two Erlang nodes and two Go nodes in containers find each other, and notice when one of them
// disappears.
func TestCluster(t *testing.T) {
	s := newStack(t)
	t.Parallel()
	s.up(t)
	for _, scenario := range []struct {
		name string
		run  func(*testing.T, *stack)
	}{{"Join", join}, {"Page", checkDashboard}, {"Resources", checkResources}, {"Leave", leave}, {"Unplug", unplug}} {
		if !t.Run(scenario.name, func(t *testing.T) { scenario.run(t, s) }) {
			return // the next scenario needs a complete cluster
		}
	}
}

// join checks that all members connect to each other, and that each is registered with the epmd on its host.
func join(t *testing.T, s *stack) {
	s.awaitMesh(t)
	for _, m := range members {
		name := strings.TrimLeft(strings.Split(m.atom(), "@")[0], "'")
		s.await(
			t, "beam25", fmt.Sprintf("[%q]", name),
			fmt.Sprintf("[N || {ok, All} <- [erl_epmd:names(%q)], {N, _} <- All]", m.host()),
		)
	}
}

// checkDashboard checks that go1's dashboard is reachable from this host and lists the members.
func checkDashboard(t *testing.T, s *stack) {
	address, err := s.run(s.compose[0], append(s.compose[1:], "port", "go1", "9140")...)
	require.NoError(t, err)
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + address)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), "beam@beam25.gonode.test")
}

// checkResources checks the image, and that the node doesn't run as root. It logs the memory usage of an idle
// node, but enforces a limit on it only if the -limits flag is set.
func checkResources(t *testing.T, s *stack) {
	const maxImage, maxMemory = 15 << 20, 34 << 20 // bytes
	for _, image := range []string{"gonode", "gonode-go1"} {
		require.Equal(t, "65532:65532", s.docker(t, "image", "inspect", "--format", "{{.Config.User}}", image))
	}
	require.Equal(
		t, "2", s.docker(t, "image", "inspect", "--format", "{{len .RootFS.Layers}}", "gonode"),
		"the image has only the command and its licenses",
	)
	container := s.docker(t, "create", "gonode")
	defer s.docker(t, "rm", container)
	require.Contains(t, s.docker(t, "cp", container+":/licenses.txt", "-"), "==== github.com/spf13/pflag ")
	size := compressedSize(t, "gonode")
	require.LessOrEqual(t, size, maxImage, "bytes of the compressed image")

	memory, err := strconv.Atoi(strings.Fields(s.docker(t, "top", s.container(t, "go1"), "-o", "pid,rss"))[3])
	require.NoError(t, err)
	if *checkLimits {
		require.LessOrEqual(t, memory<<10, maxMemory, "bytes of resident memory")
	}

	started, err := time.Parse(time.RFC3339Nano, s.docker(t, "inspect", "--format", "{{.State.StartedAt}}", s.container(t, "go1")))
	require.NoError(t, err)
	t.Logf("image: %.1f MiB compressed; memory: %.1f MiB resident; first event %v after the start", float64(size)/(1<<20),
		float64(memory)/(1<<10), s.events(t, "go1")[0].Time.Sub(started).Round(time.Millisecond))
}

// compressedSize returns the size of an image as a registry stores it.
func compressedSize(t *testing.T, image string) int {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "docker", "save", image)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var size counter
	w := gzip.NewWriter(&size)
	_, err = io.Copy(w, out)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, cmd.Wait())
	return int(size)
}

// counter counts the bytes written to it.
type counter int

func (c *counter) Write(b []byte) (int, error) {
	*c += counter(len(b))
	return len(b), nil
}

// leave checks that the other members notice when a container is killed or stopped, and find its node again after a
// restart. They must notice because the connection closes, not because of a tick timeout.
func leave(t *testing.T, s *stack) {
	for _, c := range []struct {
		how string
		m   member
	}{{"kill", "beam25"}, {"kill", "go1"}, {"stop", "beam27"}, {"stop", "go2"}} {
		how, m := c.how, c.m
		t.Run(how+" "+string(m), func(t *testing.T) {
			watcher := s.watch(t, m)
			s.docker(t, how, s.container(t, m))
			watcher.receives(t, down(m, "connection_closed"))
			s.awaitMesh(t, m)
			if how == "stop" {
				require.Equal(
					t, "0", s.docker(t, "inspect", "--format", "{{.State.ExitCode}}", s.container(t, m)),
					"it must exit before docker kills it",
				)
			}
			if m == "go2" {
				s.docker(t, "restart", "-t", "1", s.container(t, "go2-epmd")) // like replacing the whole pod
			}
			s.docker(t, "start", s.container(t, m))
			watcher.receives(t, down(m, "connection_closed"), up(m))
			s.awaitMesh(t)
			if m.isGo() {
				s.awaitLocalNode(t, s.container(t, m))
			}
		})
	}
}

// unplug checks that both sides detect a tick timeout when a container is disconnected from the network, and find each
// other again when it is reconnected.
func unplug(t *testing.T, s *stack) {
	network := s.project + "_cluster"
	for _, m := range []member{"beam27", "go1"} {
		t.Run(string(m), func(t *testing.T) {
			watcher := s.watch(t, m)
			s.docker(t, "network", "disconnect", network, s.container(t, m))
			watcher.receives(t, down(m, "net_tick_timeout"))
			s.awaitMesh(t, m)
			if m.isGo() {
				eventually(t, "the Go node has lost the others", func() bool { return s.lost(t, m, "net_tick_timeout") == len(members)-1 })
			} else {
				s.await(t, m, "[]", "nodes()")
			}
			s.docker(t, "network", "connect", "--alias", m.host(), network, s.container(t, m))
			watcher.receives(t, down(m, "net_tick_timeout"), up(m))
			s.awaitMesh(t)
		})
	}
}

// container returns the container ID of a service.
func (s *stack) container(t *testing.T, service member) string {
	t.Helper()
	ids := strings.Fields(s.docker(t, "ps", "-aq", "--no-trunc", "--filter", "label=com.docker.compose.project="+s.project,
		"--filter", "label=com.docker.compose.service="+string(service)))
	require.Len(t, ids, 1, "containers of %s", service)
	return ids[0]
}

// eval evaluates an expression on an Erlang node, and returns the value with white space removed.
func (s *stack) eval(t *testing.T, m member, expr string) string {
	t.Helper()
	value := s.docker(t, "exec", s.container(t, m), "erl", "-noinput", "-pa", "/gonode", "-run", "gonode_container", "ask", expr)
	return strings.Join(strings.Fields(value), "")
}

// await waits until an expression evaluates to want on an Erlang node.
func (s *stack) await(t *testing.T, m member, want, expr string) {
	t.Helper()
	got := s.eval(t, m, fmt.Sprintf("F = fun() -> %s end, gonode_test:wait(fun() -> F() =:= (%s) end, %d), F()",
		expr, want, timeout.Milliseconds()))
	require.Equal(t, want, got, "%s on %s", expr, m)
}

// awaitMesh waits until all members are connected to each other and to no other nodes. The members in excluded must be
// disconnected.
func (s *stack) awaitMesh(t *testing.T, excluded ...member) {
	t.Helper()
	for _, m := range members {
		others := except(append(excluded, m)...)
		switch {
		case slices.Contains(excluded, m):
		case m.isGo():
			// Check nodes() first, because the call would connect the two nodes.
			s.await(t, erlangNode(excluded...), others, fmt.Sprintf(
				"true = lists:member(%[1]s, nodes()), lists:sort(erpc:call(%[1]s, erlang, nodes, []))", m.atom()))
		default:
			s.await(t, m, others, "lists:sort(nodes())")
		}
	}
}

// erlangNode returns an Erlang node that isn't in excluded.
func erlangNode(excluded ...member) member {
	if slices.Contains(excluded, "beam25") {
		return "beam27"
	}
	return "beam25"
}

// watcher is a process on an Erlang node that has subscribed to the events of a Go node.
type watcher struct {
	s  *stack
	at member
}

// watch starts a watcher for events about m. The watcher and the Go node that it subscribes to both run on other members.
func (s *stack) watch(t *testing.T, m member) watcher {
	t.Helper()
	w, source := watcher{s, erlangNode(m)}, member("go2")
	if m == source {
		source = "go1"
	}
	require.Equal(t, "ok", s.eval(t, w.at, fmt.Sprintf("whereis(events) =:= undefined orelse gonode_test:stop(events), "+
		"gonode_test:subscriber(events, {cluster_events, %s}, [info])", source.atom())))
	return w
}

// receives waits until the watcher has received exactly these messages.
func (w watcher) receives(t *testing.T, want ...string) {
	t.Helper()
	w.s.await(t, w.at, "["+strings.Join(want, ",")+"]",
		"[case M of {nodedown, N, #{nodedown_reason := R}} -> {nodedown, N, R}; {K, N, _} -> {K, N} end || M <- gonode_test:recorded(events)]")
}

func up(m member) string                  { return "{nodeup," + m.atom() + "}" }
func down(m member, reason string) string { return "{nodedown," + m.atom() + "," + reason + "}" }

// event is a line that gonode prints.
type event struct {
	Time                time.Time
	Event, Node, Reason string
}

// events returns the events that a Go node has printed.
func (s *stack) events(t *testing.T, m member) []event {
	t.Helper()
	var all []event
	for line := range strings.Lines(s.docker(t, "logs", s.container(t, m))) {
		var e event
		require.NoError(t, json.Unmarshal([]byte(line), &e), line)
		all = append(all, e)
	}
	return all
}

// lost returns the number of nodes whose latest event on the Go node m is a nodedown with the given reason.
func (s *stack) lost(t *testing.T, m member, reason string) int {
	t.Helper()
	last := map[string]string{}
	for _, e := range s.events(t, m) {
		last[e.Node] = e.Reason
	}
	n := 0
	for _, r := range last {
		if r == reason {
			n++
		}
	}
	return n
}

// TestInterruptRemovesContainers checks that an interrupted test removes its containers and networks.
func TestInterruptRemovesContainers(t *testing.T) {
	s := newStack(t)
	t.Parallel()
	count := func(what ...string) int {
		return len(strings.Fields(s.docker(t, append(what, "-q", "--filter", "label=com.docker.compose.project="+s.project)...)))
	}
	var out strings.Builder
	cmd := exec.Command(os.Args[0], "-test.run", "^TestCluster$")
	cmd.Env = append(os.Environ(), projectVariable+"="+s.project)
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	eventually(t, "the cluster is up", func() bool { return count("ps") == 5 })
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait(), "an interrupted test must fail")
	require.Contains(t, out.String(), "interrupt")
	require.Zero(t, count("ps", "-a"), "containers remain: %s", &out)
	require.Zero(t, count("network", "ls"), "networks remain: %s", &out)
}
