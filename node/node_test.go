package node

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/events"
	"gonode/internal/testkit/freeport"
	"gonode/strategy"
)

func TestStartFailsIfNameIsTaken(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	start(t, "a@127.0.0.1", port)
	_, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.ErrorIs(t, err, epmd.ErrTaken)
}

func TestAnotherNodeTakesOverEmbeddedEPMD(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	first, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.NoError(t, err)
	start(t, "b@127.0.0.1", port)
	require.NoError(t, shutdown(first))
	c := start(t, "c@127.0.0.1", port)
	require.Eventually(t, func() bool { return c.Connect(testContext(t), "b@127.0.0.1") == nil }, patience, 50*time.Millisecond)
}

func TestConcurrentShutdownCallsStopTheNode(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	sub := b.Events().Subscribe(t.Context())
	var once sync.WaitGroup
	for range 3 {
		once.Go(func() { require.NoError(t, shutdown(a)) })
	}
	once.Wait()
	require.Equal(t, a.Name(), next[events.NodeDown](t, sub).Node)
	<-a.Done()
	require.Error(t, a.Connect(testContext(t), b.Name()))
	require.False(t, a.Runtime().IsAlive())
}

func TestShutdownSucceedsIfContextExpiresAfterConnectionsClose(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan *Node, 1)
	slow := strategy.Func(func(running context.Context, _ chan<- strategy.Set) error {
		<-running.Done()
		<-(<-started).ctx.Done() // canceled once all connections are closed; Shutdown then waits for this function
		cancel()
		return nil
	})
	n := start(t, "a@127.0.0.1", freeport.Get(), func(cfg *Config) { cfg.Topologies = strategy.Sources(slow) })
	started <- n
	require.NoError(t, n.Shutdown(ctx))
	require.Error(t, ctx.Err())
}

// By default, Ergo would print a banner and log lines.
func TestNodePrintsNothingToStdoutOrStderr(t *testing.T) {
	stdout, stderr := os.Stdout, os.Stderr
	t.Cleanup(func() { os.Stdout, os.Stderr = stdout, stderr })
	file, err := os.Create(filepath.Join(t.TempDir(), "printed"))
	require.NoError(t, err)
	defer file.Close()
	os.Stdout, os.Stderr = file, file
	port := freeport.Get()
	a, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.NoError(t, err)
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, b.Connect(testContext(t), a.Name()))
	run(t, a, func(p *taskActor) error { return p.Send(gen.ProcessID{Name: "x", Node: "b@127.0.0.1"}, gen.Atom("x")) })
	require.NoError(t, shutdown(a))
	printed, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Empty(t, string(printed))
}
