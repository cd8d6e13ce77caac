package dashboard

import (
	"crypto/rand"
	"net/http"
	"strings"
	"sync/atomic"
)

// Private serves a dashboard only to clients that know its random path.
type Private struct {
	Path        string // the secret path of the dashboard
	OneTimePath string // redirects to Path only once, so it is safe on a command line that other users can see

	used atomic.Bool
	page http.Handler
}

// NewPrivate hides page behind a new random path.
func NewPrivate(page http.Handler) *Private {
	p := &Private{Path: "/" + rand.Text() + "/", OneTimePath: "/" + rand.Text()}
	p.page = http.StripPrefix(strings.TrimSuffix(p.Path, "/"), page)
	return p
}

// ServeHTTP implements http.Handler. It refuses cross-origin requests.
func (p *Private) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Referrer-Policy", "no-referrer")
	switch {
	case isFromOtherSite(r):
		http.Error(w, "this page can't be used by other sites", http.StatusForbidden)
	case r.URL.Path == p.OneTimePath && p.used.CompareAndSwap(false, true):
		http.Redirect(w, r, p.Path, http.StatusSeeOther)
	case strings.HasPrefix(r.URL.Path, p.Path):
		p.page.ServeHTTP(w, r)
	default:
		http.Error(w, "use the full URL that gonode open printed", http.StatusNotFound)
	}
}

// isFromOtherSite reports whether a browser has sent the request on behalf of another origin.
func isFromOtherSite(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
		return true
	}
	origin := r.Header.Get("Origin")
	return origin != "" && origin != "http://"+r.Host
}
