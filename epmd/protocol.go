package epmd

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"strings"

	"gonode/internal/util/wire"
)

// The first byte of a request. The comments give the names used in the "EPMD Protocol" section of the
// ERTS User's Guide.
const (
	reqRegister = 120 // ALIVE2_REQ
	reqLookup   = 122 // PORT_PLEASE2_REQ
	reqNames    = 110 // NAMES_REQ
	reqKill     = 107 // KILL_REQ
	reqDump     = 100 // DUMP_REQ
)

// The first byte of a response. Responses to the other requests are text.
const (
	respRegister    = 118 // ALIVE2_X_RESP, with a 32-bit creation
	respRegisterOld = 121 // ALIVE2_RESP, with a 16-bit creation
	respLookup      = 119 // PORT2_RESP
)

// The responses to reqKill.
const (
	killed    = "OK"
	notKilled = "NO"
)

// The distribution protocol versions that OTP 23 to 29 support.
const (
	highVersion = 6
	lowVersion  = 5
)

const (
	maxRequest  = 3057    // in bytes, excluding the length prefix; the same as in Erlang's epmd
	maxResponse = 8 << 20 // in bytes
)

// newRequest returns a request with its length prefix.
func newRequest(kind byte, body []byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(1+len(body)))
	return append(append(b, kind), body...)
}

// readRequest reads a length-prefixed request.
func readRequest(r io.Reader) (kind byte, body []byte, err error) {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint16(length[:])
	if n == 0 || n > maxRequest {
		return 0, nil, fmt.Errorf("request of %d bytes", n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, nil, err
	}
	return b[0], b[1:], nil
}

// appendNode appends the fields of a registration. The response to a lookup contains the same fields.
func appendNode(dst []byte, n Node) []byte {
	dst = binary.BigEndian.AppendUint16(dst, n.Port)
	dst = append(dst, 'M', 0) // node type "normal", protocol TCP; Erlang sends these even for hidden and TLS nodes
	dst = binary.BigEndian.AppendUint16(dst, highVersion)
	dst = binary.BigEndian.AppendUint16(dst, lowVersion)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(n.Name)))
	dst = append(dst, n.Name...)
	return append(dst, 0, 0) // no extra data
}

// parseNode parses the fields of a registration. Like Erlang's epmd, it ignores trailing bytes, which some
// nodes send.
func parseNode(b []byte) (registered, error) {
	r := wire.NewReader(b)
	var n registered
	n.Port = r.Uint16()
	r.Bytes(2) // type and protocol
	n.version = r.Uint16()
	r.Uint16() // lowest version
	n.Name = string(r.Bytes(int(r.Uint16())))
	r.Bytes(int(r.Uint16())) // extra data
	n.fields = b[:r.Offset()]
	return n, r.Err()
}

// parseLookup returns the port from the response to a lookup. Like Erlang nodes, it ignores the fields after
// the port.
func parseLookup(b []byte) (port uint16, err error) {
	switch {
	case len(b) < 2 || b[0] != respLookup:
		return 0, fmt.Errorf("%w: %.20q", errProtocol, b)
	case b[1] != 0:
		return 0, ErrNotFound
	case len(b) < 4:
		return 0, fmt.Errorf("%w: it ends before the port", errProtocol)
	}
	return binary.BigEndian.Uint16(b[2:]), nil
}

// appendRegistered appends the response to a registration. Nodes that support only version 5 get a creation of 1, 2 or
// 3.
func appendRegistered(dst []byte, version uint16, ok bool, creation uint32) []byte {
	result := byte(0)
	if !ok {
		result, creation = 1, 99 // as in Erlang's epmd
	}
	if version >= 6 {
		return binary.BigEndian.AppendUint32(append(dst, respRegister, result), creation)
	}
	if ok {
		creation = creation%3 + 1
	}
	return binary.BigEndian.AppendUint16(append(dst, respRegisterOld, result), uint16(creation))
}

// readRegistered reads the response to a registration. It can't read until EOF, because the connection stays open. epmd
// gives no reason for a refusal, but since the name is known to be valid, a refusal is reported as ErrTaken.
func readRegistered(r io.Reader) (creation uint32, err error) {
	var b [6]byte
	if _, err := io.ReadFull(r, b[:4]); err != nil {
		return 0, err
	}
	switch b[0] {
	case respRegister:
		if _, err := io.ReadFull(r, b[4:]); err != nil {
			return 0, err
		}
		creation = binary.BigEndian.Uint32(b[2:])
	case respRegisterOld:
		creation = uint32(binary.BigEndian.Uint16(b[2:]))
	default:
		return 0, fmt.Errorf("%w: %q", errProtocol, b[:4])
	}
	if b[1] != 0 {
		return 0, ErrTaken
	}
	return creation, nil
}

// appendNames appends the response to reqNames: the port of epmd, followed by one line per node.
func appendNames(dst []byte, port uint16, nodes []Node) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(port))
	for _, n := range nodes {
		dst = fmt.Appendf(dst, "%v\n", n)
	}
	return dst
}

// parseNames parses the response to reqNames. Like Erlang nodes, it ignores lines that don't describe a node.
func parseNames(b []byte) ([]Node, error) {
	if !isNamesResponse(b) {
		return nil, fmt.Errorf("%w: %.20q", errProtocol, b)
	}
	var nodes []Node
	for line := range strings.Lines(string(b[4:])) {
		if !strings.HasPrefix(line, "name ") {
			continue
		}
		n, ok := parseLine(strings.TrimSuffix(line, "\n"))
		if !ok {
			return nil, fmt.Errorf("%w: %.40q", errProtocol, line)
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// isNamesResponse reports whether b consists of a 16-bit port in 4 bytes and complete lines, unlike another program's
// response.
func isNamesResponse(b []byte) bool {
	if len(b) < 4 || binary.BigEndian.Uint16(b) != 0 {
		return false
	}
	lines := b[4:]
	return len(lines) == 0 || bytes.HasSuffix(lines, []byte("\n"))
}

// parseLine parses "name NAME at port PORT". NAME may contain spaces.
func parseLine(line string) (Node, bool) {
	line, ok := strings.CutPrefix(line, "name ")
	name, digits, hasPort := strings.CutLast(line, " at port ")
	if !ok || !hasPort {
		return Node{}, false
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	return Node{Name: name, Port: uint16(port)}, err == nil
}
