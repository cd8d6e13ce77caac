package admin

import (
	"errors"
	"net"
	"net/http"

	"gonode/internal/util/web"
)

const onlyOnLoopback = "is only served on the loopback interface: forward the port, or set http.public"

// listenerHandler returns the handler for the Server's own listeners, which applies Config.Public.
func (s *Server) listenerHandler() http.Handler {
	if s.cfg.Public {
		return s.handler
	}
	monitoring := s.monitoringRoutes()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if arrivedLocally(r) {
			s.handler.ServeHTTP(w, r)
		} else {
			monitoring.ServeHTTP(w, r)
		}
	})
}

// arrivedLocally reports whether r arrived at a loopback address or a Unix socket. The client's address doesn't tell,
// because a sidecar proxy forwards the requests of other hosts from a loopback address.
func arrivedLocally(r *http.Request) bool {
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return !isTCP || local.IP.IsLoopback()
}

// monitoringRoutes returns the handler for other hosts.
func (s *Server) monitoringRoutes() http.Handler {
	return s.mux(map[string]http.HandlerFunc{
		"GET /healthz": probe(withoutReason(s.health), "ok"),
		"GET /readyz":  probe(withoutReason(s.ready), "ready"),
		"GET /metrics": web.Bounded(s.metrics.handler.ServeHTTP),
		"/": func(w http.ResponseWriter, _ *http.Request) {
			web.WriteText(w, http.StatusForbidden, "this path "+onlyOnLoopback+"\n")
		},
	})
}

// withoutReason hides the error of a check, which can contain the name of a process or the output of a program.
func withoutReason(check func() error) func() error {
	return func() error {
		if check() != nil {
			return errors.New("the probe failed; the reason " + onlyOnLoopback)
		}
		return nil
	}
}
