package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"gonode/daemon"
	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/internal/testkit/freeport"
	"gonode/internal/testkit/testenv"
	"gonode/node"
	"gonode/strategy"
)

// programVariable selects the program that the test binary runs instead of the tests.
const programVariable = "GONODE_TEST_DAEMON"

func TestMain(m *testing.M) {
	switch os.Getenv(programVariable) {
	case "":
	case "lifecycle":
		lifecycleProgram()
	case "settings":
		programWithSettings()
	default:
		program()
	}
	testenv.Clean()
	os.Exit(m.Run())
}

// fixed is a strategy that lists a single node.
type fixed struct {
	Node string `config:"node"`
}

func (f *fixed) Run(ctx context.Context, out chan<- strategy.Set) error {
	out <- strategy.Set{Nodes: strategy.Nodes("fixed", f.Node)}
	<-ctx.Done()
	return ctx.Err()
}

// peer is a process on the test's node.
var peer = gen.ProcessID{Name: "peer", Node: "peer@127.0.0.1"}

// program serves calls that block until the program receives the atom 'finish'. It becomes ready when it receives 'ready'.
func program() {
	jobs := prometheus.NewCounter(prometheus.CounterOpts{Name: "program_jobs_total", Help: "Jobs."})
	var ready atomic.Bool
	finish := make(chan struct{})
	var started context.Context // stands in for a resource such as a database pool
	var goNode *node.Node
	daemon.Main(daemon.Options{
		Configure: func(cfg *node.Config) { cfg.NilAsUndefined = true },
		Start: func(ctx context.Context, n *node.Node) error {
			started, goNode = ctx, n
			if slices.Contains(os.Args, "node=peer@127.0.0.1") {
				return errors.New("os.Args shows the value of --option")
			}
			if err := n.Call(ctx, peer, gen.Atom("starting"), nil); err != nil {
				return err
			}
			if err := n.Export("shop", "price", func() int { return 7 }); err != nil {
				return err
			}
			return node.Serve(n, "work", func(context.Context, any) (any, error) {
				jobs.Inc()
				<-finish
				return nil, started.Err()
			}, node.OnMessage(func(_ context.Context, message gen.Atom) {
				if message == "ready" {
					ready.Store(true)
				} else {
					close(finish)
				}
			}))
		},
		Stop: func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			return goNode.Send(ctx, peer, etf.Tuple{started.Err(), time.Until(deadline).Seconds()})
		},
		Ready: func() error {
			if !ready.Load() {
				return errors.New("the program is warming up")
			}
			return nil
		},
		Metrics: []prometheus.Collector{jobs},
		Strategies: []strategy.Kind{{
			Name: "fixed", New: func(string, *slog.Logger) strategy.Strategy { return &fixed{} },
		}},
	})
}

// The program sets most fields of Options, and must finish its running calls after SIGTERM.
func TestProgramStartsServesAndShutsDownGracefully(t *testing.T) {
	const patience = 30 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	epmdPort, httpPort := freeport.Get(), freeport.Get()
	n, err := node.Start(ctx, node.Config{
		Name: "peer@127.0.0.1", Cookie: "secret", EPMD: epmd.Embedded, EPMDPort: epmdPort,
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	defer n.Shutdown(ctx)
	sub := n.Events().Subscribe(ctx)
	box, err := n.Mailbox("peer")
	require.NoError(t, err)

	cmd := exec.CommandContext(ctx, os.Args[0], "--name", "program@127.0.0.1", "--http", fmt.Sprint(httpPort),
		"--strategy", "fixed", "--option", "node=peer@127.0.0.1")
	cmd.Env = append(os.Environ(), programVariable+"=1", "GONODE_COOKIE=secret", fmt.Sprintf("ERL_EPMD_PORT=%d", epmdPort))
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Start())
	for {
		event, err := sub.Next(ctx)
		require.NoError(t, err, "the program didn't connect to the node that its strategy names")
		if _, ok := event.(events.NodeUp); ok {
			break
		}
	}
	waitForResponse := func(path string, code int, text string) {
		require.Eventually(t, func() bool {
			answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d%s", httpPort, path))
			if err != nil {
				return false
			}
			defer answer.Body.Close()
			body, err := io.ReadAll(answer.Body)
			require.NoError(t, err)
			return answer.StatusCode == code && regexp.MustCompile(text).Match(body)
		}, patience, 10*time.Millisecond, "%s never was %d with %q", path, code, text)
	}
	starting, err := box.Receive(ctx)
	require.NoError(t, err)
	price := func() error { return n.RPC(ctx, "program@127.0.0.1", "shop", "price", nil) }
	require.ErrorIs(t, price(), gen.ErrNoConnection, "callers turn to another node until Start has returned")
	require.NoError(t, starting.Body.(*node.Request).Reply(1))
	waitForResponse("/readyz", http.StatusServiceUnavailable, "warming up")
	require.NoError(t, price())
	work := gen.ProcessID{Name: "work", Node: "program@127.0.0.1"}
	require.NoError(t, n.Send(ctx, work, gen.Atom("ready")))
	waitForResponse("/readyz", http.StatusOK, "ready")

	var result any
	called := make(chan error, 1)
	go func() { called <- n.Call(ctx, work, 1, etf.OK(&result)) }() // exits when ctx is done
	waitForResponse("/metrics", http.StatusOK, "(?m)^program_jobs_total 1$")
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	waitForResponse("/readyz", http.StatusServiceUnavailable, "leaving")
	require.ErrorIs(t, n.Call(ctx, work, 2, nil), gen.ErrProcessUnknown)
	require.NoError(t, n.Send(ctx, work, gen.Atom("finish")))
	require.NoError(t, <-called)
	require.Equal(t, gen.Atom("undefined"), result)
	stopped, err := box.Receive(ctx)
	require.NoError(t, err)
	var stop struct {
		_       struct{} `etf:"tuple"`
		Started etf.Tuple
		Seconds float64
	}
	require.NoError(t, etf.Convert(stopped.Body, &stop))
	require.Equal(
		t, "{error,<<\"context canceled\">>}", etf.Format(stop.Started),
		"Stop runs after the last call, while the node is connected",
	)
	require.InDelta(t, 15, stop.Seconds, 10, "Kubernetes kills the program after 30 seconds")
	require.NoError(t, cmd.Wait())
}
