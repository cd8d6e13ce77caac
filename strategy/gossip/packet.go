package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"net/netip"
	"time"

	"gonode/etf"
	"gonode/strategy"
)

// Packet describes a datagram received on the gossip port.
type Packet struct {
	At        time.Time      // when it was read
	From      netip.AddrPort // its sender
	To        netip.Addr     // the group or address it was sent to; zero if unknown
	Interface string         // the interface it arrived on; empty if unknown
	Size      int            // in bytes
	index     int            // the interface index; 0 if unknown

	Kind Kind   // empty if the packet could not be decoded
	Node string // the announced node name; empty if the packet could not be decoded
	Drop Drop   // why the packet was ignored; empty if it was accepted
}

// Kind is the type of a gossip packet.
type Kind string

// Kinds of packets. libcluster sends only heartbeats, and ignores goodbyes.
const (
	Heartbeat Kind = "heartbeat" // the node is running
	Goodbye   Kind = "goodbye"   // the node is about to stop
)

// Drop is the reason why a packet was ignored.
type Drop string

// Reasons for ignoring a packet.
const (
	DropUnknown   Drop = "not a gossip packet"
	DropSecret    Drop = "encrypted with another secret"
	DropPlain     Drop = "not encrypted, but a secret is set here"
	DropMalformed Drop = "no valid node name in it"
	DropElsewhere Drop = "for a group or interface that is not used here"
	DropLimited   Drop = "too many packets from its address"
	DropCrowded   Drop = "too many nodes"
	DropOwn       Drop = "sent by this node"
	DropClaimed   Drop = "sent by another host under the name of this node"
	DropGoodbye   Drop = "a goodbye from another address than the node's"
)

// maxPacket is the size of the read buffer. The longest valid packet, with a 255-character name, is 1088 bytes.
const maxPacket = 1500

// codec encodes and decodes packets in libcluster's format. If block is nil, packets are not encrypted.
type codec struct{ block cipher.Block }

func newCodec(secret string) codec {
	if secret == "" {
		return codec{}
	}
	key := sha256.Sum256([]byte(secret))
	block, _ := aes.NewCipher(key[:]) // can't fail: the key has a valid length
	return codec{block}
}

// encode builds a packet: "heartbeat::" or "goodbye::", followed by the term #{node => Node}. If there is a secret, the
// packet is encrypted.
func (c codec) encode(kind Kind, node string) []byte {
	// Append fails only for an invalid node name.
	plain, _ := etf.Append([]byte(kind+"::"), etf.Map{{Key: etf.Atom("node"), Value: etf.Atom(node)}})
	if c.block == nil {
		return plain
	}
	iv := make([]byte, aes.BlockSize)
	_, _ = rand.Read(iv) // never fails
	return c.encrypt(iv, plain)
}

// decode returns the packet's kind and node name. If the packet must be ignored, drop gives the reason. An encrypted
// packet is decrypted in place.
func (c codec) decode(b []byte) (kind Kind, node string, drop Drop) {
	kind, term := cutKind(b)
	encrypted := kind == "" && len(b) > aes.BlockSize && len(b)%aes.BlockSize == 0
	if encrypted && c.block != nil {
		kind, term = cutKind(c.decrypt(b))
	}
	switch {
	case kind == "" && encrypted:
		return "", "", DropSecret
	case kind == "":
		return "", "", DropUnknown
	}
	node = nodeIn(term)
	switch {
	case strategy.CheckName(node) != nil:
		return kind, node, DropMalformed
	case c.block != nil && !encrypted:
		return kind, node, DropPlain
	}
	return kind, node, ""
}

func cutKind(b []byte) (kind Kind, term []byte) {
	for _, kind := range []Kind{Heartbeat, Goodbye} {
		if term, ok := bytes.CutPrefix(b, []byte(kind+"::")); ok {
			return kind, term
		}
	}
	return "", nil
}

// nodeIn returns the name in #{node => Name}, or "" if b is any other term.
func nodeIn(b []byte) string {
	var m struct{ Node etf.Atom }
	if etf.Unmarshal(b, &m) != nil {
		return ""
	}
	return string(m.Node)
}

// encrypt encrypts plain with AES-256-CBC and PKCS #7 padding, and returns iv followed by the ciphertext.
func (c codec) encrypt(iv, plain []byte) []byte {
	pad := aes.BlockSize - len(plain)%aes.BlockSize
	b := append(bytes.Clone(iv), plain...)
	b = append(b, bytes.Repeat([]byte{byte(pad)}, pad)...)
	cipher.NewCBCEncrypter(c.block, iv).CryptBlocks(b[len(iv):], b[len(iv):])
	return b
}

// decrypt undoes encrypt in place.
func (c codec) decrypt(b []byte) []byte {
	iv, plain := b[:aes.BlockSize], b[aes.BlockSize:]
	cipher.NewCBCDecrypter(c.block, iv).CryptBlocks(plain, plain)
	last := plain[len(plain)-1:]
	return bytes.TrimSuffix(plain, bytes.Repeat(last, int(last[0])))
}
