package epmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gonode/internal/util/pace"
)

// Mode selects which epmd a node registers with.
type Mode int

const (
	// Auto uses the local epmd. If none is running, it starts one, as erl does. If that fails, the node runs its own
	// Server.
	Auto Mode = iota

	// External only uses an epmd that is already running.
	External

	// Embedded runs a Server as part of the node, and fails if the port is in use.
	Embedded

	// None does not register the node. Other nodes must learn its port some other way.
	None
)

var modes = [...]string{Auto: "auto", External: "external", Embedded: "embedded", None: "none"}

// String returns "auto", "external", "embedded" or "none".
func (m Mode) String() string {
	if m < 0 || int(m) >= len(modes) {
		return fmt.Sprintf("Mode(%d)", int(m))
	}
	return modes[m]
}

// ParseMode parses a mode name, as returned by [Mode.String].
func ParseMode(s string) (Mode, error) {
	if i := slices.Index(modes[:], s); i >= 0 {
		return Mode(i), nil
	}
	return 0, fmt.Errorf("epmd: unknown mode %q, want %s", s, strings.Join(modes[:], ", "))
}

// RegisterOptions configures [Register]. The zero value is ready to use.
type RegisterOptions struct {
	Mode Mode

	// Port is the port of epmd. If zero, DefaultPort is used.
	Port int

	// Addresses are the IP addresses on which epmd listens if this node starts it, in mode Auto or Embedded.
	// 127.0.0.1 and ::1 are added to the list. If empty, epmd listens on all addresses, so that other hosts can find
	// the nodes on this one.
	Addresses []string

	// Command is the command that starts epmd in mode Auto. It must exit once epmd has started, leaving epmd running
	// independently of this program. ERL_EPMD_PORT and ERL_EPMD_ADDRESS are set in its environment. If nil, epmd
	// -daemon is used, except in tests, which should not leave processes behind. If there is no command or it fails,
	// the node runs its own Server.
	Command []string

	// Timeout limits each request to epmd. If zero, 5 seconds is used.
	Timeout time.Duration

	// Logger receives messages when the registration is lost and restored. If nil, nothing is logged.
	Logger *slog.Logger

	dial   dialFunc   // set by tests
	listen listenFunc // set by tests
	run    runFunc    // set by tests
}

const (
	// retryPause is the delay between attempts to register. The restore method adds jitter to it.
	retryPause = 200 * time.Millisecond

	// firstAttempts is how many times Register tries if the error may be temporary.
	firstAttempts = 3

	// returnTime is how long a node waits for a lost epmd to come back before starting a new one. For comparison, Erlang
	// nodes retry every 2 seconds.
	returnTime = 1500 * time.Millisecond
)

// A Registration keeps a node registered with the local epmd. If the connection to epmd is lost, the node registers
// again as soon as an epmd is running. In mode Auto, it starts a new epmd if the old one does not come back.
type Registration struct {
	node     Node
	options  RegisterOptions
	client   Client
	log      *slog.Logger
	creation uint32
	serving  atomic.Bool // the embedded Server is running

	ctx    context.Context // done after Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// Register registers a node with the local epmd until Close is called. The context applies only to the initial
// registration. If another node is using the name, the error wraps ErrTaken.
func Register(ctx context.Context, node Node, options RegisterOptions) (*Registration, error) {
	r := &Registration{
		node:     node,
		options:  options,
		client:   Client{Port: options.Port, Timeout: options.Timeout, dial: options.dial},
		log:      cmp.Or(options.Logger, slog.New(slog.DiscardHandler)),
		creation: randomCreation(),
	}
	if r.options.listen == nil {
		r.options.listen = new(net.ListenConfig).Listen
	}
	if r.options.run == nil {
		r.options.run = run
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if options.Mode == None {
		return r, nil
	}
	conn, err := r.registerFirst(ctx)
	if err != nil {
		r.Close()
		return nil, err
	}
	r.tasks.Go(func() { r.keep(conn) }) // exits when Close is called
	return r, nil
}

// registerFirst makes the initial registration, and retries after errors that may be temporary.
func (r *Registration) registerFirst(ctx context.Context) (conn net.Conn, err error) {
	for attempt := 1; ; attempt++ {
		conn, err = r.register(ctx, true)
		if !isTemporary(err) || attempt == firstAttempts {
			return conn, err
		}
		if !pace.Sleep(ctx, retryPause) {
			return conn, err
		}
	}
}

// Creation returns the number that distinguishes the node from earlier nodes of that name. It doesn't change when the
// node registers again. The number is random, because the one that epmd assigns can repeat after epmd has restarted.
func (r *Registration) Creation() uint32 { return r.creation }

// randomCreation returns a creation below 2^30. Erlang's epmd and Ergo derive theirs from the Unix time, which is larger.
func randomCreation() uint32 { return minCreation + rand.Uint32N(1<<30-minCreation) }

// Close removes the registration. It also stops the Server, if there is one.
func (r *Registration) Close() error {
	r.cancel()
	r.tasks.Wait()
	return nil
}

// isTemporary reports whether a retry may succeed. That is the case if epmd hasn't yet noticed that the previous node with
// this name has exited, or if one Server is replacing another.
func isTemporary(err error) bool {
	return hasReason(err, ReasonTaken) || hasReason(err, ReasonListen) || hasReason(err, ReasonClosed)
}

// keep registers the node again whenever conn, the connection to epmd, is lost. It returns after Close.
func (r *Registration) keep(conn net.Conn) {
	// Log the first registration at level Debug, and re-registrations at level Info.
	for level := slog.LevelDebug; conn != nil; level = slog.LevelInfo {
		r.logOwner(level)
		stop := context.AfterFunc(r.ctx, func() { conn.Close() })
		conn.Read(make([]byte, 1)) // returns when the connection closes
		stop()
		conn.Close()
		if r.ctx.Err() != nil {
			return
		}
		r.log.Warn("lost the connection to epmd; registering again", "name", r.node.Name)
		conn = r.restore()
	}
}

// logOwner logs that the node is registered, and which program is acting as epmd.
func (r *Registration) logOwner(level slog.Level) {
	if !r.log.Enabled(r.ctx, level) {
		return
	}
	for _, host := range loopback {
		if owner, err := r.client.Owner(r.ctx, host); err == nil {
			r.log.Log(r.ctx, level, "registered with epmd", "name", r.node.Name, "epmd", owner.String())
			return
		}
	}
}

// restore registers the node again. It returns nil after Close.
func (r *Registration) restore() net.Conn {
	warned := false
	lost := time.Now()
	for pace.Sleep(r.ctx, pace.Jitter(retryPause)) { // jitter keeps the host's nodes from all starting epmd at once
		conn, err := r.register(r.ctx, time.Since(lost) >= returnTime)
		if err == nil {
			return conn
		}
		if errors.Is(err, ErrTaken) && !warned {
			warned = true
			r.log.Warn("another node has registered the name; waiting until it is free", "name", r.node.Name)
		} else {
			r.log.Debug("registering with epmd failed", "name", r.node.Name, "error", err)
		}
	}
	return nil
}

// register makes one attempt to register the node. If no epmd is running, it first starts one, provided that mayStart
// and the mode allow it.
func (r *Registration) register(ctx context.Context, mayStart bool) (conn net.Conn, err error) {
	if r.options.Mode == Embedded {
		return r.registerEmbedded(ctx)
	}
	conn, err = r.tryHosts(ctx)
	mayStart = mayStart && r.options.Mode == Auto
	if !mayStart || !hasReason(err, ReasonNoServer) {
		return conn, err
	}
	conn, err = r.start(ctx)
	if !hasReason(err, ReasonNoServer) {
		return conn, err
	}
	return r.registerEmbedded(ctx)
}

// registerEmbedded registers the node with its own Server.
func (r *Registration) registerEmbedded(ctx context.Context) (conn net.Conn, err error) {
	if err := r.serve(ctx); err != nil {
		return nil, err // in mode Auto, another node has probably just started an epmd
	}
	return r.tryHosts(ctx)
}

// tryHosts registers the node at the first loopback address on which epmd is listening.
func (r *Registration) tryHosts(ctx context.Context) (conn net.Conn, err error) {
	for _, host := range loopback {
		conn, _, failed := r.client.register(ctx, host, r.node)
		if !hasReason(failed, ReasonNoServer) && !hasReason(failed, ReasonUnreachable) {
			return conn, failed
		}
		if err == nil {
			err = failed
		}
	}
	return nil, err
}

// serve starts the embedded Server unless it is already running.
func (r *Registration) serve(ctx context.Context) error {
	if r.serving.Load() {
		return nil
	}
	chosen := r.options.Addresses
	if len(chosen) == 0 {
		chosen = allAddresses
	}
	listeners, err := listen(ctx, r.options.listen, chosen, cmp.Or(r.options.Port, DefaultPort))
	if err != nil {
		return err
	}
	r.serving.Store(true)
	var addresses []string
	for _, l := range listeners {
		addresses = append(addresses, l.Addr().String())
	}
	r.log.Info("started an embedded epmd", "name", r.node.Name, "addresses", addresses)
	// The goroutine exits after Close or when a listener fails. After a failure, the registration is lost, and
	// Registration.restore starts another server.
	r.tasks.Go(func() {
		server := Server{Logger: r.log, node: r.node.Name}
		err := server.Serve(r.ctx, listeners...)
		r.serving.Store(false)
		if err != nil {
			r.log.Warn("embedded epmd failed", "error", err)
		}
	})
	return nil
}
