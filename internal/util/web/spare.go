package web

import (
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"gonode/internal/util/syserr"
)

// MaxSpareFiles is the number of file descriptors that a spareListener reserves.
const MaxSpareFiles = 4

// spareListener reserves some file descriptors, so that it can serve health checks after the process has run out of them.
type spareListener struct {
	net.Listener
	logger *slog.Logger
	warn   sync.Once

	mu     sync.Mutex
	spare  []io.Closer
	closed bool
}

// WithSpareFiles returns a listener that reserves MaxSpareFiles file descriptors, so that it can still accept
// connections when the process has run out of them.
func WithSpareFiles(ln net.Listener, logger *slog.Logger) net.Listener {
	l := &spareListener{Listener: ln, logger: logger}
	l.fill()
	return l
}

// Accept implements net.Listener. If the process is out of file descriptors and no client is waiting, it returns an error
// instead of blocking. http.Server then retries within a second.
func (l *spareListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if syserr.Is(err, syscall.EMFILE) {
		if waiting := l.acceptWaiting(); waiting != nil {
			conn, err = waiting, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return &spareConn{Conn: conn, listener: l}, nil
}

// acceptWaiting releases a spare file descriptor to accept a waiting client. If no client is waiting, it reserves the
// descriptor again at once, before other connections can take it.
func (l *spareListener) acceptWaiting() net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	ln, ok := l.Listener.(interface{ SetDeadline(time.Time) error })
	if !ok || len(l.spare) == 0 {
		return nil
	}
	l.warn.Do(func() {
		l.logger.Warn("no file descriptors left",
			"hint", "raise the limit (ulimit -n, or LimitNOFILE in systemd) well above the number of nodes")
	})
	last := len(l.spare) - 1
	l.spare[last].Close()
	l.spare = l.spare[:last]
	_ = ln.SetDeadline(time.Now().Add(time.Millisecond))
	defer ln.SetDeadline(time.Time{})
	conn, err := l.Listener.Accept()
	if err != nil {
		l.fill()
		return nil
	}
	return conn
}

// fill opens files until there are MaxSpareFiles spare descriptors.
func (l *spareListener) fill() {
	for len(l.spare) < MaxSpareFiles {
		file, err := os.Open(os.DevNull)
		if err != nil {
			return
		}
		l.spare = append(l.spare, file)
	}
}

// keep shuts conn down and keeps its file descriptor as a spare, if one is needed. It reports whether it did.
func (l *spareListener) keep(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	end, ok := conn.(interface{ CloseWrite() error })
	if !ok || l.closed || len(l.spare) == MaxSpareFiles {
		return false
	}
	l.spare = append(l.spare, conn)
	_ = end.CloseWrite()
	_ = conn.SetDeadline(time.Unix(1, 0)) // interrupts reads, as Close does
	return true
}

// Close implements net.Listener.
func (l *spareListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, file := range l.spare {
		file.Close()
	}
	l.spare = nil
	l.closed = true
	return l.Listener.Close()
}

// spareConn is a connection whose file descriptor may become a spare one when it is closed.
type spareConn struct {
	net.Conn
	listener *spareListener
	once     sync.Once
}

// Close implements net.Conn.
func (c *spareConn) Close() (err error) {
	c.once.Do(func() {
		if !c.listener.keep(c.Conn) {
			err = c.Conn.Close()
		}
	})
	return err
}
