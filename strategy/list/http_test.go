package list

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

// serve starts a server that uses the handlers in order, one per request. The last handler serves all remaining requests.
func serve(t *testing.T, handlers ...http.HandlerFunc) *httptest.Server {
	t.Helper()
	var n atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(n.Add(1)), len(handlers))-1](w, r)
	}))
	t.Cleanup(server.Close)
	return server
}

func respondWith(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func failWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "a@wrong", status) }
}

func fastPolling(url string) *HTTP { return &HTTP{URL: url, Interval: time.Millisecond} }

func TestHTTP(t *testing.T) {
	server := serve(t, respondWith("a@h\nb@h 10.0.0.1:9100\n"), respondWith(`["c@h"]`))
	r := strategytest.Run(t, fastPolling(server.URL+"/nodes?key=secret"))
	set := r.Next()
	require.Equal(t, "a@h b@h=10.0.0.1:9100", strategytest.Text(set))
	require.Equal(t, "URL "+server.URL+"/...", set.Nodes[0].Origin, "only the host")
	require.Equal(t, "c@h", r.Text())
}

func TestHTTPErrorMessages(t *testing.T) {
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		says    string
	}{
		"403":        {failWith(403), "status 403 Forbidden: check the token"},
		"404":        {failWith(404), "check the path"},
		"500":        {failWith(500), "status 500"},
		"204":        {failWith(204), "status 204"},
		"304":        {failWith(304), "status 304 Not Modified for a list that was never sent"},
		"not a list": {respondWith("<html>"), ": not a list of nodes: line 1"},
		"too large":  {respondWith(strings.Repeat("#", 2<<20)), "more than 1048576"},
		"cut": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "c@h\n")
		}, "unexpected EOF"},
		"loop":      {func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/?secret", http.StatusFound) }, "more than 5 redirects"},
		"hangs up":  {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
		"long head": {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X", strings.Repeat("x", 1<<20)) }, "exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			server := serve(t, respondWith("a@h\nb@h"), c.handler)
			r := strategytest.Run(t, fastPolling(server.URL+"/?secret"))
			require.Equal(t, "a@h b@h", r.Text())
			set := r.Next()
			require.Empty(t, set.Nodes)
			require.ErrorContains(t, set.Partial, c.says)
			require.ErrorContains(t, set.Partial, server.URL)
			require.NotContains(t, set.Partial.Error(), "secret")
		})
	}
}

func TestHTTPTimeout(t *testing.T) {
	server := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	s := fastPolling(server.URL + "/?secret")
	s.Timeout = 200 * time.Millisecond
	set := strategytest.Run(t, s).Next()
	require.Empty(t, set.Nodes)
	require.ErrorContains(t, set.Partial, "no response within 200ms")
	require.ErrorContains(t, set.Partial, server.URL)
	require.NotContains(t, set.Partial.Error(), "secret")
}

func TestHTTPConnectionRefused(t *testing.T) {
	set := strategytest.Run(t, fastPolling(fmt.Sprintf("http://127.0.0.1:%d", freeport.Get()))).Next()
	require.ErrorContains(t, set.Partial, "refused")
	require.Empty(t, set.Nodes)
}

func TestHTTPSendsConditionalRequests(t *testing.T) {
	list := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
		fmt.Fprint(w, "a@h")
	}
	var second http.Header
	server := serve(t, list, func(w http.ResponseWriter, r *http.Request) {
		second = r.Header.Clone()
		w.WriteHeader(http.StatusNotModified)
	}, respondWith(""))
	r := strategytest.Run(t, fastPolling(server.URL))
	require.Equal(t, "a@h", r.Text())
	require.Equal(t, "a@h", r.Text())
	require.Equal(t, `"1"`, second.Get("If-None-Match"))
	require.Equal(t, "Thu, 01 Jan 2026 00:00:00 GMT", second.Get("If-Modified-Since"))
	require.Empty(t, r.Text(), "an empty list is valid")
}

// The token file is read for each request, and the token is not sent to another host.
func TestHTTPBearerToken(t *testing.T) {
	tokens := make(chan string)
	note := func(w http.ResponseWriter, r *http.Request) {
		select {
		case tokens <- r.Header.Get("Authorization"):
		case <-r.Context().Done():
		}
		fmt.Fprint(w, "a@h")
	}
	other := serve(t, note)
	elsewhere := strings.Replace(other.URL, "127.0.0.1", "localhost", 1)
	server := serve(t, note, note, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, elsewhere, http.StatusFound) })
	s := fastPolling(server.URL)
	s.TokenFile = filepath.Join(t.TempDir(), "token")
	write := func(text string) { require.NoError(t, os.WriteFile(s.TokenFile, []byte(text), 0o600)) }

	// The strategy blocks until its set is received, so each call to Next allows one request.
	write("one\n")
	r := strategytest.Run(t, s)
	require.Equal(t, "Bearer one", <-tokens)
	write("two")
	r.Next()
	require.Equal(t, "Bearer two", <-tokens)
	r.Next()
	require.Empty(t, <-tokens)

	for _, bad := range []string{"", "se cret", "se\ncret", "secret\x01", strings.Repeat("secret", maxToken)} {
		write(bad)
		r.Next() // skip a set that may have been fetched before the write
		set := r.Next()
		require.ErrorContains(t, set.Partial, "URL "+server.URL+": token: ")
		require.NotContains(t, set.Partial.Error(), "cret")
	}
	require.NoError(t, os.Remove(s.TokenFile))
	r.Next()
	require.ErrorIs(t, r.Next().Partial, os.ErrNotExist)
}

func TestHTTPOverTLS(t *testing.T) {
	plain := serve(t, respondWith("a@evil"))
	down := atomic.Bool{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Redirect(w, r, plain.URL, http.StatusFound)
			return
		}
		fmt.Fprint(w, "a@h")
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	set := strategytest.Run(t, fastPolling(server.URL)).Next()
	require.ErrorContains(t, set.Partial, "certificate", "the server's CA is not trusted")

	s := fastPolling(server.URL)
	s.CAFile = filepath.Join(t.TempDir(), "ca")
	require.NoError(
		t,
		os.WriteFile(s.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
	)
	r := strategytest.Run(t, s)
	require.Equal(t, "a@h", r.Text())
	down.Store(true)
	r.Until("(URL " + server.URL + ": the server redirects from https to http, which is not followed)")

	require.NoError(t, os.WriteFile(s.CAFile, []byte("no certificate"), 0o600))
	require.ErrorContains(t, s.Run(t.Context(), nil), "no PEM certificates")
	s.CAFile += "x"
	require.ErrorIs(t, s.Run(t.Context(), nil), os.ErrNotExist)
}

func TestHTTPCheck(t *testing.T) {
	for _, url := range []string{"http://h", "https://h:1/x?y", "http://127.0.0.1:1"} {
		require.NoError(t, (&HTTP{URL: url}).Check(), url)
	}
	for _, url := range []string{"https://h", "http://127.0.0.1:1", "http://localhost/x", "http://[::1]:1"} {
		require.NoError(t, (&HTTP{URL: url, TokenFile: "t"}).Check(), url)
	}
	for url, says := range map[string]string{
		"": "missing", "h": "not a URL", "ftp://h": "not a URL", "http://": "not a URL", "https://h\x7f": "not a URL",
		"http://u:secret@h": "use https", "http://h": "use https",
	} {
		err := (&HTTP{URL: url, TokenFile: "t"}).Check()
		require.ErrorContains(t, err, "http: URL: ", url)
		require.ErrorContains(t, err, says, url)
		require.NotContains(t, err.Error(), "secret")
	}
	var field *strategy.FieldError
	require.ErrorAs(t, (&HTTP{}).Run(t.Context(), nil), &field)
}

// No request is sent before the time given in Retry-After, and the delay doesn't count against the next request's
// timeout.
func TestHTTPHonorsRetryAfter(t *testing.T) {
	seconds := func(time.Time) string { return "1" }
	date := func(at time.Time) string { return at.Add(time.Second).UTC().Format(http.TimeFormat) }
	for name, c := range map[string]struct {
		status int
		header func(earliest time.Time) string
	}{
		"429 with seconds": {http.StatusTooManyRequests, seconds},
		"503 with a date":  {http.StatusServiceUnavailable, date},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			earliest := make(chan time.Time, 1)
			server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				at := time.Now().Add(time.Second)
				earliest <- at
				w.Header().Set("Retry-After", c.header(at))
				w.WriteHeader(c.status)
			}, respondWith("a@h"))
			s := fastPolling(server.URL)
			s.Timeout = 900 * time.Millisecond
			r := strategytest.Run(t, s)
			failure := r.Next().Partial
			require.Equal(t, "a@h", r.Text())
			require.False(t, time.Now().Before(<-earliest), "the second request came too early")
			require.ErrorContains(t, failure, "Retry-After")
		})
	}
}

// Retry-After is honored with status 429 but ignored with status 500. The strategy can be stopped during the delay.
func TestHTTPRetryAfterAppliesOnlyToOverload(t *testing.T) {
	pauses := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(status)
		}
	}
	r := strategytest.Run(t, fastPolling(serve(t, pauses(500), pauses(429)).URL))
	require.ErrorContains(t, r.Next().Partial, "status 500")
	require.ErrorContains(t, r.Next().Partial, "waiting 1h0m0s")
	r.Stop()
}

func TestRedirectKeepsTokenOnlyWithinOrigin(t *testing.T) {
	for target, keeps := range map[string]bool{
		"https://example.org/moved": true, "https://EXAMPLE.org:443/": true,
		"https://example.org:8443/": false, "https://files.example.org/": false, "https://example.com/": false,
	} {
		to := httptest.NewRequest(http.MethodGet, target, nil)
		to.Header = http.Header{"Authorization": {"Bearer secret"}, "Referer": {"https://example.org/?key=secret"}}
		require.NoError(t, checkRedirect(to, []*http.Request{httptest.NewRequest(http.MethodGet, "https://example.org/", nil)}))
		require.Equal(t, keeps, len(to.Header) > 0, target)
	}
}

func TestRedirectToOtherPortDropsToken(t *testing.T) {
	other := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	s := fastPolling(serve(t, http.RedirectHandler(other.URL, http.StatusFound).ServeHTTP).URL)
	s.TokenFile = filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(s.TokenFile, []byte("secret"), 0o600))
	require.ErrorContains(t, strategytest.Run(t, s).Next().Partial, "after a redirect to another origin")
}

func TestHTTPWorksWithWrappedDefaultTransport(t *testing.T) {
	original := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = original })
	http.DefaultTransport = struct{ http.RoundTripper }{original}
	server := serve(t, respondWith("a@h"))
	require.Equal(t, "a@h", strategytest.Run(t, fastPolling(server.URL)).Text())
}

func TestHTTPNamesProxyThatRefuses(t *testing.T) {
	proxy, err := url.Parse(serve(t, failWith(http.StatusForbidden)).URL)
	require.NoError(t, err)
	proxy.User = url.UserPassword("me", "secret")
	original := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = original })
	http.DefaultTransport = &http.Transport{Proxy: http.ProxyURL(proxy)}
	for list, want := range map[string]string{
		"https://list.test": "the HTTP proxy returned 403 Forbidden",
		"http://list.test":  "403 Forbidden from the server or the HTTP proxy",
	} {
		err := strategytest.Run(t, &HTTP{URL: list}).Next().Partial
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestHTTPPingsSilentConnections(t *testing.T) {
	transport, err := (&HTTP{Timeout: 4 * time.Second}).transport()
	require.NoError(t, err)
	require.Equal(t, &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 4 * time.Second}, transport.HTTP2)
}

func TestHTTPChecksumFollowsCAFile(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	h := &HTTP{CAFile: filepath.Join(t.TempDir(), "ca.pem")}
	checksum := func(content string) string {
		require.NoError(t, os.WriteFile(h.CAFile, []byte(content), 0o600))
		sum, err := h.FilesChecksum()
		if err != nil {
			return err.Error()
		}
		return sum
	}
	first := checksum(certificate)
	require.Equal(t, first, checksum(certificate))
	require.NotEqual(t, first, checksum(certificate+certificate))
	require.Contains(t, checksum(""), "has no PEM certificates")
}
