package kubernetes

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The strategy uses the service account in a pod, and a kubeconfig elsewhere. An explicit kubeconfig takes precedence.
func TestCredentialsComeFromServiceAccountOrKubeconfig(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	for _, account := range []string{"account", "nameless"} {
		write(account+"/token", "secret")
		write(account+"/ca.crt", "")
	}
	write("account/namespace", "shop\n")
	config := write("config",
		`{apiVersion: v1, kind: Config, current-context: a, clusters: [{name: a, cluster: {server: "http://outside"}}],
		contexts: [{name: a, context: {cluster: a, namespace: home}}, {name: b, context: {cluster: a, namespace: away}}]}`)
	broken := write("broken", "not: [yaml")
	account := func(name string) Strategy { return Strategy{ServiceAccount: filepath.Join(dir, name)} }

	for _, c := range []struct {
		name string
		pod  bool
		s    Strategy
		env  string // KUBECONFIG
		want string // "server namespace", or "error: " followed by part of the error message
	}{
		{"a pod uses its service account", true, account("account"), config, "https://10.96.0.1:443 shop"},
		{"a given namespace takes precedence", true, Strategy{ServiceAccount: dir + "/nameless", Namespace: "other"}, "", "https://10.96.0.1:443 other"},
		{"a pod without a token", true, account("none"), config, "error: set automountServiceAccountToken in its spec"},
		{"a pod without a namespace", true, account("nameless"), "", "error: the namespace of this pod is unknown"},
		{"a given kubeconfig takes precedence", true, Strategy{Kubeconfig: config}, "", "http://outside home"},
		{"another context", true, Strategy{Kubeconfig: config, Context: "b"}, "", "http://outside away"},
		{"a context that doesn't exist", true, Strategy{Kubeconfig: config, Context: "c"}, "", `error: context "c" does not exist`},
		{"a kubeconfig that doesn't exist", true, Strategy{Kubeconfig: "nowhere"}, "", "error: there is no kubeconfig nowhere"},
		{"outside of a pod, $KUBECONFIG is used", false, Strategy{}, config, "http://outside home"},
		{"a broken kubeconfig", false, Strategy{}, broken, "error: kubernetes: kubeconfig " + broken},
		{"nothing at all", false, Strategy{}, "", "error: no API server is configured"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("HOME", t.TempDir())
			t.Setenv("KUBECONFIG", c.env)
			t.Setenv("KUBERNETES_SERVICE_HOST", map[bool]string{true: "10.96.0.1"}[c.pod])
			t.Setenv("KUBERNETES_SERVICE_PORT", "")
			a, err := c.s.connect()
			if problem, fails := strings.CutPrefix(c.want, "error: "); fails {
				require.ErrorContains(t, err, problem)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, a.server+" "+a.namespace)
		})
	}
}

func TestCredentialPluginDoesNotGetCookie(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("GONODE_COOKIE", "xyzzy")
	t.Setenv("OURS", "kept")
	script := `env > ` + dir + `/env; echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "t"}}'`
	config, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "a",
		"clusters": []any{map[string]any{"name": "a", "cluster": map[string]any{"server": "https://127.0.0.1:1"}}},
		"contexts": []any{map[string]any{"name": "a", "context": map[string]any{"cluster": "a", "user": "a"}}},
		"users": []any{map[string]any{"name": "a", "user": map[string]any{"exec": map[string]any{
			"apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": []string{"-c", script},
			"interactiveMode": "Never",
		}}}},
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/config", config, 0o600))
	a, err := (&Strategy{Kubeconfig: dir + "/config", Namespace: "shop"}).connect()
	require.NoError(t, err)
	require.ErrorContains(t, a.client.Get().Do(t.Context()).Error(), "refused")
	env, err := os.ReadFile(dir + "/env")
	require.NoError(t, err)
	require.Contains(t, string(env), "OURS=kept\n")
	require.NotContains(t, string(env), "xyzzy")
}

func TestRefusalByProxyIsNotAMissingRole(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer proxy.Close()
	config := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(config, []byte(`{apiVersion: v1, kind: Config, current-context: a,
		clusters: [{name: a, cluster: {server: "https://api.test", proxy-url: "`+proxy.URL+`"}}],
		contexts: [{name: a, context: {cluster: a, namespace: shop}}]}`), 0o600))
	results, err := (&Strategy{Kubeconfig: config}).Access(t.Context())
	require.NoError(t, err)
	require.Len(t, results, 2)
	for _, result := range results {
		require.ErrorContains(t, result.Err, "the HTTP proxy returned 403 Forbidden")
		require.NotContains(t, result.Err.Error(), "Role")
	}
}
