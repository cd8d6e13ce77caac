package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// This file lets the loop reply to the calls that raise scores. It changes the bytes of a request instead of decoding it.

// Parts of the signals that the loop sends and receives.
var (
	spawnRequest = []byte{112, 131, tagSmallTuple, 6, tagSmallInt, 29}
	spawnReply   = []byte{112, 131, tagSmallTuple, 5, tagSmallInt, 31}
	down         = []byte{112, 131, tagSmallTuple, 4, tagSmallInt, 28}

	pair   = []byte{tagSmallTuple, 2}
	okPair = []byte{tagSmallTuple, 2, tagSmallAtom, 2, 'o', 'k'} // the beginning of {ok, Value}
	score  = []byte{'s', 'c', 'o', 'r', 'e', tagFloat}           // the end of the key, and the beginning of its value
)

// call replies to {'$gen_call', {From, [alias | Ref]}, Users}.
func (p *loop) call(b []byte) error {
	_, b, err := cutAtom(b[2:])
	if err != nil {
		return err
	}
	from, b, err := cutPID(b[2:])
	if err != nil {
		return err
	}
	_, rest, err1 := cutAtom(b[5:]) // after the header of the list
	_, users, err2 := cutRef(rest)
	tag := b[:len(b)-len(users)]
	raiseScores(users)
	p.send(from, pair, tag, okPair, users)
	return cmp.Or(err1, err2)
}

// spawn replies to a call of the Elixir client, which is a spawn request with the arguments [{promote, Users}]. It refuses
// other spawn requests. b begins with the request's reference.
func (p *loop) spawn(b []byte) error {
	ref, b, err1 := cutRef(b)
	from, b, err2 := cutPID(b)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	_, users, isCall := bytes.Cut(b, []byte("promote"))
	if !isCall {
		p.queue(spawnReply, ref, from, []byte{tagSmallInt, 0}, encodeAtom("notsup"))
		return nil
	}
	users = users[:len(users)-1] // without the end of the arguments
	raiseScores(users)
	const isMonitored = 2
	p.queue(spawnReply, ref, from, []byte{tagSmallInt, isMonitored}, p.self)
	p.queue(down, p.self, from, ref, []byte{131}, pair, ref, okPair, users)
	return nil
}

// raiseScores adds a point to each score in an encoded list of users.
func raiseScores(users []byte) {
	for {
		_, value, found := bytes.Cut(users, score)
		if !found {
			return
		}
		raised := math.Float64frombits(binary.BigEndian.Uint64(value)) + 1
		binary.BigEndian.PutUint64(value, math.Float64bits(raised))
		users = value[8:]
	}
}

// cutRef splits b into its leading reference and the rest.
func cutRef(b []byte) (ref, rest []byte, err error) {
	if len(b) < 3 || b[0] != tagRef {
		return nil, nil, errTerm
	}
	node, _, err := cutAtom(b[3:])
	size := 3 + len(node) + 4 + 4*int(binary.BigEndian.Uint16(b[1:])) // the creation, and the words of the ID
	if err != nil || len(b) < size {
		return nil, nil, errTerm
	}
	return b[:size], b[size:], nil
}

func encodeAtom(name string) []byte { return append([]byte{tagSmallAtom, byte(len(name))}, name...) }

// encodePID returns a pid of the loop's node.
func encodePID(node string) []byte {
	const id, serial = 1, 0
	return slices.Concat([]byte{tagPID}, encodeAtom(node), []byte{0, 0, 0, id, 0, 0, 0, serial, 0, 0, 0, loopCreation})
}
