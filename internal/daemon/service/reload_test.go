//go:build unix

package service

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/strategy"
)

// listed is a strategy that finds no nodes. It sends itself to Started whenever it starts.
type listed struct {
	Self    string
	Nodes   []string `config:"nodes"`
	Secret  string   `config:"secret"`
	File    string   `config:"file"`
	Started chan *listed
}

func (s *listed) Run(ctx context.Context, out chan<- strategy.Set) error {
	if s.Started != nil {
		s.Started <- s
	}
	if err := strategy.Send(ctx, out, strategy.Set{}); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s *listed) FilesChecksum() (string, error) {
	if s.File == "" {
		return "", nil
	}
	content, err := os.ReadFile(s.File)
	return string(content), err
}

// runListed runs a program whose first topology is a listed, and returns a function that waits for that strategy to start.
func runListed(t *testing.T, config string, configure func(*node.Config, *listed)) (r *testProgram, next func() *listed) {
	started := make(chan *listed, 10)
	r = runProgram(t, config, Program{Configure: func(cfg *node.Config) {
		s := cfg.Topologies[0].Strategy.(*listed)
		s.Started = started
		configure(cfg, s)
	}})
	return r, func() *listed {
		select {
		case s := <-started:
			return s
		case <-time.After(patience):
			require.FailNow(t, "the strategy doesn't start")
			return nil
		}
	}
}

func hangUp(t *testing.T) { require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP)) }

// reload reloads the configuration of a program that is ready, and waits until that has succeeded.
func (r *testProgram) reload() {
	r.t.Helper()
	hangUp(r.t)
	require.Contains(r.t, r.notified("READY=1"), "STATUS=configuration reloaded")
}

func TestReloadAppliesWhileWaitingForMembers(t *testing.T) {
	const waiting = "name: go@127.0.0.1\nwait: forever\n"
	serve := func(_ context.Context, n *node.Node) error {
		return node.ServeMethods(n, "prices", node.Methods{"get": func() {}})
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	logToFile := func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) }
	r := runProgram(t, waiting+"min_members: 1", Program{Start: serve, Configure: logToFile})
	r.notified("waiting for other nodes")

	// The permission is correct, although its function hasn't been exported yet.
	r.configure(waiting + "min_members: 1\ntopologies: {a: named}\npermissions: [{functions: [prices:get]}]")
	hangUp(t)
	require.Contains(t, r.sources(2), "for-go@127.0.0.1")
	logged, err := os.ReadFile(log.Name())
	require.NoError(t, err)
	require.NotContains(t, string(logged), "prices:get")

	r.configure(waiting + "min_members: 0")
	hangUp(t)
	r.notified("READY=1")
}

func TestReloadRestartsStrategyOnlyIfItsFilesHaveChanged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(file, []byte("first"), 0o600))
	r, next := runListed(t, "topologies: {a: listed}", func(_ *node.Config, s *listed) { s.File = file })
	r.notified("READY=1")
	first := next()

	r.reload()
	require.NoError(t, os.Remove(file)) // an unusable file must not stop a strategy that works
	r.reload()
	require.NoError(t, os.WriteFile(file, []byte("second"), 0o600))
	r.reload()
	require.NotSame(t, first, next())

	r.reload()
	r.configure("topologies: {a: {strategy: listed, secret: last}}")
	r.reload()
	require.Equal(t, "last", next().Secret, "there was no other restart")
}

func TestConfigureKeepsStrategyThatItHasSeen(t *testing.T) {
	seen := make(chan *listed, 1)
	_, next := runListed(t, "topologies: {a: listed}", func(_ *node.Config, s *listed) { seen <- s })
	require.Same(t, <-seen, next())
}

func TestChangesToStrategySurviveNewNameAndReload(t *testing.T) {
	r, next := runListed(t, "topologies: {a: {strategy: listed, nodes: [a@h]}}", func(cfg *node.Config, s *listed) {
		cfg.Name = "own@127.0.0.1"
		s.Secret = "from the vault"
		s.Nodes = append(s.Nodes, "seed@h")
	})
	r.notified("READY=1")
	s := next()
	want := &listed{Self: "own@127.0.0.1", Nodes: []string{"a@h", "seed@h"}, Secret: "from the vault", Started: s.Started}
	require.Equal(t, want, s)

	r.reload()
	require.Equal(t, want, s, "a running strategy is left alone")

	r.configure("topologies: {a: {strategy: listed, nodes: [b@h]}}")
	r.reload()
	want.Nodes = []string{"b@h", "seed@h"}
	require.Equal(t, want, next())
}
