package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/node"
)

// listenLoop registers a minimal node that shows how fast any Go program could be. A single goroutine reads requests
// and writes replies as raw bytes, with no decoding, processes or limits.
func listenLoop(ctx context.Context, cfg node.Config) (stop func(), err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	port, err := strconv.Atoi(os.Getenv("ERL_EPMD_PORT"))
	if err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(cfg.Name, "@")
	r, err := epmd.Register(
		ctx, epmd.Node{Name: name, Port: uint16(ln.Addr().(*net.TCPAddr).Port)},
		epmd.RegisterOptions{Mode: cfg.EPMD, Port: port},
	)
	if err != nil {
		ln.Close()
		return nil, err
	}
	// Disable the atom cache and fragments, so that frames have no header and each message is a single frame.
	flags := dist.Hidden &^ (dist.FlagDistHdrAtomCache | dist.FlagFragments)
	acceptor := handshake.Acceptor{
		Cookie: cfg.Cookie,
		Self:   dist.Hello{Name: gen.Atom(cfg.Name), Flags: flags, Creation: loopCreation},
	}
	go func() { // ends when ln is closed
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			if _, err := acceptor.Handshake(ctx, nc); err == nil {
				(&loop{self: encodePID(cfg.Name)}).serve(nc)
			}
			nc.Close()
		}
	}()
	return func() { r.Close(); ln.Close() }, nil
}

const loopCreation = 4

// loop emulates the processes bench_echo, bench_sink, bench_source and bench_raise, and the service of the Elixir client. It
// works directly on a connection's bytes.
type loop struct {
	self []byte // the encoded pid of all these processes
	n    int    // messages to bench_sink
	out  []byte
}

var errTerm = errors.New("unexpected term")

// serve handles frames until the connection ends. It handles all buffered frames, and then writes the replies together.
func (p *loop) serve(nc net.Conn) error {
	buf := make([]byte, 64<<10)
	begin := 0
	end := 0
	for {
		for end-begin >= 4 {
			size := int(binary.BigEndian.Uint32(buf[begin:]))
			if end-begin < 4+size {
				if 4+size > len(buf) {
					buf = append(buf, make([]byte, 4+size)...)
				}
				break
			}
			if err := p.frame(nc, buf[begin+4:begin+4+size]); err != nil {
				return err
			}
			begin += 4 + size
		}
		if len(p.out) > 0 {
			if _, err := nc.Write(p.out); err != nil {
				return err
			}
			p.out = p.out[:0]
		}
		if begin > 0 {
			begin, end = 0, copy(buf, buf[begin:end])
		}
		n, err := nc.Read(buf[end:])
		if err != nil {
			return err
		}
		end += n
	}
}

// Tags of the external term format.
const (
	tagSmallInt   = 97
	tagInt        = 98
	tagSmallTuple = 104
	tagFloat      = 70
	tagPID        = 88
	tagRef        = 90
	tagAtom       = 118
	tagSmallAtom  = 119
)

// regSend is the beginning of {6, From, Cookie, Name}, the control message for sending to a registered name.
var regSend = []byte{112, 131, tagSmallTuple, 4, tagSmallInt, 6}

// frame handles one frame. It ignores control messages other than regSend and spawnRequest.
func (p *loop) frame(nc net.Conn, b []byte) error {
	if len(b) == 0 {
		p.out = append(p.out, 0, 0, 0, 0) // a tick
		return nil
	}
	if b, ok := bytes.CutPrefix(b, spawnRequest); ok {
		return p.spawn(b)
	}
	b, ok := bytes.CutPrefix(b, regSend)
	if !ok {
		return nil
	}
	_, b, err1 := cutPID(b)
	_, b, err2 := cutAtom(b)
	name, b, err3 := cutAtom(b)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	b = b[1:] // the version
	switch {
	case bytes.HasSuffix(name, []byte("bench_echo")):
		from, term, err := cutPID(b[2:])
		p.send(from, term)
		return err
	case bytes.HasSuffix(name, []byte("bench_source")):
		return p.source(nc, b)
	case bytes.HasSuffix(name, []byte("bench_raise")):
		return p.call(b)
	}
	if !bytes.HasSuffix(b, []byte("count")) {
		p.n++
		return nil
	}
	from, _, err := cutPID(b[2:])
	p.send(
		from,
		binary.BigEndian.AppendUint32([]byte{tagSmallTuple, 2, tagSmallAtom, 5, 'c', 'o', 'u', 'n', 't', tagInt}, uint32(p.n)),
	)
	p.n = 0
	return err
}

// source handles a message {From, N, Term} to bench_source by sending Term to From N times.
func (p *loop) source(nc net.Conn, b []byte) error {
	from, b, err := cutPID(b[2:])
	if err != nil {
		return err
	}
	n, term := 0, b
	switch b[0] {
	case tagSmallInt:
		n, term = int(b[1]), b[2:]
	case tagInt:
		n, term = int(binary.BigEndian.Uint32(b[1:])), b[5:]
	}
	for range n {
		if p.send(from, term); len(p.out) >= 64<<10 {
			if _, err := nc.Write(p.out); err != nil {
				return err
			}
			p.out = p.out[:0]
		}
	}
	return nil
}

// send queues a message: the control message {2, Cookie, To}, and the parts of the encoded term.
func (p *loop) send(to []byte, term ...[]byte) {
	parts := make([][]byte, 0, 8)
	parts = append(parts, []byte{112, 131, tagSmallTuple, 3, tagSmallInt, 2, tagSmallAtom, 0}, to, []byte{131})
	p.queue(append(parts, term...)...)
}

// queue queues a frame that consists of parts.
func (p *loop) queue(parts ...[]byte) {
	header := len(p.out)
	p.out = append(p.out, 0, 0, 0, 0)
	for _, part := range parts {
		p.out = append(p.out, part...)
	}
	binary.BigEndian.PutUint32(p.out[header:], uint32(len(p.out)-header-4))
}

// cutPID splits b into its leading pid and the rest.
func cutPID(b []byte) (pid, rest []byte, err error) {
	if len(b) == 0 || b[0] != tagPID {
		return nil, nil, errTerm
	}
	node, _, err := cutAtom(b[1:])
	size := 1 + len(node) + 12 // ID, serial and creation
	if err != nil || len(b) < size {
		return nil, nil, errTerm
	}
	return b[:size], b[size:], nil
}

// cutAtom splits b into its leading atom and the rest.
func cutAtom(b []byte) (atom, rest []byte, err error) {
	size := 0
	switch {
	case len(b) >= 2 && b[0] == tagSmallAtom:
		size = 2 + int(b[1])
	case len(b) >= 3 && b[0] == tagAtom:
		size = 3 + int(binary.BigEndian.Uint16(b[1:]))
	}
	if size == 0 || len(b) < size {
		return nil, nil, errTerm
	}
	return b[:size], b[size:], nil
}
