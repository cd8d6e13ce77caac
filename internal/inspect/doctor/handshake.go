package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/dist/tlsdist"
	"gonode/internal/otp/visitor"
)

// handshake runs a handshake as a hidden node, and closes the connection.
func (d *Doctor) handshake(ctx context.Context, target string, nc net.Conn) Finding {
	_, err := d.runHandshake(ctx, target, nc, d.TLS)
	nc.Close()
	if err == nil {
		return ok("handshake", target, "the cookie is correct")
	}
	address := nc.RemoteAddr().String()
	if d.Unnamed && visitor.NeedsOwnName(err) {
		if again, failed := d.connect(ctx, address); failed == nil {
			named := *d
			named.Self = visitor.RandomName(target)
			named.Unnamed = false
			return named.handshake(ctx, target, again)
		}
	}
	return d.refused(ctx, target, address, err)
}

// runHandshake performs the distribution handshake, over TLS if secure is not nil.
func (d *Doctor) runHandshake(ctx context.Context, target string, nc net.Conn, secure *tlsdist.TLS) (dist.Result, error) {
	conn, err := secure.Client(ctx, nc, target, d.StepTimeout)
	if err != nil {
		return dist.Result{}, err
	}
	self := dist.Hello{Name: gen.Atom(d.Self), Flags: dist.Hidden, Creation: rand.Uint32() | 4}
	if d.Unnamed {
		_, host, _ := dist.ParseName(target)
		self = dist.Hello{Name: gen.Atom(host), Flags: dist.Hidden | dist.FlagNameMe}
	}
	i := handshake.Initiator{
		Self:        self,
		Peer:        gen.Atom(target),
		Cookie:      d.Cookie,
		StepTimeout: d.StepTimeout,
	}
	result, err := i.Handshake(ctx, conn)
	if err == nil && secure != nil { // wait before closing: a BEAM logs an error if a TLS connection closes during setup
		_ = conn.SetReadDeadline(time.Now().Add(setupTime))
		_, _ = conn.Read(make([]byte, 1))
	}
	return result, secure.Explain(err)
}

// setupTime is how long a BEAM may take to set up a connection after the handshake.
const setupTime = 100 * time.Millisecond

// refused returns the finding that explains a failed handshake.
func (d *Doctor) refused(ctx context.Context, target, address string, err error) Finding {
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok {
		e = &handshake.Error{Err: err}
	}
	fail := func(cause, text, fix string) Finding { return bad("handshake", target, cause, text, fix).because(err) }
	switch {
	case errors.Is(err, handshake.ErrCookie):
		return fail(causeCookie, "the node uses a different cookie",
			"pass the node's cookie with --cookie-file or GONODE_COOKIE")
	case errors.Is(err, handshake.ErrFlags), errors.Is(err, handshake.ErrOldVersion):
		return fail(causeFlags, err.Error(), "upgrade the older of the two: "+e.Hint)
	case errors.Is(err, handshake.ErrNotAllowed):
		return fail(causeNotAllowed, "the node accepts only certain nodes", "use a name from its net_kernel:allow/1 list with --name")
	case errors.Is(err, handshake.ErrName):
		return d.wrongName(ctx, target, e.Other, err)
	case errors.Is(err, handshake.ErrAlive), errors.Is(err, handshake.ErrNok):
		return fail(causeNameInUse, "the node is already connected to another node called "+d.Self, "choose another --name")
	case errors.Is(err, handshake.ErrCertificate):
		return fail(causeCertificate, e.Err.Error(), e.Hint)
	case d.TLS != nil && d.speaksPlain(ctx, target, address):
		return fail(causeTLS, "this command uses TLS, but the node doesn't", "omit --tls-optfile and --tls-cert, or start the node with -proto_dist inet_tls")
	case d.TLS == nil && d.speaksTLS(ctx, address):
		return fail(causeTLS, "the node uses TLS, but this command doesn't",
			"use --tls-optfile with its -ssl_dist_optfile, or --tls-ca and --tls-cert")
	case errors.Is(err, handshake.ErrTimeout):
		return fail(causeHangs, "the node accepts the connection but doesn't respond",
			"the node may be booting, stopped (SIGSTOP) or overloaded, or it isn't an Erlang node")
	case errors.Is(err, handshake.ErrMalformed), errors.Is(err, handshake.ErrHangup):
		return fail(causeNotErlang, err.Error(), "check which program listens there: "+e.Hint)
	}
	return fail(causeHandshake, err.Error(), e.Hint)
}

// wrongName returns the finding for a node whose actual name differs from target.
func (d *Doctor) wrongName(ctx context.Context, target, actual string, err error) Finding {
	f := bad("handshake", target, causeWrongName, "the node at that address has a different name",
		"use the name that node() returns on that node").because(err)
	_, host, invalid := dist.ParseName(actual)
	if invalid != nil { // the name comes from the peer, so print it only if it is valid
		return f
	}
	f.Text = fmt.Sprintf("the node there is %s, not %s", actual, target)
	if dist.LongName(actual) != dist.LongName(target) {
		f.Cause = causeNameForm
		f.Text = fmt.Sprintf("the node is %s, a %s, not %s", actual, nameForm(actual), target)
		f.Fix = "use that name"
	}
	if _, _, unknown := d.lookup(ctx, host); unknown != nil {
		f.Fix = host + " has no address here: change the node's full name to " + target +
			" (RELEASE_NODE in a Mix release), or give its container a host name that resolves"
	}
	return f
}

// speaksTLS reports whether the program at address responds to a TLS handshake.
func (d *Doctor) speaksTLS(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, d.StepTimeout)
	defer cancel()
	nc, err := d.connect(ctx, address)
	if err != nil {
		return false
	}
	defer nc.Close()
	err = tls.Client(nc, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
	return err == nil || isAlert(err)
}

// isAlert reports whether a TLS handshake has failed with an alert from either side.
func isAlert(err error) bool {
	if _, ok := errors.AsType[tls.AlertError](err); ok {
		return true
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" // crypto/tls reports the peer's alerts this way
}

// speaksPlain reports whether the program at address responds to a distribution handshake without TLS.
func (d *Doctor) speaksPlain(ctx context.Context, target, address string) bool {
	nc, err := d.connect(ctx, address)
	if err != nil {
		return false
	}
	defer nc.Close()
	_, err = d.runHandshake(ctx, target, nc, nil)
	silent := []error{handshake.ErrTimeout, handshake.ErrHangup, handshake.ErrTLS, handshake.ErrMalformed}
	return !slices.ContainsFunc(silent, func(target error) bool { return errors.Is(err, target) })
}
