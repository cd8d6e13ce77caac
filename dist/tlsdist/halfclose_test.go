package tlsdist

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/certtest"
)

// A node that closes a socket with unread data resets the connection, and the peer loses the last messages.
func TestInboundPlainConnectionCanBeHalfClosed(t *testing.T) {
	ca := certtest.New(t)
	cfg := Config{CertFile: ca.Issue("server.pem", nil), CAFile: ca.File, PlainNodes: []string{"old@*"}}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	accepted, err := ln.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	_, err = client.Write([]byte("\x00\x20N, not TLS"))
	require.NoError(t, err)

	conn, err := newTLS(t, cfg).Server(t.Context(), accepted, time.Minute)
	require.NoError(t, err)
	half, ok := conn.(interface{ CloseWrite() error })
	require.True(t, ok)
	require.NoError(t, half.CloseWrite())
	_, err = io.ReadAll(client)
	require.NoError(t, err)
}
