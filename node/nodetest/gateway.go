package nodetest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"gonode/dist"
	"gonode/epmd"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

// gateway connects an in-memory node to Erlang nodes, which need TCP and epmd. All data passes through the in-memory
// host that represents an Erlang node, so that simulated faults apply.
type gateway struct {
	target   *host       // the in-memory node
	stranger *host       // represents every node without a host, such as one that an Erlang node has started
	epmd     epmd.Client // the gateway's own epmd, which the Erlang nodes share
	tasks    sync.WaitGroup

	registered *epmd.Registration // the target's epmd registration
	listener   net.Listener       // accepts connections to the target
}

// openGateway starts an epmd and registers target there, so that Erlang nodes can connect to it. ctx must be canceled before
// the gateway is closed.
func openGateway(ctx context.Context, target *host) (*gateway, error) {
	alive, _, err := dist.ParseName(target.name)
	if err != nil {
		return nil, err
	}
	g := &gateway{target: target, stranger: target.network.unlistedHost(""), epmd: epmd.Client{Port: freeport.Get()}}
	if g.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	g.registered, err = epmd.Register(ctx, epmd.Node{Name: alive, Port: uint16(g.listener.Addr().(*net.TCPAddr).Port)},
		epmd.RegisterOptions{Mode: epmd.Embedded, Port: g.epmd.Port, Addresses: []string{"127.0.0.1"}})
	if err != nil {
		g.listener.Close()
		return nil, err
	}
	g.tasks.Go(func() { // exits when the gateway is closed
		for {
			tcp, err := g.listener.Accept()
			if err != nil {
				return
			}
			g.tasks.Go(func() { g.forwardToTarget(ctx, tcp) }) // exits when the connection is closed
		}
	})
	return g, nil
}

// forwardToTarget forwards a connection from an Erlang node, through the host of that node.
func (g *gateway) forwardToTarget(ctx context.Context, tcp net.Conn) {
	defer tcp.Close()
	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	packet, name, err := readGreeting(tcp)
	stop()
	if err != nil {
		return
	}
	from := g.target.network.find(name)
	if from == nil {
		from = g.stranger
	}
	memory, err := from.dial(ctx, g.target.name)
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
	g.tasks.Go(func() { // exits when h is closed
		for {
			memory, err := h.Accept()
			if err != nil {
				return
			}
			g.tasks.Go(func() { g.forwardToErlang(h.name, memory) }) // exits when the connection is closed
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

// close stops the gateway. The hosts that it serves must have been unplugged and closed.
func (g *gateway) close() {
	g.stranger.unplug(true)
	g.listener.Close()
	g.registered.Close()
	g.tasks.Wait()
}
