package ergo

import (
	"errors"
	"net"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
)

// router is the gen.Registrar and gen.Resolver of Ergo's inner node. It gives Ergo the routes to other nodes.
type router struct {
	registrar // supplies the remaining interface methods, which Ergo never calls

	node     Node
	creation uint32
	connect  func(peer gen.Atom) *connection
	dials    sync.Map // the pending dials (*dial), by port
}

// dial is a loopback port that is open only until Ergo has connected to it. The handshake identifies the peer by the
// port number.
type dial struct {
	peer     gen.Atom
	listener net.Listener
	timeout  *time.Timer // closes the listener if Ergo never connects
}

// dialTimeout is longer than Ergo's own timeout for connecting.
const dialTimeout = 10 * time.Second

// Register is called by Ergo before any process runs. It gives us access to the inner node.
func (r *router) Register(n gen.NodeRegistrar, _ gen.RegisterRoutes) (gen.StaticRoutes, error) {
	node, ok := n.(Node)
	if !ok {
		return gen.StaticRoutes{}, errors.New("unsupported version of Ergo: its node doesn't implement gen.Node and gen.Core")
	}
	r.node = node
	setCreation(node, r.creation)
	node.Network().RegisterProto(proto{})
	node.Network().RegisterHandshake(handshake{r})
	beforeCron()
	return gen.StaticRoutes{}, nil
}

// Resolve opens a loopback port for the peer and returns a route to that port. It fails if the name is invalid.
func (r *router) Resolve(peer gen.Atom) ([]gen.Route, error) {
	if _, _, err := dist.ParseName(string(peer)); err != nil || peer == r.node.Name() {
		return nil, gen.ErrNoRoute
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	port := listener.Addr().(*net.TCPAddr).Port
	r.dials.Store(port, &dial{peer, listener, time.AfterFunc(dialTimeout, func() { r.endDial(port) })})
	return []gen.Route{{
		Host:             "127.0.0.1",
		Port:             uint16(port),
		HandshakeVersion: handshake{}.Version(),
		ProtoVersion:     proto{}.Version(),
	}}, nil
}

// endDial closes the port of a dial, and returns the peer that it was for. Closing the listener also resets the
// connection to it, which is never accepted.
func (r *router) endDial(port int) (peer gen.Atom, ok bool) {
	value, ok := r.dials.LoadAndDelete(port)
	if !ok {
		return "", false
	}
	d := value.(*dial)
	d.timeout.Stop()
	d.listener.Close()
	return d.peer, true
}

func (r *router) Resolver() gen.Resolver { return r }

// handshake implements gen.NetworkHandshake. It performs no real handshake, and only hands Ergo our connection to the peer.
type handshake struct{ router *router }

// Start closes the socket that Ergo has dialed, and returns our own connection to the peer instead.
func (h handshake) Start(_ gen.NodeHandshake, socket net.Conn, _ gen.HandshakeOptions) (gen.HandshakeResult, error) {
	peer, ok := h.router.endDial(socket.RemoteAddr().(*net.TCPAddr).Port)
	socket.Close()
	if !ok {
		return gen.HandshakeResult{}, gen.ErrNoRoute
	}
	c := h.router.connect(peer)
	if c == nil {
		return gen.HandshakeResult{}, gen.ErrNoRoute
	}
	return gen.HandshakeResult{Peer: peer, HandshakeVersion: h.Version(), Custom: c}, nil
}

// Accept is never called, since Ergo accepts no connections.
func (h handshake) Accept(gen.NodeHandshake, net.Conn, gen.HandshakeOptions) (gen.HandshakeResult, error) {
	return gen.HandshakeResult{}, gen.ErrUnsupported
}

// Join is not needed with a single connection per peer.
func (h handshake) Join(gen.NodeHandshake, net.Conn, string, gen.HandshakeOptions) ([]byte, error) {
	return nil, gen.ErrUnsupported
}

func (h handshake) NetworkFlags() gen.NetworkFlags { return gen.NetworkFlags{} }

func (h handshake) Version() gen.Version {
	return gen.Version{Name: "gonode-handshake", Release: "1", License: gen.LicenseMIT}
}

// proto implements gen.NetworkProto. It passes Ergo the connection that handshake.Start has returned.
type proto struct{}

func (proto) NewConnection(_ gen.Core, r gen.HandshakeResult, _ gen.Log) (gen.Connection, error) {
	return r.Custom.(*connection), nil
}

// Serve blocks until the connection closes. Ergo then removes the connection, fires its links and monitors, and calls
// Terminate.
func (proto) Serve(c gen.Connection, _ gen.NetworkDial) error {
	c.(*connection).wait()
	return gen.ErrNoConnection
}

func (proto) Version() gen.Version {
	return gen.Version{Name: "gonode-dist", Release: "1", License: gen.LicenseMIT}
}
