package epmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"gonode/internal/util/pace"
)

// Server is an implementation of epmd. Only nodes on the same host can register, but any host can look up nodes. The
// zero value is ready to use.
type Server struct {
	// AllowKill lets programs on this host stop the server with epmd -kill or Client.Kill while no node is registered.
	AllowKill bool

	// Logger receives messages about registrations (level debug) and refused requests (level warn). If nil, nothing is
	// logged.
	Logger *slog.Logger

	node   string // the node that the server is part of
	limits limits // set by tests
}

// limits protect the server from overload. Zero fields use the defaults.
type limits struct {
	idle    time.Duration // time allowed for reading a request and writing the response
	waiting int           // maximum number of connections that aren't registrations; see evict
	nodes   int           // maximum number of registrations
}

var defaultLimits = limits{idle: time.Minute, waiting: 256, nodes: 1000}

// minCreation is the lowest creation of a node. 0 is reserved, and 1 to 3 are for nodes that only support version 5.
const minCreation = 4

// acceptPause is the delay after a failed Accept, which usually means that there are no free file descriptors.
const acceptPause = 100 * time.Millisecond

// Serve accepts connections until ctx is done or the server is killed, and then returns nil. If a listener is closed,
// Serve returns the error from its Accept method; after other errors, it keeps accepting connections. It closes the
// listeners and all connections before returning.
func (s *Server) Serve(ctx context.Context, listeners ...net.Listener) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	conns, closeConns := context.WithCancel(context.Background())
	defer closeConns()
	m := s.newMapper(stop)

	var tasks sync.WaitGroup // accept loops and connections; Serve waits for them
	failed := make(chan error, len(listeners))
	for _, l := range listeners {
		tasks.Go(func() {
			failed <- m.accept(ctx, l, func(c *client) { tasks.Go(func() { m.serve(conns, c) }) })
		})
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
		stop()
	}
	m.warnNodes()
	closeAll(listeners) // close these first, so that disconnected nodes can't register here again
	closeConns()
	tasks.Wait()
	return err
}

// mapper is the state of a running Server.
type mapper struct {
	node      string // the node that the server is part of
	allowKill bool
	log       *slog.Logger
	limits    limits
	stop      context.CancelFunc // stops Serve

	mu       sync.Mutex // guards the fields below
	nodes    map[string]*registered
	waiting  []*client // connections that are not registrations, oldest first
	creation uint32    // the most recently assigned creation
	warned   time.Time // time of the last warning
}

func (s *Server) newMapper(stop context.CancelFunc) *mapper {
	return &mapper{
		node:      s.node,
		allowKill: s.AllowKill,
		log:       cmp.Or(s.Logger, slog.New(slog.DiscardHandler)),
		limits: limits{
			idle:    cmp.Or(s.limits.idle, defaultLimits.idle),
			waiting: cmp.Or(s.limits.waiting, defaultLimits.waiting),
			nodes:   cmp.Or(s.limits.nodes, defaultLimits.nodes),
		},
		stop:     stop,
		creation: randomCreation(),
		nodes:    make(map[string]*registered),
	}
}

type registered struct {
	Node
	version  uint16 // the highest distribution protocol version of the node
	fields   []byte // the registration data, returned unchanged in lookups
	creation uint32
}

// client is a connection to the server.
type client struct {
	net.Conn
	from  netip.Addr
	port  uint16 // the local port on which the connection was accepted
	local bool   // the client is on this host
	full  bool   // the server was full, so an older connection was evicted for this one
}

func newClient(conn net.Conn) *client {
	from := addrPort(conn.RemoteAddr()).Addr()
	to := addrPort(conn.LocalAddr())
	return &client{Conn: conn, from: from, port: to.Port(), local: isSameHost(from, to.Addr())}
}

// isSameHost reports whether a connection between two addresses stays on this host.
func isSameHost(from, to netip.Addr) bool {
	if !from.IsValid() {
		return false
	}
	return from.IsLoopback() || from == to
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := tcp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// accept passes new connections to serve until the listener is closed or ctx is done.
func (m *mapper) accept(ctx context.Context, l net.Listener, serve func(*client)) error {
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			serve(m.track(conn))
			continue
		case errors.Is(err, net.ErrClosed):
			return err
		}
		m.warn("epmd can't accept connections", "error", err)
		m.mu.Lock()
		m.evict()
		m.mu.Unlock()
		if !pace.Sleep(ctx, acceptPause) {
			return nil
		}
	}
}

// track adds a new connection to m.waiting, and evicts an old one if there are too many. It must be called from the accept
// loop, so that m.waiting stays in order of arrival and a new connection isn't evicted before older ones.
func (m *mapper) track(conn net.Conn) *client {
	c := newClient(conn)
	m.mu.Lock()
	defer m.mu.Unlock()
	c.full = len(m.waiting) >= m.limits.waiting
	if c.full {
		m.evict()
	}
	m.waiting = append(m.waiting, c)
	return c
}

// serve handles the request on a connection. It returns early if ctx is done.
func (m *mapper) serve(ctx context.Context, c *client) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	defer m.forget(c)
	if c.full {
		m.warn("epmd has too many connections and closes the oldest", "limit", m.limits.waiting)
	}

	c.SetDeadline(time.Now().Add(m.limits.idle))
	kind, body, err := readRequest(c)
	switch {
	case err != nil:
		m.log.Debug("epmd received no valid request", "from", c.RemoteAddr(), "error", err)
	case kind == reqLookup:
		c.Write(m.lookup(string(bytes.TrimSuffix(body, []byte{0})))) // some clients include a C string's trailing NUL
	case kind == reqNames:
		c.Write(appendNames(nil, c.port, m.list()))
	case !c.local:
		m.warn("epmd ignores a command from another host", "from", c.RemoteAddr(), "request", kind)
	case kind == reqRegister:
		m.register(ctx, c, body)
	case kind == reqKill:
		m.kill(ctx, c)
	case kind == reqDump:
		c.Write(appendDump(nil, c.port, m.list(), Owner{filepath.Base(os.Args[0]), os.Getpid(), m.node}))
	default:
		m.log.Debug("epmd received an unknown request", "from", c.RemoteAddr(), "request", kind)
	}
}

// forget removes c from m.waiting. It returns false if c has already been evicted or removed.
func (m *mapper) forget(c *client) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.Index(m.waiting, c)
	if i >= 0 {
		m.waiting = slices.Delete(m.waiting, i, i+1)
	}
	return i >= 0
}

// evict closes the oldest connection from the address with the most connections, so that one host can't crowd out
// all others. The caller must hold mu.
func (m *mapper) evict() {
	if len(m.waiting) == 0 {
		return
	}
	count := make(map[netip.Addr]int)
	for _, c := range m.waiting {
		count[c.from]++
	}
	victim := slices.MaxFunc(m.waiting, func(a, b *client) int { return cmp.Compare(count[a.from], count[b.from]) })
	m.waiting = slices.DeleteFunc(m.waiting, func(c *client) bool { return c == victim })
	victim.Close()
}

func (m *mapper) lookup(name string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.nodes[name]
	if n == nil {
		return []byte{respLookup, 1}
	}
	return append([]byte{respLookup, 0}, n.fields...)
}

// list returns all nodes, the newest first, like epmd.
func (m *mapper) list() []Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	var nodes []Node
	latestFirst := func(a, b *registered) int { return cmp.Compare(b.creation, a.creation) }
	for _, n := range slices.SortedFunc(maps.Values(m.nodes), latestFirst) {
		nodes = append(nodes, n.Node)
	}
	return nodes
}

// register registers a node until its connection closes. If the server is stopping, the node stays in the table, so that
// lookups still in progress don't report a running node as gone.
func (m *mapper) register(ctx context.Context, c *client, fields []byte) {
	n, err := parseNode(fields)
	if err != nil {
		m.log.Debug("epmd received an invalid registration", "from", c.RemoteAddr(), "error", err)
		return
	}
	if err := checkName(n.Name); err != nil {
		m.warn("epmd refused a node", "name", n.Name, "error", err)
		c.Write(appendRegistered(nil, n.version, false, 0))
		return
	}
	if !m.forget(c) {
		return
	}
	creation, err := m.add(n)
	if err == errFull {
		m.warn("epmd has too many nodes and refuses another", "name", n.Name, "limit", m.limits.nodes)
		return
	}
	c.Write(appendRegistered(nil, n.version, err == nil, creation))
	if err != nil {
		m.log.Debug("epmd refused a node", "name", n.Name, "error", err)
		return
	}
	m.log.Debug("epmd registered a node", "name", n.Name, "port", n.Port, "creation", creation)
	c.SetDeadline(time.Time{})
	c.Read(make([]byte, 1)) // blocks until the node disconnects or sends unexpected data
	if ctx.Err() != nil {
		return
	}
	m.mu.Lock()
	delete(m.nodes, n.Name)
	m.mu.Unlock()
	m.log.Debug("epmd removed a node", "name", n.Name)
}

var errFull = errors.New("too many nodes")

// add adds a node unless its name is taken. Each registration gets a new creation, which distinguishes the node from
// earlier ones with the same name.
func (m *mapper) add(n registered) (creation uint32, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.nodes[n.Name] != nil:
		return 0, ErrTaken
	case len(m.nodes) >= m.limits.nodes:
		return 0, errFull
	}
	m.creation = max(m.creation+1, minCreation)
	n.creation = m.creation
	m.nodes[n.Name] = &n
	return m.creation, nil
}

// kill stops the server if that is allowed. It then waits until ctx is done, so that the port is free by the time the
// client sees its connection close.
func (m *mapper) kill(ctx context.Context, c *client) {
	m.mu.Lock()
	allowed := m.allowKill && len(m.nodes) == 0
	m.mu.Unlock()
	if !allowed {
		c.Write([]byte(notKilled))
		return
	}
	c.Write([]byte(killed))
	m.stop()
	<-ctx.Done()
}

// warnNodes logs which nodes lose their registration because the server is stopping.
func (m *mapper) warnNodes() {
	var names []string
	for _, n := range m.list() {
		if n.Name != m.node {
			names = append(names, n.Name)
		}
	}
	if names != nil {
		m.log.Warn("epmd is stopping; its nodes can't be found until another one starts", "nodes", names)
	}
}

// warn logs a warning. Clients can trigger warnings, so all but one per second are demoted to level Debug.
func (m *mapper) warn(message string, args ...any) {
	level := slog.LevelDebug
	m.mu.Lock()
	if now := time.Now(); now.Sub(m.warned) >= time.Second {
		m.warned = now
		level = slog.LevelWarn
	}
	m.mu.Unlock()
	m.log.Log(context.Background(), level, message, args...)
}
