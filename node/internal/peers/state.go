package peers

import (
	"ergo.services/ergo/gen"

	"gonode/dist/handshake"
)

// state decides for one peer which node dials, which attempt yields, and which connection is kept. It contains pure
// logic without sockets, clocks or locks. Peers calls its methods while holding the lock. The scripts in testdata test
// it.
//
// The rules are those of OTP's net_kernel ("Semantics of the status message" in the ERTS user's guide), with one
// exception: an inbound handshake can't cancel our own attempt or replace a connection until the peer has proved that it
// knows the cookie. This keeps nodes without the cookie from interfering.
type state struct {
	link      linkState
	takeover  bool // an inbound handshake is trying to replace the connection
	replacing bool // a new connection has completed its handshake, and is waiting for the old one to end
	inbound   int  // number of inbound handshakes in progress
	dialing   bool // an outbound attempt is in progress
	// handshaking is set once our attempt has reached its handshake. If the peer dials too, the node names decide which
	// attempt continues.
	handshaking bool
}

// linkState is the state of the connection to a peer.
type linkState int

const (
	linkNone   linkState = iota
	linkUp               // there is a connection
	linkEnding           // it has ended, but Processes.Down has not returned yet
)

// up reports whether there is a connection that is not ending.
func (s *state) up() bool { return s.link == linkUp }

// want requests a connection. It returns true if an attempt must be started, because there is neither a connection nor
// an attempt.
func (s *state) want() bool {
	if s.up() || s.dialing {
		return false
	}
	s.dialing = true
	return true
}

// startHandshake reports whether our attempt may start its handshake. It returns false if the peer is already connected. If
// patient is true, it also returns false during an inbound handshake, because there would be two connections if both
// handshakes succeeded.
func (s *state) startHandshake(patient bool) bool {
	waitsForInbound := patient && s.inbound > 0
	s.handshaking = !s.up() && !waitsForInbound
	return s.handshaking
}

// yield records that the peer refused our attempt in favor of its own.
func (s *state) yield() { s.handshaking = false }

// dialed records that our attempt ended, whether it succeeded or not.
func (s *state) dialed() { s.dialing, s.handshaking = false, false }

// hello decides whether to admit an inbound handshake from the peer. self and name are the names of this node and the
// peer. The caller must call s.settled when the handshake has ended.
func (s *state) hello(self, name gen.Atom) handshake.Admission {
	admission := s.admission(self, name)
	switch admission {
	case handshake.AdmitNok, handshake.AdmitBusy:
		return admission
	case handshake.AdmitAlive:
		s.takeover = true
	}
	s.inbound++
	return admission
}

// admission makes the decision for s.hello. If the old connection is ending and our own handshake is in progress, it must
// not return AdmitAlive: the peer would confirm its new connection, and both handshakes would succeed.
func (s *state) admission(self, name gen.Atom) handshake.Admission {
	switch {
	case s.replacing:
		return handshake.AdmitBusy
	case s.link != linkNone && s.takeover:
		return handshake.AdmitBusy
	case s.link == linkUp:
		return handshake.AdmitAlive
	case s.link == linkEnding && !s.handshaking:
		return handshake.AdmitAlive
	case !s.handshaking:
		return handshake.AdmitOK
	case self > name:
		return handshake.AdmitNok
	}
	return handshake.AdmitSimultaneous
}

// settled records that an inbound handshake ended, whether it succeeded or not. answer is what s.hello returned.
func (s *state) settled(answer handshake.Admission) {
	switch answer {
	case handshake.AdmitNok, handshake.AdmitBusy:
		return
	case handshake.AdmitAlive:
		s.takeover = false
	}
	s.inbound--
}

// mayReplaceConnection decides whether to continue when the peer responds to our attempt with the status "alive". It
// returns true if this node has no connection, which means that the peer's connection is stale. It returns false during
// an inbound handshake, because the peer may already consider that handshake complete.
func (s *state) mayReplaceConnection() bool { return !s.up() && s.inbound == 0 }

// replace makes a new connection the current one after a successful handshake. It returns false if there is an old
// connection: the caller must close it and call replace again. The new connection wins, because a peer that completes a
// handshake has given up the old one.
func (s *state) replace() bool {
	s.replacing = s.link != linkNone
	if !s.replacing {
		s.link = linkUp
	}
	return !s.replacing
}

// lost records that the connection has ended. It remains the current one until s.gone is called.
func (s *state) lost() { s.link = linkEnding }

// gone records that Processes.Down has returned for the connection.
func (s *state) gone() { s.link = linkNone }
