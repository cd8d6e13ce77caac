package tlsdist

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/internal/testkit/certtest"
)

// sendsAlert returns a connection to a peer that sends a fatal TLS alert.
func sendsAlert(t *testing.T, alert byte) net.Conn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { ours.Close() })
	go io.Copy(io.Discard, theirs)                    // exits when ours is closed
	go theirs.Write([]byte{21, 3, 3, 0, 2, 2, alert}) // exits when the alert has been read
	return ours
}

func TestInsufficientSecurityFromServerHasHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const insufficientSecurity, internalError = 71, 80
		ca := certtest.New(t)
		node := newTLS(t, Config{CertFile: ca.Issue("node.pem", []string{"10.0.0.1"}), CAFile: ca.File})

		_, err := node.Client(t.Context(), sendsAlert(t, insufficientSecurity), "shop@10.0.0.2", time.Second)
		require.ErrorContains(t, err, "{versions, ['tlsv1.3', 'tlsv1.2']}")
		require.ErrorContains(t, err, "RSA certificate")
		require.NotErrorIs(t, err, handshake.ErrCertificate, "no certificate has been sent yet")

		_, err = node.Client(t.Context(), sendsAlert(t, internalError), "shop@10.0.0.2", time.Second)
		require.ErrorContains(t, err, "internal error")
		require.NotContains(t, err.Error(), "OTP 26")

		_, err = node.Server(t.Context(), sendsAlert(t, insufficientSecurity), time.Second)
		require.ErrorContains(t, err, "insufficient security")
		require.NotContains(t, err.Error(), "OTP 26", "the peer's server options don't matter when it is the client")
	})
}
