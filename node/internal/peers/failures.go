package peers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist/handshake"
)

// refusals maps the handshake results that indicate a misconfiguration to their log messages.
var refusals = map[string]string{
	"cookie":    "refused a node with a different cookie",
	"flags":     "refused a node that is too old",
	"tls":       "refused a node because TLS failed",
	"malformed": "refused a connection that is not from an Erlang node",
}

// logHandshake logs a failed inbound handshake. peer is empty if the name is unknown.
func (ps *Peers) logHandshake(addr net.Addr, peer gen.Atom, err error) {
	host, _, _ := net.SplitHostPort(addr.String())
	f := failure{from: cmp.Or(string(peer), host), kind: result(err)}
	details := []any{"address", addr.String()}
	if peer != "" {
		details = append(details, "peer", string(peer))
	}
	message, misconfigured := refusals[f.kind]
	if !misconfigured {
		ps.logFailure(slog.LevelDebug, "handshake failed", f, append(details, "error", err)...)
		return
	}
	cause := err.Error()
	hint := ""
	if e, ok := errors.AsType[*handshake.Error](err); ok {
		cause, hint = e.Advice()
	}
	if f.kind == "cookie" { // the message already names the cause
		hint = "set the same cookie on both nodes"
	} else {
		details = append(details, "error", cause)
	}
	if hint != "" {
		details = append(details, "hint", hint)
	}
	ps.logFailure(slog.LevelWarn, message, f, details...)
}

// LogNamesake warns if the node that has responded at addr isn't the peer that is connected under its name.
func (ps *Peers) LogNamesake(name gen.Atom, creation uint32, addr net.Addr) {
	if ps.isNamesake(name, creation, addr) {
		ps.logFailure(slog.LevelWarn, "two nodes have the same name", failure{from: string(name), kind: "namesake"},
			"peer", string(name), "address", addr.String(),
			"hint", "only one of them can join the cluster: unless one is replacing the other, name each node after its own address")
	}
}

// isNamesake implements LogNamesake. It doesn't compare IP addresses, because a node may have several.
func (ps *Peers) isNamesake(name gen.Atom, creation uint32, addr net.Addr) bool {
	c := ps.Conn(name)
	switch {
	case c == nil, c.IsSelf():
		return false
	case creation != c.Hello().Creation:
		return true
	case c.Inbound: // the connection doesn't come from the port on which the node listens
		return false
	}
	// Erlang nodes that start in the same second get the same creation.
	_, port, _ := net.SplitHostPort(addr.String())
	_, connectedPort, _ := net.SplitHostPort(c.RemoteAddr().String())
	return port != connectedPort
}

// logFailure logs f, unless too many failures of its kind have been logged recently. It never waits for the logger.
func (ps *Peers) logFailure(level slog.Level, message string, f failure, details ...any) {
	if level, ok := ps.failures.admit(level, f); ok {
		ps.tasks.Go(func() { ps.cfg.Logger.Log(context.Background(), level, message, details...) }) // exits when the logger returns
	}
}

// Repeats reports whether there has been a warning that mistake keeps the named node from connecting. If not, it
// assumes that the caller logs one. A mistake therefore causes one warning, even if both nodes keep dialing.
func (ps *Peers) Repeats(name string, mistake error) bool {
	f := failure{from: name, kind: result(mistake)}
	if _, misconfigured := refusals[f.kind]; !misconfigured {
		return false
	}
	return ps.failures.repeats(f)
}

// A failure identifies a cause of failed connections.
type failure struct {
	from string // the name of the node or, if that is unknown, its host
	kind string // the result of the handshake, "accept" or "namesake"
}

const (
	// A failure is a repetition if it last occurred within repeatWithin, and its node hasn't connected since.
	repeatWithin = time.Hour
	maxWarned    = 20_000 // maximum size of failureLog.warned

	// Anyone who can reach the port can cause failures, under any name. So at most maxLines are logged within linesWithin,
	// for each kind and level.
	maxLines    = 10
	linesWithin = time.Minute
)

// failureLog decides which failures to log. The zero value is ready to use, from any goroutine.
type failureLog struct {
	mu     sync.Mutex
	warned map[failure]time.Time // when each failure that has caused a warning last occurred
	lines  map[lineKind]int      // the number of lines since start
	start  time.Time
}

type lineKind struct {
	level slog.Level
	kind  string
}

// admit reports whether to log f, and at which level. It lowers the level of a repetition to Debug.
func (l *failureLog) admit(level slog.Level, f failure) (slog.Level, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isRecent(f) {
		l.remember(f)
		level = slog.LevelDebug
	}
	if time.Since(l.start) >= linesWithin {
		l.start = time.Now()
		l.lines = make(map[lineKind]int)
	}
	k := lineKind{level, f.kind}
	if l.lines[k] == maxLines {
		return level, false
	}
	l.lines[k]++
	if level == slog.LevelWarn {
		l.remember(f)
	}
	return level, true
}

// repeats records f as logged, and reports whether it is a repetition.
func (l *failureLog) repeats(f failure) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.remember(f)
	return l.isRecent(f)
}

// forget removes the failures of a node that has connected.
func (l *failureLog) forget(name gen.Atom) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for kind := range refusals {
		delete(l.warned, failure{string(name), kind})
	}
}

func (l *failureLog) isRecent(f failure) bool { return time.Since(l.warned[f]) < repeatWithin }

func (l *failureLog) remember(f failure) {
	if l.warned == nil || len(l.warned) == maxWarned {
		l.warned = make(map[failure]time.Time)
	}
	l.warned[f] = time.Now()
}
