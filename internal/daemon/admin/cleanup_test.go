package admin

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestEventStreamIsReleasedWhenItEnds(t *testing.T) {
	for name, end := range map[string]func(s *Server, hangUp func()){
		"the client hangs up":   func(_ *Server, hangUp func()) { hangUp() },
		"the Server shuts down": func(s *Server, _ func()) { _ = shutdown(s) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Start(t)
			s := New(n, Config{})
			synctest.Wait()
			before := n.Events().Stats().Subscribers
			ctx, hangUp := context.WithCancel(s.ctx) // the base context of the listeners
			defer hangUp()
			go s.handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "http://localhost/events", nil)) // exits with the stream
			synctest.Wait()
			require.Equal(t, before+1, n.Events().Stats().Subscribers, name)

			end(s, hangUp)
			synctest.Wait()
			require.Equal(t, before, n.Events().Stats().Subscribers, name)
			require.Empty(t, s.streams, name)
		})
	}
}

func TestShutdownEndsPingsAndQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noMesh := func(c *node.Config) { c.MeshInterval = -1 }
		n, peer := nodetest.Start(t, noMesh), nodetest.Start(t, noMesh)
		require.NoError(t, n.Connect(t.Context(), peer.Name()))
		synctest.Wait()
		subscribers := n.Events().Stats().Subscribers
		s := New(n, Config{})
		require.NoError(t, s.Start())
		time.Sleep(time.Minute)

		require.NoError(t, shutdown(s))
		require.Equal(t, subscribers, n.Events().Stats().Subscribers)
		synctest.Wait()
		sent := n.Stats().SignalsOut
		time.Sleep(time.Minute)
		require.Equal(t, sent, n.Stats().SignalsOut)
	})
}

func TestPingerForgetsDisconnectedNodes(t *testing.T) {
	port := freeport.Get()
	a, b := start(t, "a", port), start(t, "b", port)
	p := New(a, Config{}).pinger
	require.NoError(t, a.Connect(within(t), b.Name()))
	p.round(t.Context(), false)
	require.Len(t, p.times, 1)
	require.True(t, a.Disconnect(b.Name()))
	require.Eventually(t, func() bool { return len(a.Nodes()) == 0 }, patience, time.Millisecond)
	p.round(t.Context(), false)
	require.Empty(t, p.times)
}

func TestFailedStartClosesItsListeners(t *testing.T) {
	dir, err := os.MkdirTemp("", "g") // keep the name short, because Unix socket paths have a length limit
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "s")
	s := New(start(t, "a", freeport.Get()), Config{Listen: []string{"unix:" + socket, "no address"}})
	require.ErrorContains(t, s.Start(), "no address")
	_, err = net.Dial("unix", socket)
	require.Error(t, err)
}

func TestShutdownInterruptsRequestsWhenItsContextIsDone(t *testing.T) {
	var isBlocked atomic.Bool
	release := make(chan struct{})
	defer close(release)
	s := New(start(t, "a", freeport.Get()), Config{Listen: []string{"0"}, PingInterval: -1, Ready: func() error {
		isBlocked.Store(true)
		<-release
		return nil
	}})
	require.NoError(t, s.Start())
	result := make(chan error, 1)
	go func() { // exits when the request ends
		req, _ := http.NewRequest("GET", "http://"+s.Addrs()[0].String()+"/readyz", nil)
		_, err := client().Do(req)
		result <- err
	}()
	require.Eventually(t, isBlocked.Load, patience, time.Millisecond)

	expired, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, s.Shutdown(expired), context.Canceled)
	require.ErrorIs(t, <-result, io.EOF)
}
