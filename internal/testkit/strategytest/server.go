package strategytest

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"gonode/internal/util/pace"
)

// Server is an HTTP server that tracks its connections.
type Server struct {
	*httptest.Server
	t testing.TB

	mu      sync.Mutex
	open    int
	changed chan struct{}
}

// Serve starts a Server, which runs until the test ends.
func Serve(t testing.TB, handler http.HandlerFunc) *Server {
	s := &Server{Server: httptest.NewUnstartedServer(handler), t: t, changed: make(chan struct{}, 1)}
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			s.count(1)
		case http.StateClosed:
			s.count(-1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// count adds delta to the number of open connections, and returns the result.
func (s *Server) count(delta int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += delta
	if delta < 0 {
		pace.Signal(s.changed)
	}
	return s.open
}

// WaitUntilUnused waits until the clients have closed all connections. The test fails after 20 seconds, which is
// well before net/http would close an idle connection.
func (s *Server) WaitUntilUnused() {
	s.t.Helper()
	timeout := time.After(20 * time.Second)
	for s.count(0) > 0 {
		select {
		case <-s.changed:
		case <-timeout:
			s.t.Fatalf("%d connections are still open", s.count(0))
		}
	}
}
