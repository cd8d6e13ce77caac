package syserr

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIs(t *testing.T) {
	for _, c := range []struct {
		goos string
		err  error
		code syscall.Errno
		want bool
	}{
		{"linux", syscall.EPIPE, syscall.EPIPE, true},
		{"linux", io.EOF, syscall.EPIPE, false},
		{"linux", syscall.Errno(109), syscall.EPIPE, false}, // 109 means something else on Linux
		{"windows", syscall.Errno(109), syscall.EPIPE, true},
		{"windows", syscall.EPIPE, syscall.EPIPE, true},
		{"windows", syscall.Errno(10053), syscall.ECONNRESET, true},
		{"windows", syscall.Errno(10061), syscall.ECONNREFUSED, true},
		{"windows", syscall.Errno(10061), syscall.ECONNRESET, false},
		{"windows", nil, syscall.ECONNRESET, false},
	} {
		require.Equal(t, c.want, is(c.goos, os.NewSyscallError("call", c.err), c.code), "%+v", c)
	}
}

func TestIsClosedByPeer(t *testing.T) {
	for err, want := range map[error]bool{
		io.EOF: true, syscall.ECONNRESET: true, syscall.EPIPE: true, net.ErrClosed: false, syscall.ETIMEDOUT: false,
	} {
		require.Equal(t, want, IsClosedByPeer(&net.OpError{Op: "read", Err: err}), err)
	}
}

// TestIsWithRealErrors uses errors returned by the operating system.
func TestIsWithRealErrors(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	_, err = net.Listen("tcp", ln.Addr().String())
	require.True(t, Is(err, syscall.EADDRINUSE), "%v", err)

	client, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	server, err := ln.Accept()
	require.NoError(t, err)
	defer server.Close()

	// Dialing the client's port is sure to be refused: no program can listen on it while the connection is open.
	_, err = net.Dial("tcp", client.LocalAddr().String())
	require.True(t, Is(err, syscall.ECONNREFUSED), "%v", err)

	require.NoError(t, server.(*net.TCPConn).SetLinger(0))
	require.NoError(t, server.Close())
	// Write rather than read, because under Wine a read may return EOF instead of ECONNRESET.
	for err = nil; err == nil; {
		_, err = client.Write([]byte("x"))
	}
	require.True(t, Is(err, syscall.ECONNRESET, syscall.EPIPE), "%v", err)

	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer w.Close()
	require.NoError(t, r.Close())
	_, err = w.WriteString("x")
	require.True(t, Is(err, syscall.EPIPE), "%v", err)
}
