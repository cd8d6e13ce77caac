package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"

	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/internal/util/web"
)

// Source provides everything that the dashboard needs other than the member list.
type Source interface {
	// Dismiss forgets a node that has left permanently. It reports whether the node was known.
	Dismiss(node string) bool

	// Trends returns the statistics of the last hour.
	Trends() health.Trends

	// Inside returns the largest and busiest processes of a node.
	Inside(ctx context.Context, node string) (health.Inside, error)
}

// Routes returns the dashboard's handlers, keyed by http.ServeMux pattern. The handlers call list, possibly concurrently,
// to get the current state of the cluster.
func Routes(list func() Members, source Source) map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /{$}":            web.Bounded(func(w http.ResponseWriter, _ *http.Request) { writePage(w, list()) }),
		"GET /members":        web.Bounded(func(w http.ResponseWriter, _ *http.Request) { web.WriteJSON(w, list()) }),
		"GET /page/{file}":    pageFile,
		"GET /history":        serveHistory(source),
		"GET /inside/{node}":  serveTop(source),
		"DELETE /gone/{node}": serveDismiss(source),
	}
}

// Handler returns a handler that serves the result of [Routes] and nothing else.
func Handler(list func() Members, source Source) http.Handler {
	mux := http.NewServeMux()
	for pattern, handler := range Routes(list, source) {
		mux.Handle(pattern, handler)
	}
	return web.CheckHost(mux)
}

// serveHistory serves the statistics of the last hour. The response is large, so it isn't indented.
func serveHistory(source Source) http.HandlerFunc {
	return web.Bounded(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(source.Trends()) // ignore the error: the client may have disconnected
	})
}

// serveTop serves the largest and busiest processes of a node.
func serveTop(source Source) http.HandlerFunc {
	return web.Bounded(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithoutCancel(r.Context()) // other clients share the result, so a disconnect must not cancel the query
		found, err := source.Inside(ctx, r.PathValue("node"))
		switch {
		case errors.Is(err, survey.ErrNoMember):
			web.WriteText(w, http.StatusNotFound, err.Error()+"\n")
		case err != nil:
			web.WriteText(w, http.StatusBadGateway, err.Error()+"\n")
		default:
			web.WriteJSON(w, found)
		}
	})
}

// serveDismiss forgets a node that has left permanently. Doing so hides a problem, so only local clients are allowed. Other
// websites can't send the request, because browsers require a CORS preflight for DELETE.
func serveDismiss(source Source) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if isRemote(r) {
			web.WriteText(w, http.StatusForbidden, "only users of this host can dismiss nodes\n")
			return
		}
		wasKnown := source.Dismiss(r.PathValue("node"))
		if !wasKnown {
			web.WriteText(w, http.StatusNotFound, "no node with that name has left the cluster\n")
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

// isRemote reports whether a request comes from another host. A client of a Unix socket has no IP address.
func isRemote(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && !from.Addr().Unmap().IsLoopback()
}
