package nodetest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"gonode/dist"
	"gonode/epmd"
	"gonode/node"
)

// gateway connects in-memory nodes to Erlang nodes, which need TCP and epmd. All data passes through the in-memory
// host that represents an Erlang node, so that simulated faults apply.
type gateway struct {
	network  *network
	stranger *host       // represents every node without a host, such as one that an Erlang node has started
	epmd     epmd.Client // the gateway's own epmd, which the Erlang nodes share
	stopEPMD context.CancelFunc
	tasks    sync.WaitGroup
}

// openGateway starts an epmd for the Erlang nodes of a network.
func openGateway(nw *network) (*gateway, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	g := &gateway{network: nw, stranger: nw.unlistedHost(""), epmd: epmd.Client{Port: portOf(listener)}, stopEPMD: cancel}
	g.tasks.Go(func() { new(epmd.Server).Serve(ctx, listener) }) // exits when the gateway is closed
	return g, nil
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

// expose registers a Go node with the gateway's epmd, so that Erlang nodes can connect to it, until withdraw is called. ctx must be
// canceled before the gateway is closed.
func (g *gateway) expose(ctx context.Context, target string) (withdraw func(), err error) {
	alive, _, err := dist.ParseName(target)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	registered, err := epmd.Register(ctx, epmd.Node{Name: alive, Port: uint16(portOf(listener))},
		epmd.RegisterOptions{Mode: epmd.External, Port: g.epmd.Port})
	if err != nil {
		listener.Close()
		return nil, err
	}
	g.accept(listener, func(tcp net.Conn) { g.forwardToGo(ctx, target, tcp) })
	return func() {
		listener.Close()
		registered.Close()
	}, nil
}

// forwardToGo forwards a connection from an Erlang node, through the host of that node.
func (g *gateway) forwardToGo(ctx context.Context, target string, tcp net.Conn) {
	defer tcp.Close()
	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	packet, name, err := readGreeting(tcp)
	stop()
	if err != nil {
		return
	}
	from := g.network.find(name)
	if from == nil {
		from = g.stranger
	}
	memory, err := from.dial(ctx, target)
	if err != nil {
		return
	}
	memory.Write(packet) // if this fails, so does join
	join(tcp, memory)
}

// readGreeting reads the first packet of a handshake, and returns it with the name of its sender, if it has one.
func readGreeting(r io.Reader) (packet []byte, name string, err error) {
	const (
		sizeLength = 2
		nameOffset = sizeLength + 15 // after the tag N, the flags, the creation and the name's length
	)
	packet = make([]byte, sizeLength)
	if _, err := io.ReadFull(r, packet); err != nil {
		return nil, "", err
	}
	packet = append(packet, make([]byte, binary.BigEndian.Uint16(packet))...)
	if _, err := io.ReadFull(r, packet[sizeLength:]); err != nil {
		return nil, "", err
	}
	if len(packet) > nameOffset {
		name = string(packet[nameOffset:])
	}
	return packet, name, nil
}

// serve forwards the connections that h accepts to the Erlang node that it represents, until h is closed.
func (g *gateway) serve(h *host) {
	g.accept(h, func(memory net.Conn) { g.forwardToErlang(h.name, memory) })
}

// accept calls forward in the background for each connection to a listener.
func (g *gateway) accept(listener net.Listener, forward func(net.Conn)) {
	g.tasks.Go(func() { // exits when the listener is closed
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			g.tasks.Go(func() { forward(c) }) // exits when the connection is closed
		}
	})
}

func (g *gateway) forwardToErlang(name string, memory net.Conn) {
	defer memory.Close()
	address, err := node.ResolveEPMD(g.epmd)(context.Background(), name)
	if err != nil {
		return
	}
	if tcp, err := net.Dial("tcp", address); err == nil {
		join(tcp, memory)
	}
}

// join copies data between two connections until both directions have ended, and then closes the connections.
func join(tcp, memory net.Conn) {
	defer tcp.Close()
	defer memory.Close()
	var copying sync.WaitGroup
	for _, way := range [][2]net.Conn{{tcp, memory}, {memory, tcp}} {
		copying.Go(func() { // exits when its direction ends
			if _, err := io.Copy(way[0], way[1]); err != nil { // the connection was reset
				tcp.Close()
				memory.Close()
			}
			way[0].(interface{ CloseWrite() error }).CloseWrite()
		})
	}
	copying.Wait()
}

// close stops the gateway. The hosts that it serves must have been unplugged and closed, and its Go nodes withdrawn.
func (g *gateway) close() {
	g.stranger.unplug(true)
	g.stopEPMD()
	g.tasks.Wait()
}
