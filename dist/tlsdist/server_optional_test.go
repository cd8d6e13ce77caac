package tlsdist

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/certtest"
)

func TestOptionalServerWithoutVerifyPeerAcceptsNobody(t *testing.T) {
	for _, version := range []string{"tlsv1.2", "tlsv1.3"} {
		synctest.Test(t, func(t *testing.T) {
			ca := certtest.New(t)
			cert := ca.Issue("node.pem", []string{"10.0.0.1"})
			common := fmt.Sprintf("{certfile, %q}, {cacertfile, %q}, {versions, ['%s']}", cert, ca.File, version)
			options := fmt.Sprintf("[{server, [%s, {fail_if_no_peer_cert, true}]}, {client, [%[1]s]}].", common)
			file := filepath.Join(t.TempDir(), "tls.conf")
			require.NoError(t, os.WriteFile(file, []byte(options), 0o600))
			command := newTLS(t, Config{OptFile: file, ServerOptional: true})
			peer := newTLS(t, Config{CertFile: cert, CAFile: ca.File})

			_, in, out := shake(t, command, peer, "a@10.0.0.1")
			require.NoError(t, in, version)
			require.NoError(t, out, version)

			_, in, _ = shake(t, peer, command, "a@10.0.0.1")
			require.ErrorContains(t, in, ErrNoVerifyPeer.Error(), version)
		})
	}
}
