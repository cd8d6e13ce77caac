package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

func TestOtherHostsGetOnlyProbesAndMetrics(t *testing.T) {
	n := start(t, "a", freeport.Get())
	podAddress := &net.TCPAddr{IP: net.IPv4(10, 9, 0, 1)}
	for name, c := range map[string]struct {
		arrival  net.Addr
		public   bool
		showsAll bool
	}{
		"pod's address": {arrival: podAddress},
		"public":        {arrival: podAddress, public: true, showsAll: true},
		"loopback":      {arrival: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, showsAll: true},
		"IPv6 loopback": {arrival: &net.TCPAddr{IP: net.IPv6loopback}, showsAll: true},
		"Unix socket":   {arrival: &net.UnixAddr{}, showsAll: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := serve(t, n, Config{Public: c.public, Ready: func() error { return errors.New("tenant acme") }})
			request := func(method, path string) *httptest.ResponseRecorder {
				ctx := context.WithValue(within(t), http.LocalAddrContextKey, c.arrival)
				r := httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, nil)
				r.RemoteAddr = "127.0.0.6:1" // a sidecar proxy
				w := httptest.NewRecorder()
				s.http.Handler.ServeHTTP(w, r)
				return w
			}
			require.Equal(t, http.StatusOK, request("GET", "/healthz").Code)
			require.Contains(t, request("GET", "/metrics").Body.String(), "gonode_build_info")
			ready := request("GET", "/readyz")
			require.Equal(t, http.StatusServiceUnavailable, ready.Code)
			if c.showsAll {
				require.Equal(t, "tenant acme\n", ready.Body.String())
				require.Equal(t, http.StatusOK, request("GET", "/members").Code)
				return
			}
			require.NotContains(t, ready.Body.String(), "acme")
			for _, path := range []string{"/", "/members", "/history", "/events", "/inside/a@127.0.0.1", "/explain/b@127.0.0.1"} {
				refused := request("GET", path)
				require.Equal(t, http.StatusForbidden, refused.Code, path)
				require.Contains(t, refused.Body.String(), "http.public")
			}
			require.Equal(t, http.StatusForbidden, request("DELETE", "/gone/b@127.0.0.1").Code)
		})
	}
}
