package handshake

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/wire"
)

// The append and parse functions below handle packets without their length prefix, and are named after the packets in
// the section "Distribution Handshake" of the ERTS user's guide. The parse functions return a *wire.Error for invalid
// packets, and their results don't share memory with the packet. For compatibility with later versions, trailing data
// is ignored in send_name, challenge and the status "named:". The other packets have a fixed length.

const (
	tagSendName     = 'N'
	tagSendNameOld  = 'n'
	tagStatus       = 's'
	tagComplement   = 'c'
	tagReply        = 'r'
	tagAck          = 'a'
	maxPacket       = 4096 // maximum size of a packet
	maxStatusInText = 40   // maximum length of an unknown status in errors
)

// Status strings. The initiator replies to "alive" with "true" or "false".
const (
	statusOK           = "ok"
	statusSimultaneous = "ok_simultaneous"
	statusNok          = "nok"
	statusNotAllowed   = "not_allowed"
	statusAlive        = "alive"
	statusNamed        = "named:"
	statusTrue         = "true"
	statusFalse        = "false"
)

// appendSendName appends a send_name packet: 'N', Flags:64, Creation:32, NLen:16, Name.
func appendSendName(dst []byte, h dist.Hello) []byte {
	dst = append(dst, tagSendName)
	dst = binary.BigEndian.AppendUint64(dst, uint64(h.Flags))
	dst = binary.BigEndian.AppendUint32(dst, h.Creation)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(h.Name)))
	return append(dst, h.Name...)
}

// parseSendName parses both formats of send_name. The old one is 'n', Version:16, Flags:32, Name.
func parseSendName(b []byte) (dist.Hello, error) {
	r := wire.NewReader(b)
	var h dist.Hello
	switch tag := r.Uint8(); tag {
	case tagSendName:
		h.Flags = dist.Flags(r.Uint64())
		h.Creation = r.Uint32()
		h.Name = etf.Atom(r.Bytes(int(r.Uint16())))
	case tagSendNameOld:
		h.Old = true
		r.Uint16() // skip the version; OTP ignores it too
		h.Flags = dist.Flags(r.Uint32())
		h.Name = etf.Atom(r.Rest())
	default:
		r.Fail(fmt.Sprintf("expected a send_name, got a packet with tag %d", tag))
	}
	return h, r.Err()
}

// appendStatus appends a status packet: 's', text.
func appendStatus(dst []byte, status string) []byte {
	return append(append(dst, tagStatus), status...)
}

// appendNamed appends the status packet that assigns a name: 's', "named:", NLen:16, Name, Creation:32.
func appendNamed(dst []byte, name etf.Atom, creation uint32) []byte {
	dst = appendStatus(dst, statusNamed)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(name)))
	dst = append(dst, name...)
	return binary.BigEndian.AppendUint32(dst, creation)
}

// parseStatus parses a status packet. For the status "named:", it also returns the assigned name and creation.
func parseStatus(b []byte) (status string, name etf.Atom, creation uint32, err error) {
	r := open(b, tagStatus, "a status")
	text := r.Rest()
	rest, named := bytes.CutPrefix(text, []byte(statusNamed))
	if !named {
		return string(text[:min(len(text), maxStatusInText)]), "", 0, r.Err()
	}
	r = wire.NewReader(rest)
	name = etf.Atom(r.Bytes(int(r.Uint16())))
	creation = r.Uint32()
	return statusNamed, name, creation, r.Err()
}

// appendChallenge appends a challenge packet: 'N', Flags:64, Challenge:32, Creation:32, NLen:16, Name.
func appendChallenge(dst []byte, h dist.Hello, challenge uint32) []byte {
	dst = append(dst, tagSendName)
	dst = binary.BigEndian.AppendUint64(dst, uint64(h.Flags))
	dst = binary.BigEndian.AppendUint32(dst, challenge)
	dst = binary.BigEndian.AppendUint32(dst, h.Creation)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(h.Name)))
	return append(dst, h.Name...)
}

var errOldChallenge = errors.New("challenge in the format of OTP 22 and earlier")

func parseChallenge(b []byte) (h dist.Hello, challenge uint32, err error) {
	if len(b) > 0 && b[0] == tagSendNameOld {
		return dist.Hello{}, 0, errOldChallenge
	}
	r := open(b, tagSendName, "a challenge")
	h.Flags = dist.Flags(r.Uint64())
	challenge = r.Uint32()
	h.Creation = r.Uint32()
	h.Name = etf.Atom(r.Bytes(int(r.Uint16())))
	return h, challenge, r.Err()
}

// parseComplement parses a complement packet, which follows an old send_name: 'c', FlagsHigh:32, Creation:32.
func parseComplement(b []byte) (high dist.Flags, creation uint32, err error) {
	r := open(b, tagComplement, "a complement")
	high = dist.Flags(r.Uint32()) << 32
	creation = r.Uint32()
	r.End()
	return high, creation, r.Err()
}

// appendReply appends a challenge_reply packet: 'r', Challenge:32, Digest:16 bytes.
func appendReply(dst []byte, challenge uint32, digest [16]byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(dst, tagReply), challenge), digest[:]...)
}

func parseReply(b []byte) (challenge uint32, digest [16]byte, err error) {
	r := open(b, tagReply, "a challenge reply")
	challenge = r.Uint32()
	copy(digest[:], r.Bytes(len(digest)))
	r.End()
	return challenge, digest, r.Err()
}

// appendAck appends a challenge_ack packet: 'a', Digest:16 bytes.
func appendAck(dst []byte, digest [16]byte) []byte {
	return append(append(dst, tagAck), digest[:]...)
}

func parseAck(b []byte) (digest [16]byte, err error) {
	r := open(b, tagAck, "a challenge ack")
	copy(digest[:], r.Bytes(len(digest)))
	r.End()
	return digest, r.Err()
}

// open returns a reader for a packet, which must start with the given tag.
func open(b []byte, tag byte, what string) wire.Reader {
	r := wire.NewReader(b)
	if got := r.Uint8(); got != tag {
		r.Fail(fmt.Sprintf("expected %s, got a packet with tag %d", what, got))
	}
	return r
}

// digestOf returns the reply to a challenge: the MD5 digest of the cookie followed by the challenge in decimal
// ("Distribution Handshake" in the ERTS user's guide). As with erl -setcookie, characters up to code point 255 are
// encoded as one byte. Other characters and invalid UTF-8 are used unchanged. The protocol requires MD5. The cookie
// prevents accidental connections, but doesn't protect against attackers who can read the network traffic.
func digestOf(cookie string, challenge uint32) [md5.Size]byte {
	b := make([]byte, 0, len(cookie)+10)
	for len(cookie) > 0 {
		r, n := utf8.DecodeRuneInString(cookie)
		if r <= 0xff {
			b = append(b, byte(r))
		} else {
			b = append(b, cookie[:n]...)
		}
		cookie = cookie[n:]
	}
	return md5.Sum(strconv.AppendUint(b, uint64(challenge), 10))
}

// sameDigest compares two digests in constant time.
func sameDigest(a, b [md5.Size]byte) bool { return subtle.ConstantTimeCompare(a[:], b[:]) == 1 }

// randomName generates a name and a creation for a node that asks for a name. Creations below 4 are reserved for old
// nodes.
func randomName(host etf.Atom) (etf.Atom, uint32) {
	length := min(13, dist.MaxName-len("@"+host))
	return etf.Atom(rand.Text()[:length]) + "@" + host, max(newChallenge(), 4)
}

// newChallenge returns a random number.
func newChallenge() uint32 {
	var b [4]byte
	rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:])
}
