package kubernetes

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChecksumFollowsWhatRunReadsOnce(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	const kubeconfig = `
current-context: a
clusters: [{name: k, cluster: {server: "https://api", certificate-authority: ca.crt, proxy-url: "http://proxy"}}]
users: [{name: a, user: {token: first}}, {name: b, user: {token: other}}, {name: c, user: {tokenFile: token}}]
contexts: [{name: a, context: {cluster: k, user: a, namespace: shop}}, {name: c, context: {cluster: k, user: c}}]
`
	edited := func(old, with string) string { return strings.Replace(kubeconfig, old, with, 1) }
	for _, c := range []struct{ name, context, file, content, want string }{
		{"nothing", "", "config", kubeconfig, "same"},
		{"another user", "", "config", edited("other", "second"), "same"},
		{"a token file", "c", "token", "second", "same"},
		{"the token", "", "config", edited("first", "second"), "changed"},
		{"the server", "", "config", edited("//api", "//new"), "changed"},
		{"the proxy", "", "config", edited("//proxy", "//new"), "changed"},
		{"the namespace", "", "config", edited("shop", "jobs"), "changed"},
		{"the CA", "", "ca.crt", ca + ca, "changed"},
		{"a broken CA", "", "ca.crt", "-----BEGIN", "error"},
		{"a truncated kubeconfig", "", "config", "", "error"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			write := func(name, content string) {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
			}
			write("config", kubeconfig)
			write("ca.crt", ca)
			write("token", "first")
			t.Setenv("KUBERNETES_SERVICE_HOST", "")
			t.Setenv("KUBECONFIG", filepath.Join(dir, "config"))
			s := &Strategy{Context: c.context}
			before, err := s.FilesChecksum()
			require.NoError(t, err)

			write(c.file, c.content)
			after, err := s.FilesChecksum()
			if c.want == "error" {
				require.Error(t, err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want == "changed", after != before)
		})
	}
}
