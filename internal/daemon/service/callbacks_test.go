//go:build unix

package service

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
	"gonode/node"
)

// If a function in daemon.Options panics, calls runtime.Goexit or hangs, the program must log its name and source line, and
// still exit in time. The exit code is nonzero unless the function is Ready.
func TestFailingProgramCallbacksAreReported(t *testing.T) {
	functions := map[string]struct {
		program func(act func()) Program
		isFatal bool
	}{
		"Options.Configure": {func(act func()) Program {
			return Program{Configure: func(*node.Config) { act() }}
		}, true},
		"Options.Start": {func(act func()) Program {
			return Program{Start: func(context.Context, *node.Node) error { act(); return nil }}
		}, true},
		"Options.Stop": {func(act func()) Program {
			return Program{Stop: func(context.Context) error { act(); return nil }}
		}, true},
		"Options.Ready": {func(act func()) Program {
			return Program{Ready: func() error { act(); return errors.New("not yet") }}
		}, false},
	}
	end := make(chan struct{})
	t.Cleanup(func() { close(end) })
	for name, f := range functions {
		for way, misbehave := range map[string]func(){
			"panic": func() { panic("untested") },
			"exit":  runtime.Goexit,
			"wait":  func() { <-end },
		} {
			t.Run(name+" "+way, func(t *testing.T) {
				t.Parallel()
				dir, err := os.MkdirTemp("", "g") // keep the name short, because Unix socket paths have a length limit
				require.NoError(t, err)
				defer os.RemoveAll(dir)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				acted := make(chan struct{})
				once := sync.OnceFunc(func() { close(acted) })
				p := f.program(func() { once(); misbehave() })
				var log syncBuffer
				if p.Stop == nil {
					go func() { // exits once the function has been called
						<-acted
						for name == "Options.Ready" && way != "wait" && !strings.Contains(log.String(), "callbacks_test.go:") {
							runtime.Gosched()
						}
						cancel()
					}()
				} else {
					p.Start = func(context.Context, *node.Node) error { cancel(); return nil }
				}
				a := &cli.App{Name: "program", Stdout: &log, Stderr: &log, LookupEnv: func(name string) (string, bool) {
					value, ok := map[string]string{"XDG_RUNTIME_DIR": dir, "GONODE_COOKIE": "secret"}[name]
					return value, ok
				}}
				root := Command(a, p)
				a.Prepare(root)
				args := []string{"--epmd", "none", "--name", "go@127.0.0.1", "--http", "unix:" + filepath.Join(dir, "http")}
				if way == "wait" && f.isFatal { // shorten the timeouts only when the test has to wait for them
					args = append(args, "--drain-time", "200ms", "--stop-time", "1s")
				}
				code := a.Execute(ctx, root, args)
				require.Equal(t, f.isFatal, code != cli.ExitOK, log.String())
				if name != "Options.Ready" || way != "wait" { // a hanging Ready is covered by TestHangingReadyIsReported
					require.Regexp(t, name+`.*callbacks_test.go:\d+`, log.String())
				}
			})
		}
	}
}

// collector misbehaves when its metrics are read.
type collector struct {
	prometheus.Collector
	act func()
}

func (c collector) Collect(chan<- prometheus.Metric) { c.act() }

// TestFailingCollectorIsSkipped checks that the other metrics are still gathered when a collector fails.
func TestFailingCollectorIsSkipped(t *testing.T) {
	for way, misbehave := range map[string]func(end <-chan struct{}){
		"panic": func(<-chan struct{}) { panic("untested") },
		"exit":  func(<-chan struct{}) { runtime.Goexit() },
		"wait":  func(end <-chan struct{}) { <-end },
	} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log syncBuffer
				var calls atomic.Int32
				end := make(chan struct{})
				jobs := prometheus.NewCounter(prometheus.CounterOpts{Name: "jobs_total", Help: "Jobs."})
				visits := prometheus.NewCounter(prometheus.CounterOpts{Name: "visits_total", Help: "Visits."})
				registry := prometheus.NewPedanticRegistry()
				registry.MustRegister(wrapCollectors([]prometheus.Collector{
					jobs, collector{visits, func() { calls.Add(1); misbehave(end) }},
				}, slog.New(slog.NewTextHandler(&log, nil)))...)
				for range 2 {
					found, err := registry.Gather()
					require.NoError(t, err)
					require.Len(t, found, 1)
				}
				require.Regexp(t, `service.collector.*callbacks_test.go:\d+`, log.String())
				require.Equal(t, way == "wait", calls.Load() == 1, "it isn't called while it hangs")
				close(end)
			})
		})
	}
}
