package peers_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/pace"
	"gonode/node/internal/peers"
)

// network connects nodes with in-memory pipes inside a synctest bubble.
type network struct {
	t *testing.T

	mu    sync.Mutex
	nodes map[gen.Atom]*node
}

// onNetwork runs test on a new network, whose nodes are closed when the test ends.
func onNetwork(t *testing.T, test func(*testing.T, *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &network{t: t, nodes: make(map[gen.Atom]*node)}) })
}

// node wraps Peers, and records the events that it reports.
type node struct {
	*peers.Peers
	name     gen.Atom
	network  *network
	listener *listener
	dialTime time.Duration // how long it takes to reach another node
	closing  sync.Once

	mu     sync.Mutex
	log    bytes.Buffer
	events []string
	dials  int
}

// start starts a node. If the name is taken, later dials reach the new node, but the old one keeps running.
func (w *network) start(name gen.Atom, change ...func(*peers.Config)) *node {
	n := &node{name: name, network: w, listener: newListener()}
	cfg := peers.Config{
		Self:          dist.Hello{Name: name, Flags: dist.Visible, Creation: 1},
		Cookie:        "secret",
		SetupTime:     7 * time.Second,
		MaxHandshakes: 10,
		MaxOpen:       2,
		Logger:        slog.New(slog.NewTextHandler(n, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Processes:     n,
		Dial:          n.dial,
	}
	for _, f := range change {
		f(&cfg)
	}
	n.Peers = peers.New(cfg)
	n.Serve(n.listener)
	w.mu.Lock()
	w.nodes[name] = n
	w.mu.Unlock()
	w.t.Cleanup(func() { n.close(context.Background()) })
	return n
}

func (n *node) close(ctx context.Context) { n.closing.Do(func() { n.Close(ctx) }) }

func (w *network) find(name gen.Atom) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[name]
}

var errUnreachable = errors.New("no such host")

// dial implements peers.Config.Dial.
func (n *node) dial(ctx context.Context, name gen.Atom, shake func(net.Conn) error) error {
	n.mu.Lock()
	n.dials++
	n.mu.Unlock()
	if n.dialTime > 0 && !pace.Sleep(ctx, n.dialTime) {
		return ctx.Err()
	}
	peer := n.network.find(name)
	if peer == nil {
		return errUnreachable
	}
	conn, err := peer.listener.dial()
	if err != nil {
		return err
	}
	if err := shake(conn); err != nil {
		conn.Close()
		return err
	}
	return nil
}

func (n *node) record(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, fmt.Sprintf(format, args...))
}

func (n *node) Up(c *peers.Conn) { n.record("%s is up", string(c.Name)) }

func (n *node) Signal(c *peers.Conn, sig *dist.Signal) error {
	n.record("%s from %s", etf.Format(sig.Message), string(c.Name))
	return nil
}

func (n *node) Down(c *peers.Conn, err error) {
	n.record("%s is down: %s", string(c.Name), string(dist.Reason(err)))
}

// Write implements io.Writer for the log.
func (n *node) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(line)
}

// logged returns how often the log contains text.
func (n *node) logged(text string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Count(n.log.String(), text)
}

// takeEvents waits until all goroutines are blocked, and returns the events since the previous call.
func (n *node) takeEvents() string {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	all := strings.Join(n.events, ", ")
	n.events = nil
	return all
}

// connect connects n to another node, and fails the test on error.
func (n *node) connect(name gen.Atom) *peers.Conn {
	n.network.t.Helper()
	c, err := n.Connect(n.network.t.Context(), name, true)
	require.NoError(n.network.t, err)
	return c
}

// message returns a signal from a process on n to a process on another node.
func (n *node) message(to gen.Atom, message gen.Atom) *dist.Signal {
	return &dist.Signal{
		Kind:    dist.KindSend,
		From:    gen.PID{Node: n.name, ID: 1, Creation: 1},
		To:      gen.PID{Node: to, ID: 2, Creation: 1},
		Message: message,
	}
}

// listener is an in-memory net.Listener.
type listener struct {
	conns  chan any // a net.Conn, or an error
	closed chan struct{}
	once   sync.Once
}

func newListener() *listener { return &listener{conns: make(chan any), closed: make(chan struct{})} }

func (l *listener) dial() (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- addrConn{far, "10.0.0.1"}:
		return addrConn{near, "10.0.0.2"}, nil
	case <-l.closed:
		return nil, errUnreachable
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case next := <-l.conns:
		if err, failed := next.(error); failed {
			return nil, err
		}
		return next.(net.Conn), nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }

// addrConn is a net.Conn with a fake remote IP address.
type addrConn struct {
	net.Conn
	ip string
}

func (h addrConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: 9000} }
