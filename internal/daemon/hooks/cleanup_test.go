//go:build unix

package hooks

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
)

// webhookRunner returns a Runner for hub whose webhook posts problems to handler, and the number of open connections.
func webhookRunner(t *testing.T, hub *events.Hub, handler http.HandlerFunc) (*Runner, *atomic.Int64) {
	open := new(atomic.Int64)
	network := make(pipes)
	server := &http.Server{Handler: handler, ConnState: func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			open.Add(1)
		case http.StateClosed:
			open.Add(-1)
		}
	}}
	go server.Serve(network) // exits when the server is closed
	t.Cleanup(func() { server.Close() })
	r, err := New(Config{Hub: hub, Hooks: []Hook{{URL: "http://receiver/", Events: Filter{"problem"}, Timeout: time.Hour}}})
	require.NoError(t, err)
	r.hooks[0].client.Transport.(*http.Transport).DialContext = network.dial
	return r, open
}

func TestCanceledRunnerLeavesNothingBehind(t *testing.T) {
	for name, respond := range map[string]func(http.ResponseWriter, *http.Request){
		"an idle connection": func(http.ResponseWriter, *http.Request) {},
		"a request":          func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"a long response": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, strings.Repeat("x", 100*maxResponse))
		},
		"a pause before a retry": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var hub events.Hub
			r, open := webhookRunner(t, &hub, func(w http.ResponseWriter, req *http.Request) {
				_, _ = io.Copy(io.Discard, req.Body) // otherwise the server doesn't notice that the client has disconnected
				respond(w, req)
			})
			hub.Publish(problem("problem", "1", "bad"))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			begin := time.Now()
			require.ErrorIs(t, r.Run(ctx), context.DeadlineExceeded, name)
			require.Equal(t, time.Second, time.Since(begin), name)
			synctest.Wait()
			require.Zero(t, open.Load(), name)
			require.Zero(t, hub.Stats().Subscribers, name)
			require.Zero(t, r.Stats()[0].Running, name)
		})
	}
}
