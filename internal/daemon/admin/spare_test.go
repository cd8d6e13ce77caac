//go:build unix

package admin

import (
	"bufio"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/util/web"
	"gonode/node"
)

func TestHealthCheckWorksWithoutFreeFileDescriptors(t *testing.T) {
	_, url := serve(t, start(t, "files", 0, func(c *node.Config) { c.EPMD = epmd.None }), Config{PingInterval: -1})
	server := netip.MustParseAddrPort(strings.TrimPrefix(url, "http://"))

	// The clients get their sockets first, so that they don't compete with the server for descriptors.
	var sockets []int
	for range web.MaxSpareFiles + 2 {
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
		require.NoError(t, err)
		sockets = append(sockets, fd)
	}
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	low := limit
	low.Cur = 128
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	for file, err := os.Open(os.DevNull); err == nil; file, err = os.Open(os.DevNull) {
		defer file.Close()
	}

	for _, fd := range sockets {
		require.NoError(t, syscall.Connect(fd, &syscall.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())}))
		require.NoError(t, syscall.SetNonblock(fd, true))
		conn := os.NewFile(uintptr(fd), "client")
		defer conn.Close()
		require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
		_, err := conn.WriteString("GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n")
		require.NoError(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode)
	}
}
