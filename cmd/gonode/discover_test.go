package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/freeport"
	"gonode/strategy"
	"gonode/strategy/gossip"
)

// runCommand runs gonode in this process, and returns its exit code and output.
func runCommand(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	a := &cli.App{Strategies: strategies(), Stdout: &out, Stderr: &errs, LookupEnv: vars{}.lookup}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	code = a.Execute(ctx, root(a), args)
	return code, out.String(), errs.String()
}

// discoveredNodes converts the NDJSON output of discover to strings of the form "node topology address".
func discoveredNodes(t *testing.T, stdout string) []string {
	t.Helper()
	var nodes []string
	for line := range strings.Lines(stdout) {
		var f struct{ Node, Topology, Address string }
		require.NoError(t, json.Unmarshal([]byte(line), &f), line)
		nodes = append(nodes, strings.TrimSpace(f.Node+" "+f.Topology+" "+f.Address))
	}
	return nodes
}

func TestDiscoverByDNS(t *testing.T) {
	server := dnstest.Start(t, "app.test. 60 IN A 10.0.0.1", "app.test. 60 IN A 10.0.0.2",
		"_erlang._tcp.app.test. 60 IN SRV 0 0 9100 one.app.test.")
	ask := []string{
		"discover", "-o", "ndjson", "--strategy", "dns", "-O", "server=" + server.Addr(),
		"-O", "basename=shop", "-O",
	}
	code, stdout, stderr := runCommand(t, append(ask, "query=app.test.")...)
	require.Zero(t, code, stderr)
	require.Equal(t, []string{"shop@10.0.0.1 dns", "shop@10.0.0.2 dns"}, discoveredNodes(t, stdout))

	code, stdout, stderr = runCommand(t, append(ask, "queries=[{name: _erlang._tcp.app.test., type: SRV, use_port: true, basename: b}]")...)
	require.Zero(t, code, stderr)
	require.Equal(t, []string{"b@one.app.test dns one.app.test:9100"}, discoveredNodes(t, stdout))

	code, stdout, stderr = runCommand(t, append(ask, "queries=[{name: app.test.}, {name: none.test.}]")...)
	require.Equal(t, cli.ExitUnreachable, code)
	require.Equal(t, []string{"shop@10.0.0.1 dns", "shop@10.0.0.2 dns"}, discoveredNodes(t, stdout), "partial results are still printed")
	require.Contains(t, stderr, "gonode: discover: topology dns: dns: address records: lookup none.test. on "+server.Addr()+": no such host")
}

func TestDiscoverListsEachSRVRecordOfOneHost(t *testing.T) {
	server := dnstest.Start(t, "app.test. 60 IN SRV 0 0 9101 one.test.", "app.test. 60 IN SRV 0 0 9102 one.test.")
	code, stdout, stderr := runCommand(t, "discover", "-o", "ndjson", "--strategy", "dns", "-O", "server="+server.Addr(),
		"-O", "query=app.test.", "-O", "type=SRV", "-O", "use_port=true")
	require.Zero(t, code, stderr)
	nodes := discoveredNodes(t, stdout)
	require.Len(t, nodes, 2)
	require.Contains(t, nodes[0], "-9101@one.test dns one.test:9101")
	require.Contains(t, nodes[1], "-9102@one.test dns one.test:9102")
}

func TestDiscoverNotesAssumedNames(t *testing.T) {
	server := dnstest.Start(t, "app.test. 60 IN A 127.0.0.1", "app.test. 60 IN SRV 0 0 9100 one.test.")
	notes := func(more ...string) string {
		args := []string{"discover", "--strategy", "dns", "-O", "server=" + server.Addr(), "-O", "query=app.test."}
		code, _, stderr := runCommand(t, append(args, more...)...)
		require.Zero(t, code, stderr)
		return stderr
	}
	require.Contains(t, notes("--epmd-port", strconv.Itoa(freeport.Get())),
		"topology dns can't list the nodes on host 127.0.0.1: epmd")
	require.Contains(t, notes("-O", "type=SRV", "-O", "use_port=true"),
		"topology dns only assumes the name gonode@one.test: the node at one.test:9100 reports its name when it is connected")
	require.NotContains(t, notes("-O", "basename=shop"), "assumes")
}

func TestDiscoverFailsIfPatternReachesNoEPMD(t *testing.T) {
	server := dnstest.Start(t, "app.test. 60 IN A 127.0.0.1")
	code, _, stderr := runCommand(t, "discover", "--strategy", "dns", "-O", "server="+server.Addr(), "-O", "query=app.test.",
		"-O", "basename=shop*", "--epmd-port", strconv.Itoa(freeport.Get()))
	require.Equal(t, cli.ExitUnreachable, code, stderr)
	require.Contains(t, stderr, "the names of the nodes on 127.0.0.1 are unknown")
}

func TestDiscoverByHTTP(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/nodes" {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write([]byte("a@127.0.0.1\nb@127.0.0.1\n"))
	}))
	defer server.Close()
	code, stdout, stderr := runCommand(t, "discover", "--strategy", "http", "-O", "url="+server.URL+"/nodes", "-o", "ndjson")
	require.Zero(t, code, stderr)
	require.Equal(t, []string{"a@127.0.0.1 http", "b@127.0.0.1 http"}, discoveredNodes(t, stdout))
	code, stdout, stderr = runCommand(t, "discover", "--strategy", "http", "-O", "url="+server.URL+"/other", "-o", "ndjson")
	require.Equal(t, cli.ExitFailure, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "404")
}

func TestDiscoverWarnsIfSelectorMatchesNothing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"kind": "EndpointSliceList", "apiVersion": "discovery.k8s.io/v1", "metadata": {"resourceVersion": "1"}, "items": []}`))
	}))
	defer server.Close()
	kubeconfig := filepath.Join(t.TempDir(), "config")
	require.NoError(t,
		os.WriteFile(kubeconfig, fmt.Appendf(nil, `{clusters: [{name: c, cluster: {server: %q}}], current-context: x,
		contexts: [{name: x, context: {cluster: c, namespace: shop}}]}`, server.URL), 0o600))
	code, stdout, stderr := runCommand(t, "discover", "--strategy", "kubernetes", "-O", "kubeconfig="+kubeconfig, "-O", "selector=app=shop", "-o", "ndjson")
	require.Zero(t, code, stderr)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "warning: topology kubernetes: no service in the namespace that matches app=shop has endpoints")
}

// packet is a line in the output of discover --listen.
type packet struct {
	Node, Kind, Reason string
	Accepted           bool
}

// startGossip runs a gossip strategy until the test finishes.
func startGossip(t *testing.T, s *gossip.Strategy) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	out := make(chan strategy.Set)
	go func() { done <- s.Run(ctx, out) }() // stopped by the cleanup
	go func() {                             // exits when the cleanup closes out
		for range out {
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		close(out)
	})
}

// startGossipPair starts one gossip strategy without a secret and one with the secret xyzzy. It returns the flags that
// select their port and interface.
func startGossipPair(t *testing.T) []string {
	t.Helper()
	port := freeport.Get()
	loopback := []string{"127.0.0.1"}
	startGossip(t, &gossip.Strategy{Self: "plain@h", Port: port, MulticastInterfaces: loopback, Interval: 50 * time.Millisecond})
	startGossip(
		t,
		&gossip.Strategy{
			Self:                "secret@h",
			Port:                port,
			MulticastInterfaces: loopback,
			Interval:            50 * time.Millisecond,
			Secret:              "xyzzy",
		},
	)
	return []string{"-O", fmt.Sprintf("port=%d", port), "-O", "interfaces=127.0.0.1", "-O", "interval=200ms"}
}

func TestDiscoverByGossipFindsOnlyNodesWithSameSecret(t *testing.T) {
	where := startGossipPair(t)
	code, stdout, stderr := runCommand(t, append([]string{"discover", "--strategy", "gossip", "-o", "ndjson"}, where...)...)
	require.Zero(t, code, stderr)
	require.Equal(t, []string{"plain@h gossip"}, discoveredNodes(t, stdout))
	code, stdout, stderr = runCommand(t, append([]string{
		"discover", "--strategy", "gossip", "-o", "ndjson", "-O", "secret=xyzzy",
	}, where...)...)
	require.Zero(t, code, stderr)
	require.Equal(t, []string{"secret@h gossip"}, discoveredNodes(t, stdout))
}

// For each packet, the output also says whether a node with the given secret would accept it.
func TestDiscoverListenShowsEveryPacket(t *testing.T) {
	where := startGossipPair(t)
	listen := func(more ...string) map[string]packet {
		code, stdout, stderr := runCommand(t, append(append([]string{
			"discover", "--listen", "-c", "60", "--for", "10s", "-o", "json",
		}, where...), more...)...)
		require.Zero(t, code, stderr)
		require.NotContains(t, stdout+stderr, "xyzzy")
		seen := map[string]packet{}
		for line := range strings.Lines(stdout) {
			var p packet
			require.NoError(t, json.Unmarshal([]byte(line), &p), line)
			require.NotEqual(t, "gonode@127.0.0.1", p.Node, "a listener sends no packets")
			seen[p.Node] = p
		}
		return seen
	}
	seen := listen()
	require.True(t, seen["plain@h"].Accepted)
	require.Equal(t, "heartbeat", seen["plain@h"].Kind)
	require.Equal(t, "encrypted with another secret", seen[""].Reason)
	seen = listen("-O", "secret=xyzzy")
	require.True(t, seen["secret@h"].Accepted)
	require.False(t, seen["plain@h"].Accepted)

	code, stdout, stderr := runCommand(t, append([]string{"discover", "--listen", "-c", "3"}, where...)...)
	require.Zero(t, code, stderr)
	require.Len(t, strings.Split(strings.TrimSpace(stdout), "\n"), 4, "a header and three packets")
	require.Regexp(t, `(?m)^20.*Z +lo0? +[0-9.]+:\d+ +(heartbeat|-) `, stdout)
}

func TestDiscoverListenTimesOut(t *testing.T) {
	silent := strconv.Itoa(freeport.Get())
	code, _, stderr := runCommand(t, "discover", "--listen", "-O", "port="+silent, "-O", "interfaces=127.0.0.1", "-c", "1", "--for", "200ms")
	require.Equal(t, cli.ExitTimeout, code)
	require.Contains(t, stderr, "0 of 1 packets within 200ms")
}
