package parent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"gonode/dist/tlsdist"
	"gonode/epmd"
	"gonode/node"
)

// inheritTLS gives the node its parent's TLS options, unless the program has its own. If the node can't honor them, it
// is isolated, because it would otherwise admit nodes that its parent refuses.
func (p *Parent) inheritTLS(cfg *node.Config) {
	optfile := p.flags.first("-ssl_dist_optfile")
	if !p.flags.useTLS() || hasOwnTLS(cfg.TLS, optfile) {
		checkOwnTLS(cfg)
		return
	}
	cfg.TLS.OptFile = optfile
	cfg.TLS.Like = &tlsdist.ErlangNode{Options: p.flags["-ssl_dist_opt"], BeforeOTP26: isBeforeOTP26(os.Getenv("BINDIR"))}
	_, err := tlsdist.New(cfg.TLS, cfg.Name, nil)
	if err == nil {
		return
	}
	if optfile != "" && mayBeRotating(err) { // the start fails, and the parent tries again
		return
	}
	cmp.Or(cfg.Logger, slog.Default()).Warn("can't use the parent's TLS options; connecting only to the parent", "error", err,
		"hint", "in the child's env option, set GONODE_TLS_OPTFILE to a separate file with options that gonode supports")
	isolate(cfg)
}

// useTLS reports whether a node with these flags uses TLS. A custom protocol may wrap inet_tls_dist under any name, so its
// TLS flags decide. Erlang's TCP protocols ignore those flags.
func (f erlFlags) useTLS() bool {
	protocol := f.first("-proto_dist")
	switch protocol {
	case "", "inet_tcp", "inet6_tcp":
		return false
	}
	hasOptions := f.first("-ssl_dist_optfile") != "" || f.first("-ssl_dist_opt") != ""
	return hasOptions || strings.Contains(protocol, "tls")
}

// checksCertificates reports whether a node with these flags compares certificates with its allow list. With kernel TLS, it
// no longer has them at that point.
func (f erlFlags) checksCertificates() bool {
	options := strings.Join(f["-ssl_dist_opt"], " ")
	return f.useTLS() && !strings.Contains(options, "server_ktls true")
}

// checkOwnTLS isolates a node whose own options file would make an Erlang node refuse all peers. Like that node, it still
// starts. Other errors in the file fail the start.
func checkOwnTLS(cfg *node.Config) {
	if _, err := tlsdist.New(cfg.TLS, cfg.Name, nil); errors.Is(err, tlsdist.ErrNoVerifyPeer) {
		cmp.Or(cfg.Logger, slog.Default()).Warn("can't use the TLS options; connecting only to the parent", "error", err)
		isolate(cfg)
	}
}

// mayBeRotating reports whether an error can occur while certificate files are being replaced.
func mayBeRotating(err error) bool {
	_, isUnreadable := errors.AsType[*os.PathError](err)
	return isUnreadable || errors.Is(err, tlsdist.ErrKeyPair)
}

// hasOwnTLS reports whether cfg has other files than the parent's options file, which the parent itself configures.
func hasOwnTLS(cfg tlsdist.Config, parentFile string) bool {
	if cfg.CertFile+cfg.KeyFile+cfg.CAFile != "" {
		return true
	}
	return cfg.OptFile != "" && absolute(cfg.OptFile) != absolute(parentFile)
}

func absolute(path string) string {
	abs, _ := filepath.Abs(path)
	return cmp.Or(abs, path)
}

// isBeforeOTP26 reads the runtime's version from the directory that erl exports as BINDIR, such as erts-13.2/bin. An
// unknown version counts as a later one, whose defaults are stricter.
func isBeforeOTP26(bindir string) bool {
	const ertsOfOTP26 = 14
	var erts int
	_, err := fmt.Sscanf(filepath.Base(filepath.Dir(bindir)), "erts-%d", &erts)
	return err == nil && erts < ertsOfOTP26
}

var errIsolated = errors.New("this program connects only to its parent, because it can't use the TLS options")

// isolate keeps the node from accepting and opening connections. routeOverLoopback then adds the one to the parent.
func isolate(cfg *node.Config) {
	if cfg.Listener != nil {
		cfg.Listener.Close()
	}
	cfg.Listener = newNoListener()
	cfg.TLS = tlsdist.Config{}
	cfg.EPMD = epmd.None
	cfg.MeshInterval = -1
	cfg.Resolve = func(context.Context, string) (string, error) { return "", errIsolated }
	cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, errIsolated }
}

// noListener is a net.Listener without a socket.
type noListener struct {
	once   sync.Once
	closed chan struct{}
}

func newNoListener() *noListener { return &noListener{closed: make(chan struct{})} }

// Accept waits until the listener is closed.
func (l *noListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *noListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns an address with port 0.
func (l *noListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
