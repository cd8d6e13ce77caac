package web

import (
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
)

// CheckHost protects a server on the loopback interface from DNS rebinding: it refuses requests whose Host header is
// neither localhost nor an IP address. It also sets headers that keep browsers from caching responses or guessing their
// content type.
func CheckHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if local != nil && local.IP.IsLoopback() && !isLocalhostOrIP(r.Host) {
			text := "unexpected host " + strconv.Quote(r.Host) + ": use localhost or an IP address\n"
			WriteText(w, http.StatusMisdirectedRequest, text)
			return
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// isLocalhostOrIP reports whether a Host header is localhost, an IP address or empty.
func isLocalhostOrIP(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || host == "" || strings.EqualFold(host, "localhost")
}
