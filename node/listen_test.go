package node

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/internal/testkit/freeport"
	"gonode/internal/util/syserr"
)

// pausingConn is a connection that calls pause before each write except the first.
type pausingConn struct {
	net.Conn
	pause  func()
	writes int
}

func (p *pausingConn) Write(b []byte) (int, error) {
	if p.writes++; p.writes > 1 {
		p.pause()
	}
	return p.Conn.Write(b)
}

func TestSilentConnectionsDoNotEvictActiveHandshake(t *testing.T) {
	t.Parallel()
	const limit = 4
	n := start(t, "a@127.0.0.1", freeport.Get(), func(c *Config) { c.MaxHandshakes, c.Cookie = limit, "secret" })
	flood := func() {
		for range 3 * limit {
			silent, err := net.Dial("tcp", n.Addr().String())
			require.NoError(t, err)
			t.Cleanup(func() { silent.Close() })
		}
		require.Eventually(t, func() bool { return n.Stats().CrowdedOut >= 2*limit }, patience, time.Millisecond)
	}
	conn, err := net.Dial("tcp", n.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	joining := handshake.Initiator{
		Self: dist.Hello{Name: "b@127.0.0.1", Flags: dist.Visible, Creation: 5}, Peer: "a@127.0.0.1", Cookie: "secret",
	}
	_, err = joining.Handshake(t.Context(), &pausingConn{Conn: conn, pause: flood})
	require.NoError(t, err)
}

// Only EADDRINUSE is reported as a busy port. If the address belongs to another host, the error includes a remedy.
func TestListenErrorsExplainTheCause(t *testing.T) {
	listening := func(cause error) error {
		return listenError(&net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", cause)})
	}
	require.ErrorContains(t, listening(syscall.EADDRINUSE), "no free port")
	require.ErrorContains(t, listening(syscall.EADDRNOTAVAIL), "this host doesn't have the address")
	require.EqualError(t, listening(syscall.EACCES), "listen tcp: bind: permission denied")
}

func TestListenUsesFirstFreePortInRange(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	spec := fmt.Sprintf("127.0.0.1:%d-%d", port, port+20)
	n := start(t, "a@127.0.0.1", 0, func(c *Config) { c.EPMD = epmd.None; c.Listen = spec })
	require.Greater(t, n.Addr().(*net.TCPAddr).Port, port)
	require.GreaterOrEqual(t, n.Creation(), uint32(4))
	_, err = Start(t.Context(), Config{Name: "b@127.0.0.1", Cookie: "c", EPMD: epmd.None, Listen: fmt.Sprintf("127.0.0.1:%d", port)})
	require.ErrorContains(t, err, "no free port")
}

// Another port is no remedy by itself if the node then dials its peers on that port.
func TestBusyPortWithoutEPMDLeadsToListWithAddresses(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	cfg := Config{Name: "a@127.0.0.1", Cookie: "c", EPMD: epmd.None, Listen: taken.Addr().String()}
	_, err = Start(t.Context(), cfg)
	require.ErrorContains(t, err, "list the other nodes with their addresses")
	require.True(t, syserr.Is(err, syscall.EADDRINUSE), "%v", err)

	cfg.Resolve = ResolveEPMD(epmd.Client{Port: freeport.Get()})
	_, err = Start(t.Context(), cfg)
	require.ErrorContains(t, err, "no free port")
	require.NotContains(t, err.Error(), "addresses", "the ports of the peers don't depend on this node's")
}

func TestPortWithoutHostListensWhereNamePoints(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"%d", "%d-%[1]d"} {
		port := freeport.Get()
		n := start(t, "a@127.0.0.1", 0, func(c *Config) { c.EPMD, c.Listen = epmd.None, fmt.Sprintf(format, port) })
		require.Equal(t, fmt.Sprint("127.0.0.1:", port), n.Addr().String())
	}
}

func TestListenAdviceKeepsConfiguredPort(t *testing.T) {
	err := adviseListen(syscall.EINVAL, "to start", "9100").(*listenAdviceError)
	require.Equal(t, "to start, set --listen to :9100, which means all interfaces", err.ListenAdvice("--listen"))
}
