// Package dnstest runs a DNS server for tests. The server listens on UDP and TCP on a loopback port. Tests choose its
// records, and can make it fail.
package dnstest

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// Server is a running DNS server. Its methods may be called from any goroutine.
type Server struct {
	addr string

	mu      sync.Mutex
	records map[string][]dns.RR // by canonical name
	handler Handler
}

// Handler overrides a server's replies. It receives a query and the normal reply, which it may modify, and returns the reply
// to send. If it returns nil, the server doesn't reply. tcp reports whether the query arrived over TCP.
type Handler func(question, reply *dns.Msg, tcp bool) *dns.Msg

// Start starts a server and stops it when the test ends. Records are written as in a zone file, for example
// "app.test. 30 IN A 10.0.0.1".
func Start(t testing.TB, records ...string) *Server {
	t.Helper()
	tcp, udp := listen(t)
	s := start(t, tcp, records)
	s.serve(t, &dns.Server{PacketConn: udp, Handler: s.answer(false)})
	return s
}

// StartTCP is like Start, but listens only on TCP. It is for tests that also run under Wine, where Go can't open UDP
// sockets.
func StartTCP(t testing.TB, records ...string) *Server {
	t.Helper()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return start(t, tcp, records)
}

// StartUDP is like Start, but listens only on UDP, at the given address. It is for servers in resolv.conf, which need port 53.
func StartUDP(t testing.TB, address string, records ...string) *Server {
	t.Helper()
	udp, err := net.ListenPacket("udp", address)
	require.NoError(t, err)
	s := &Server{addr: address}
	s.Set(t, records...)
	s.serve(t, &dns.Server{PacketConn: udp, Handler: s.answer(false)})
	return s
}

// start starts a server on a TCP listener.
func start(t testing.TB, tcp net.Listener, records []string) *Server {
	t.Helper()
	s := &Server{addr: tcp.Addr().String()}
	s.Set(t, records...)
	s.serve(t, &dns.Server{Listener: tcp, Handler: s.answer(true)})
	return s
}

// listen opens a TCP and a UDP socket with the same port number.
func listen(t testing.TB) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 20 {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			return tcp, udp
		}
		tcp.Close() // the UDP port is in use, so try another port
	}
	t.Fatal("found no port that is free for both TCP and UDP")
	return nil, nil
}

// serve runs server until the test ends.
func (s *Server) serve(t testing.TB, server *dns.Server) {
	t.Helper()
	started, done := make(chan struct{}), make(chan error, 1)
	server.ReadTimeout = time.Second
	server.NotifyStartedFunc = func() { close(started) }
	go func() { done <- server.ActivateAndServe() }() // exits on Shutdown
	<-started
	t.Cleanup(func() {
		require.NoError(t, server.Shutdown())
		require.NoError(t, <-done)
	})
}

// Addr returns the address of the server as host:port.
func (s *Server) Addr() string { return s.addr }

// Set replaces all records.
func (s *Server) Set(t testing.TB, records ...string) {
	t.Helper()
	all := make(map[string][]dns.RR)
	for _, text := range records {
		rr, err := dns.NewRR(text)
		require.NoError(t, err)
		name := dns.CanonicalName(rr.Header().Name)
		all[name] = append(all[name], rr)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = all
}

// Handle sets the handler for all subsequent queries. If h is nil, the server answers from its records again.
func (s *Server) Handle(h Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handler = h
}

func (s *Server) answer(tcp bool) dns.HandlerFunc {
	return func(w dns.ResponseWriter, question *dns.Msg) {
		s.mu.Lock()
		reply, handler := s.lookup(question), s.handler
		s.mu.Unlock()
		if handler != nil {
			reply = handler(question, reply, tcp)
		} else if !tcp {
			size := dns.MinMsgSize
			if opt := question.IsEdns0(); opt != nil {
				size = int(opt.UDPSize())
			}
			reply.Truncate(size)
		}
		if reply != nil {
			_ = w.WriteMsg(reply) // fails if the client has disconnected
		}
	}
}

// lookup returns the reply to a query. It follows CNAME records.
func (s *Server) lookup(question *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(question)
	reply.Authoritative, reply.Compress = true, true
	for name := question.Question[0].Name; name != ""; {
		records, exists := s.records[dns.CanonicalName(name)]
		if !exists {
			reply.Rcode = dns.RcodeNameError
		}
		name = ""
		for _, rr := range records {
			if alias, ok := rr.(*dns.CNAME); ok {
				name = alias.Target
				reply.Answer = append(reply.Answer, rr)
			} else if rr.Header().Rrtype == question.Question[0].Qtype {
				reply.Answer = append(reply.Answer, rr)
			}
		}
	}
	return reply
}
