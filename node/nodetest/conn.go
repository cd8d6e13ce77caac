package nodetest

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferSize is the number of unread bytes that a connection can hold. It simulates a socket's buffers.
const bufferSize = 256 << 10

// conn is one end of an in-memory connection. Unlike with net.Pipe, writes don't wait for reads.
type conn struct {
	local, remote *host
	in, out       *stream
}

// connect returns both ends of a connection.
func connect(a, b *host) (*conn, *conn) {
	ab := newStream(a, b)
	ba := newStream(b, a)
	return &conn{local: a, remote: b, in: ba, out: ab}, &conn{local: b, remote: a, in: ab, out: ba}
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	if c.local.killed.Load() {
		return len(b), nil
	}
	return c.out.write(b)
}

// CloseWrite shuts down the writing side of the connection, like net.TCPConn.CloseWrite.
func (c *conn) CloseWrite() error {
	c.out.update(func(s *stream) { s.ended = true })
	return nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.local.remove(c)
	c.in.update(func(s *stream) { s.closed = true })
	return c.CloseWrite()
}

// reset breaks the connection, as a network failure would. Both ends lose their unread data.
func (c *conn) reset() {
	for _, s := range []*stream{c.in, c.out} {
		s.update(func(s *stream) { s.broken = true })
	}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.update(func(s *stream) { s.readDeadline = t })
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.update(func(s *stream) { s.writeDeadline = t })
	return nil
}

// stream is one direction of a connection.
type stream struct {
	from, to *host

	mu                          sync.Mutex
	changed                     chan struct{} // closed and replaced by update
	data                        []packet
	size                        int  // total bytes in data
	ended                       bool // the writing side is closed
	closed                      bool // the reading side is closed
	broken                      bool
	readDeadline, writeDeadline time.Time
}

// packet holds the data from one write, and the time at which it becomes readable.
type packet struct {
	data    []byte
	arrives time.Time
}

func newStream(from, to *host) *stream {
	return &stream{from: from, to: to, changed: make(chan struct{})}
}

// update calls f while holding the lock, and then wakes readers and writers.
func (s *stream) update(f func(*stream)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
	close(s.changed)
	s.changed = make(chan struct{})
}

// isSuspended reports whether either end is suspended. A suspended stream delivers nothing, not even EOF.
func (s *stream) isSuspended() bool { return s.from.suspended.Load() || s.to.suspended.Load() }

func (s *stream) read(b []byte) (n int, err error) {
	s.await(func() (done bool, limit time.Time) {
		limit = s.readDeadline
		switch {
		case s.closed:
			err = net.ErrClosed
		case s.broken:
			err = syscall.ECONNRESET
		case isPast(s.readDeadline):
			err = os.ErrDeadlineExceeded
		case len(b) == 0:
		case s.isSuspended():
			return false, limit
		case len(s.data) == 0 && s.ended:
			err = io.EOF
		case len(s.data) == 0:
			return false, limit
		default:
			first := &s.data[0]
			if !first.arrives.IsZero() && !isPast(first.arrives) {
				return false, earlier(first.arrives, limit)
			}
			n = copy(b, first.data)
			first.data = first.data[n:]
			if len(first.data) == 0 {
				s.data = s.data[1:]
			}
			s.size -= n
		}
		return true, limit
	})
	return n, err
}

func (s *stream) write(b []byte) (n int, err error) {
	s.await(func() (done bool, limit time.Time) {
		limit = s.writeDeadline
		switch {
		case s.ended:
			err = net.ErrClosed
		case s.broken:
			err = syscall.EPIPE
		case s.closed && !s.isSuspended():
			err = syscall.EPIPE
		case isPast(s.writeDeadline):
			err = os.ErrDeadlineExceeded
		default:
			size := min(len(b)-n, bufferSize-s.size)
			if size > 0 {
				s.data = append(s.data, packet{append([]byte(nil), b[n:n+size]...), s.from.arrival(s.to)})
				s.size += size
				n += size
			}
			return n == len(b), limit
		}
		return true, limit
	})
	return n, err
}

// await calls try repeatedly, with the lock held, until try returns true. Between calls, it waits for the stream to change.
// If try returns a nonzero time, await waits no longer than that. If try adds or consumes data, await wakes the other end.
func (s *stream) await(try func() (done bool, again time.Time)) {
	for {
		s.mu.Lock()
		size := s.size
		done, again := try()
		if s.size != size {
			close(s.changed)
			s.changed = make(chan struct{})
		}
		changed := s.changed
		s.mu.Unlock()
		if done {
			return
		}
		var timeout <-chan time.Time
		if !again.IsZero() {
			timeout = time.After(time.Until(again))
		}
		select {
		case <-changed:
		case <-timeout:
		}
	}
}

// isPast reports whether t is set and has been reached.
func isPast(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// earlier returns t, or limit if that is set and comes first.
func earlier(t, limit time.Time) time.Time {
	if !limit.IsZero() && limit.Before(t) {
		return limit
	}
	return t
}
