//go:build unix

package hooks

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
)

// forgettableConn can silently discard writes, like a connection that a firewall has dropped from its table.
type forgettableConn struct {
	net.Conn
	forgotten *atomic.Bool
}

func (c forgettableConn) Write(p []byte) (int, error) {
	if c.forgotten.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// runOverHTTP2 runs a webhook against handler in a synctest bubble. Its first connection goes silent when forgotten is set.
func runOverHTTP2(t *testing.T, ctx context.Context, h Hook, handler http.HandlerFunc) (r *fixture, forgotten *atomic.Bool) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	network := make(pipes)
	server := &http.Server{Handler: handler, Protocols: &protocols}
	go server.Serve(network) // exits when the server is closed
	t.Cleanup(func() { server.Close() })

	r = &fixture{done: make(chan error, 1)}
	h.URL = "http://receiver/"
	var err error
	r.Runner, err = New(Config{Hub: &r.hub, Hooks: []Hook{h}, Logger: slog.New(slog.NewTextHandler(&r.log, nil))})
	require.NoError(t, err)
	forgotten = new(atomic.Bool)
	var dials atomic.Int32
	transport := r.hooks[0].client.Transport.(*http.Transport)
	transport.Protocols = &protocols
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := network.dial(ctx, "tcp", address)
		if dials.Add(1) == 1 {
			conn = forgettableConn{conn, forgotten}
		}
		return conn, err
	}
	go func() { r.done <- r.Run(ctx) }() // exits when the hub closes or ctx is done
	return r, forgotten
}

func TestWebhookAbandonsDeadConnection(t *testing.T) {
	for name, c := range map[string]struct {
		hook    Hook
		pause   time.Duration // between the death of the connection and the event
		retries uint64        // at most
	}{
		"the default":     {retries: 1},
		"a short timeout": {hook: Hook{Timeout: 100 * time.Millisecond}, retries: 1},
		"time for a ping": {pause: 20 * time.Second, retries: 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, forgotten := runOverHTTP2(t, t.Context(), c.hook, func(_ http.ResponseWriter, req *http.Request) {
					_, _ = io.Copy(io.Discard, req.Body)
				})
				r.hub.Publish(events.NodeUp{Node: "a@h"})
				synctest.Wait()
				forgotten.Store(true)
				time.Sleep(c.pause)
				r.hub.Publish(events.NodeDown{Node: "a@h"})
				time.Sleep(5 * time.Minute)
				stats := r.finish(t)[0]
				require.EqualValues(t, 2, stats.OK, r.log.String())
				require.LessOrEqual(t, stats.Retries, c.retries)
			})
		})
	}
}

func TestShutdownLogsUnhandledEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r, _ := runOverHTTP2(t, ctx, Hook{Events: Filter{"nodedown"}}, func(_ http.ResponseWriter, req *http.Request) {
			<-req.Context().Done()
		})
		for i := range 3 {
			r.hub.Publish(events.NodeUp{Node: fmt.Sprintf("n%d@h", i)})
			r.hub.Publish(events.NodeDown{Node: fmt.Sprintf("n%d@h", i)})
		}
		synctest.Wait()
		r.hub.Close()
		cancel()
		require.ErrorIs(t, <-r.done, context.Canceled)
		log := r.log.String()
		require.Contains(t, log, `level=WARN msg="hook interrupted by shutdown" hook=receiver event=nodedown node=n0@h`)
		require.Contains(t, log, `level=WARN msg="hook events dropped at shutdown" hook=receiver events=2 first="nodedown n1@h, nodedown n2@h"`)
	})
}
