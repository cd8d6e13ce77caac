package peers

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/internal/util/pace"
)

// Serve accepts connections in a new goroutine until Stop is called.
func (ps *Peers) Serve(ln net.Listener) {
	ps.ln = ln
	ps.tasks.Go(ps.accept) // exits when Stop closes ln
}

func (ps *Peers) accept() {
	var pause time.Duration
	for {
		nc, err := ps.ln.Accept()
		switch {
		case err == nil:
			pause = 0
			s := ps.addPending(nc)
			ps.tasks.Go(func() { ps.serveInbound(s) }) // exits when ps.ctx is done, at the latest
		case errors.Is(err, net.ErrClosed):
			return
		default: // such as too many open files, or a connection that was already closed
			pause = min(max(5*time.Millisecond, 2*pause), time.Second)
			ps.logFailure(slog.LevelWarn, "can't accept connections from other nodes", failure{kind: "accept"}, "error", err)
			if !pace.Sleep(ps.ctx, pause) {
				return
			}
		}
	}
}

// pendingConn is an inbound connection that hasn't completed its handshake.
type pendingConn struct {
	conn  net.Conn
	named bool // whether it has sent its name
}

// addPending records a new inbound connection. At the limit, it evicts the oldest connection that hasn't sent its name,
// or the oldest of all if they all have. Silent connections therefore use few resources and can't lock out real nodes.
func (ps *Peers) addPending(nc net.Conn) *pendingConn {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if len(ps.pending) >= ps.cfg.MaxHandshakes {
		i := max(slices.IndexFunc(ps.pending, func(s *pendingConn) bool { return !s.named }), 0)
		ps.pending[i].conn.Close()
		ps.pending = slices.Delete(ps.pending, i, i+1)
		ps.evicted++
	}
	s := &pendingConn{conn: nc}
	ps.pending = append(ps.pending, s)
	return s
}

// serveInbound performs the handshake on an inbound connection, and then starts serving the connection.
func (ps *Peers) serveInbound(s *pendingConn) {
	var name gen.Atom    // set if the handshake is recorded in the state of that peer
	var refused gen.Atom // set if the peer is refused before that
	var answer handshake.Admission
	var given *dynamicName
	conn, err := ps.cfg.TLS.Server(ps.ctx, s.conn, ps.cfg.SetupTime)
	_, secure := conn.(*tls.Conn)
	acceptor := handshake.Acceptor{
		Self: ps.cfg.Self, Cookie: ps.cfg.Cookie, StepTimeout: ps.cfg.SetupTime,
		Admit: func(h dist.Hello) handshake.Admission {
			switch {
			case !secure && !ps.cfg.TLS.Plain(string(h.Name)):
				refused = h.Name
				return handshake.AdmitNoTLS
			case h.Flags.Has(dist.FlagNameMe):
				return handshake.AdmitOK // the peer gets a unique name, so there can't be a conflict
			}
			name = h.Name
			ps.update(name, func(p *Peer) {
				s.named = true
				answer = p.hello(ps.cfg.Self.Name, name)
			})
			return answer
		},
		Rename: func(host gen.Atom) (gen.Atom, uint32) {
			given = ps.takeDynamicName(host)
			return given.name, given.creation
		},
	}
	var result dist.Result
	if err == nil {
		result, err = acceptor.Handshake(ps.ctx, conn)
	}
	ps.mu.Lock()
	ps.pending = slices.DeleteFunc(ps.pending, func(other *pendingConn) bool { return other == s })
	ps.mu.Unlock()
	if err == nil {
		err = ps.Add(conn, result, true)
	}
	if name != "" {
		ps.update(name, func(p *Peer) {
			p.settled(answer)
			if p.dial != nil { // our own attempt may continue now
				select {
				case p.dial.resume <- struct{}{}:
				default:
				}
			}
		})
	}
	if err != nil {
		ps.releaseDynamicName(given)
		s.conn.Close()
		ps.logHandshake(s.conn.RemoteAddr(), cmp.Or(name, refused), err)
	}
	if isProbe := name == "" && given == nil && errors.Is(err, handshake.ErrHangup); !isProbe {
		ps.count(ps.in, err)
	}
}
