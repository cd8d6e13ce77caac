package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"time"

	"gonode/internal/util/loopback"
	"gonode/internal/util/safe"
)

// wrapCallbacks wraps the user-supplied functions and interfaces in c, so that a panic, a call to
// runtime.Goexit or a hang becomes an error, which is logged with its source location.
func (c *Config) wrapCallbacks() {
	log := c.Logger
	if resolve := c.Resolve; resolve != nil {
		c.Resolve = func(ctx context.Context, name string) (string, error) {
			return callbackResult(ctx, log, "Config.Resolve", func() (string, error) { return resolve(ctx, name) })
		}
	}
	if dial := c.Dial; dial != nil {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return openConn(ctx, log, "Config.Dial", func() (net.Conn, error) { return dial(ctx, address) })
		}
	}
	if c.Listener != nil {
		l := &safeListener{Listener: c.Listener, log: log}
		l.ctx, l.cancel = context.WithCancel(context.Background())
		c.Listener = l
	}
	if c.Console != nil {
		c.Console = safeWriter{c.Console, log, consoleTimeout}
	}
}

// runCallback calls a user-supplied function and logs any failure. If the function hangs, runCallback returns shortly
// after ctx is done.
func runCallback(ctx context.Context, log *slog.Logger, name string, f func() error) error {
	err := safe.Run(ctx, f)
	safe.Log(log, name, err)
	return safe.Blame(name, err)
}

// callbackResult is like runCallback, for a function that also returns a value.
func callbackResult[T any](ctx context.Context, log *slog.Logger, name string, f func() (T, error)) (T, error) {
	var result, zero T
	err := runCallback(ctx, log, name, func() (err error) {
		result, err = f()
		return err
	})
	if err != nil { // f may still be running, so result must not be read
		return zero, err
	}
	return result, nil
}

// openConn calls a user-supplied function that returns a connection. If the connection arrives after openConn
// has given up, it is closed.
func openConn(ctx context.Context, log *slog.Logger, name string, open func() (net.Conn, error)) (net.Conn, error) {
	opened := make(chan net.Conn, 1)
	err := runCallback(ctx, log, name, func() error {
		defer close(opened)
		nc, err := open()
		if err != nil {
			return err
		}
		if isNil(nc) {
			return errors.New(name + " returned neither a connection nor an error")
		}
		opened <- nc
		return nil
	})
	if err != nil {
		go func() { // exits when open returns
			for late := range opened {
				late.Close()
			}
		}()
		return nil, err
	}
	return wrapConn(<-opened), nil
}

// isNil reports whether v is nil or holds a nil pointer.
func isNil(v any) bool {
	value := reflect.ValueOf(v)
	if !value.IsValid() {
		return true
	}
	return value.Kind() == reflect.Pointer && value.IsNil()
}

// safeListener wraps Config.Listener. Accept returns after Close, even if the underlying listener stays blocked.
type safeListener struct {
	net.Listener
	log    *slog.Logger
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
}

// Accept implements net.Listener.
func (l *safeListener) Accept() (net.Conn, error) {
	if l.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	return openConn(l.ctx, l.log, "Config.Listener.Accept", l.Listener.Accept)
}

// Close implements net.Listener.
func (l *safeListener) Close() error {
	if l.ctx.Err() != nil {
		return net.ErrClosed
	}
	l.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return runCallback(ctx, l.log, "Config.Listener.Close", l.Listener.Close)
}

// safeWriter wraps Config.Console.
type safeWriter struct {
	io.Writer
	log   *slog.Logger
	limit time.Duration // timeout for each write
}

// Write implements io.Writer.
func (w safeWriter) Write(p []byte) (written int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), w.limit)
	defer cancel()
	text := append([]byte(nil), p...) // copied, because the writer may still be using it after a timeout
	return callbackResult(ctx, w.log, "Config.Console", func() (int, error) { return w.Writer.Write(text) })
}

// consoleTimeout is the timeout for each write to Config.Console.
const consoleTimeout = 10 * time.Second

// safeConn wraps a user-supplied connection, turning a panic in one of its methods into an error.
type safeConn struct{ net.Conn }

// wrapConn returns c as a safeConn, unless it is a loopback.Conn or its type is from the standard library.
func wrapConn(c net.Conn) net.Conn {
	if _, ok := c.(loopback.Conn); ok { // a wrapper would keep tlsdist from recognizing this type
		return c
	}
	if path := reflect.Indirect(reflect.ValueOf(c)).Type().PkgPath(); path == "net" || path == "crypto/tls" {
		return c
	}
	return safeConn{c}
}

func (c safeConn) Read(p []byte) (n int, err error) {
	err = c.run("Read", func() error { n, err = c.Conn.Read(p); return err })
	return n, err
}

func (c safeConn) Write(p []byte) (n int, err error) {
	err = c.run("Write", func() error { n, err = c.Conn.Write(p); return err })
	return n, err
}

func (c safeConn) Close() error { return c.run("Close", c.Conn.Close) }

// CloseWrite shuts down the writing side of the connection, if the underlying connection supports that.
func (c safeConn) CloseWrite() error {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	return c.run("CloseWrite", half.CloseWrite)
}

func (c safeConn) SetDeadline(t time.Time) error {
	return c.run("SetDeadline", func() error { return c.Conn.SetDeadline(t) })
}

func (c safeConn) SetReadDeadline(t time.Time) error {
	return c.run("SetReadDeadline", func() error { return c.Conn.SetReadDeadline(t) })
}

func (c safeConn) SetWriteDeadline(t time.Time) error {
	return c.run("SetWriteDeadline", func() error { return c.Conn.SetWriteDeadline(t) })
}

func (c safeConn) LocalAddr() net.Addr  { return c.address(c.Conn.LocalAddr) }
func (c safeConn) RemoteAddr() net.Addr { return c.address(c.Conn.RemoteAddr) }

func (c safeConn) run(method string, f func() error) error {
	err := safe.Recover(f)
	if !safe.HasFailed(err) {
		return err
	}
	return safe.Blame(fmt.Sprintf("%T.%s", c.Conn, method), err)
}

// address returns the result of get, or a placeholder if get panics or returns nil.
func (c safeConn) address(get func() net.Addr) (address net.Addr) {
	_ = safe.Recover(func() error { address = get(); return nil })
	if isNil(address) {
		return &net.UnixAddr{Name: fmt.Sprintf("%T", c.Conn), Net: "unknown"}
	}
	return address
}
