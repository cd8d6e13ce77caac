package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAProxyThatSeesTheRequestMayHaveRefusedIt(t *testing.T) {
	via := func(scheme string) *http.Transport {
		return &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: scheme, Host: "proxy.test"})}
	}
	for name, c := range map[string]struct {
		transport *http.Transport
		url       string
		status    int
		want      bool
	}{
		"proxy":          {via("http"), "http://shop.test", 403, true},
		"proxy with TLS": {via("https"), "http://shop.test", 403, true},
		"tunnel":         {via("http"), "https://shop.test", 403, false},
		"SOCKS":          {via("socks5"), "http://shop.test", 403, false},
		"other status":   {via("http"), "http://shop.test", 401, false},
		"bypassed proxy": {&http.Transport{Proxy: http.ProxyURL(nil)}, "http://shop.test", 403, false},
		"no proxy":       {&http.Transport{}, "http://shop.test", 403, false},
	} {
		resp := &http.Response{StatusCode: c.status, Request: httptest.NewRequest(http.MethodGet, c.url, nil)}
		require.Equal(t, c.want, MayBeProxyRefusal(&http.Client{Transport: c.transport}, resp), name)
	}
}

func TestCheckTunnelAcceptsOpenTunnel(t *testing.T) {
	require.NoError(t, CheckTunnel(t.Context(), nil, nil, &http.Response{StatusCode: http.StatusOK}))
}
