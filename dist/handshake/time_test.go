package handshake

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gonode/dist"
	"gonode/dist/internal/conntest"
	"gonode/internal/testkit/certtest"

	"github.com/stretchr/testify/require"
)

// outcome is the result of a handshake and its duration.
type outcome struct {
	res  dist.Result
	err  error
	took time.Duration
}

// start runs a handshake in a goroutine. The returned channel receives its outcome.
func start(ctx context.Context, conn net.Conn, handshake func(context.Context, net.Conn) (dist.Result, error)) chan outcome {
	begin := time.Now()
	end := make(chan outcome, 1)
	go func() {
		res, err := handshake(ctx, conn)
		end <- outcome{res, err, time.Since(begin)}
	}()
	return end
}

func TestInitiatorAndAcceptorAgree(t *testing.T) {
	dynamic := dist.Hello{Name: "h", Flags: dist.Visible | dist.FlagNameMe}
	for name, test := range map[string]struct {
		self      dist.Hello
		admission Admission
		flags     dist.Flags
	}{
		"visible":      {helloA(), AdmitOK, dist.Visible},
		"simultaneous": {helloA(), AdmitSimultaneous, dist.Visible},
		"alive":        {helloA(), AdmitAlive, dist.Visible},
		"hidden":       {dist.Hello{Name: "a@h", Flags: dist.Hidden, Creation: 9}, AdmitOK, dist.Hidden},
		"named":        {dynamic, AdmitOK, dist.Hidden | dist.FlagNameMe},
		"OTP 23":       {dist.Hello{Name: "a@h", Flags: 0x101DF7FBD, Creation: 9}, AdmitOK, 0x101DF7FBD},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				na, nb := net.Pipe()
				defer na.Close()
				defer nb.Close()
				i, a := newInitiator(), newAcceptor()
				i.Self = test.self
				i.challenge = 0
				a.challenge = 0
				i.Alive = func() bool { return true }
				a.Admit = func(dist.Hello) Admission { return test.admission }
				ends := start(ctx, na, i.Handshake)
				b := <-start(ctx, nb, a.Handshake)
				end := <-ends
				require.NoError(t, end.err)
				require.NoError(t, b.err)
				require.Equal(t, test.flags, end.res.Flags)
				require.Equal(t, test.flags, b.res.Flags)
				require.Equal(t, end.res.Self.Name, b.res.Peer.Name)
				require.Equal(t, end.res.Self.Creation, b.res.Peer.Creation)
				require.Equal(t, end.res.Peer.Name, b.res.Self.Name)

				// The handshake must have cleared its deadline.
				time.Sleep(time.Hour)
				go func() { nb.Write([]byte("x")) }() // exits after the read below
				_, err := io.ReadFull(na, make([]byte, 1))
				require.NoError(t, err)
			})
		})
	}
}

// serveSteps simulates a peer that performs n steps and then stalls. Each element of sends is a packet to send, or nil to
// read one.
func serveSteps(conn net.Conn, n int, sends ...[]byte) {
	s := newSession(ctx, conn, "", 24*time.Hour)
	for i := range n {
		if p := sends[i]; p != nil {
			s.send("", p, "")
		} else {
			s.receive("", "")
		}
	}
}

// TestEveryHandshakeStepHasDefaultTimeout checks the default timeout of every step.
func TestEveryHandshakeStepHasDefaultTimeout(t *testing.T) {
	dialSteps := [][]byte{nil, status("alive"), nil, goodChallenge(), nil}
	acceptSteps := [][]byte{goodSendName(), nil, status("true"), nil}
	i, a := newInitiator(), newAcceptor()
	i.Alive = func() bool { return true }
	a.Admit = func(dist.Hello) Admission { return AdmitAlive }
	for name, test := range map[string]struct {
		handshake func(context.Context, net.Conn) (dist.Result, error)
		steps     [][]byte
	}{
		"initiator": {i.Handshake, dialSteps},
		"acceptor":  {a.Handshake, acceptSteps},
	} {
		for n := range len(test.steps) + 1 {
			synctest.Test(t, func(t *testing.T) {
				na, nb := net.Pipe()
				defer nb.Close()
				defer na.Close()
				go serveSteps(nb, n, test.steps...) // exits when the pipe is closed
				end := <-start(ctx, na, test.handshake)
				requireFailure(t, end.err, ErrTimeout, "7s")
				require.Equal(t, defaultStepTimeout, end.took, "%s, silent after %d", name, n)
			})
		}
	}
}

func TestTimeoutAppliesPerStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		defer na.Close()
		defer nb.Close()
		i, a := newInitiator(), newAcceptor()
		i.StepTimeout = time.Second
		a.StepTimeout = time.Minute
		a.Admit = func(dist.Hello) Admission { time.Sleep(900 * time.Millisecond); return AdmitAlive }
		i.Alive = func() bool { time.Sleep(900 * time.Millisecond); return true }
		ends := start(ctx, nb, a.Handshake)
		end := <-start(ctx, na, i.Handshake)
		require.NoError(t, end.err)
		require.Equal(t, 1800*time.Millisecond, end.took)
		require.NoError(t, (<-ends).err)
	})
}

func TestTrickledBytesDoNotExtendTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		defer na.Close()
		over := make(chan struct{})
		go func() { // exits when the pipe is closed
			defer close(over)
			for _, b := range packets(goodSendName()) {
				time.Sleep(time.Second)
				if _, err := nb.Write([]byte{b}); err != nil {
					return
				}
			}
		}()
		end := <-start(ctx, na, newAcceptor().Handshake)
		requireFailure(t, end.err, ErrTimeout)
		require.Equal(t, defaultStepTimeout, end.took)
		na.Close()
		<-over
	})
}

func TestHandshakeStopsWhenContextIsDone(t *testing.T) {
	gone := errors.New("the peer's own connection came in")
	for name, test := range map[string]struct {
		ctx  func() (context.Context, func())
		is   error
		text string
		took time.Duration
	}{
		"canceled": {func() (context.Context, func()) {
			c, cancel := context.WithCancel(ctx)
			return c, func() { time.Sleep(3 * time.Second); cancel() }
		}, context.Canceled, "context canceled", 3 * time.Second},
		"canceled before": {func() (context.Context, func()) {
			c, cancel := context.WithCancel(ctx)
			cancel()
			return c, func() {}
		}, context.Canceled, "context canceled", 0},
		"deadline": {func() (context.Context, func()) {
			c, cancel := context.WithTimeout(ctx, 2*time.Second)
			return c, func() { time.Sleep(3 * time.Second); cancel() }
		}, context.DeadlineExceeded, "deadline", 2 * time.Second},
		"cause": {func() (context.Context, func()) {
			c, cancel := context.WithCancelCause(ctx)
			return c, func() { time.Sleep(time.Second); cancel(gone) }
		}, gone, "context canceled: " + gone.Error(), time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			for _, role := range []func(context.Context, net.Conn) (dist.Result, error){
				newInitiator().Handshake, newAcceptor().Handshake,
			} {
				synctest.Test(t, func(t *testing.T) {
					na, nb := net.Pipe()
					defer na.Close()
					defer nb.Close()
					c, cancel := test.ctx()
					ends := start(c, na, role)
					cancel()
					end := <-ends
					requireFailure(t, end.err, nil, test.text)
					require.ErrorIs(t, end.err, test.is)
					require.NotErrorIs(t, end.err, ErrTimeout)
					require.Equal(t, test.took, end.took)
				})
			}
		})
	}
}

func TestHandshakeFailsIfCanceledDuringAdmit(t *testing.T) {
	c, cancel := context.WithCancel(ctx)
	a := newAcceptor()
	a.Admit = func(dist.Hello) Admission { cancel(); return AdmitOK }
	_, err := a.Handshake(c, newScriptedConn(packets(goodSendName(), goodReply())))
	requireFailure(t, err, nil)
	require.ErrorIs(t, err, context.Canceled)
}

// cancelingConn cancels the context as soon as all data has been read. The handshake must then fail, because the
// cancellation could still set an expired deadline on the connection afterward.
type cancelingConn struct {
	*scriptedConn
	cancel func()
}

func (c cancelingConn) Read(b []byte) (int, error) {
	n, err := c.scriptedConn.Read(b)
	if c.in.Len() == 0 {
		c.cancel()
	}
	return n, err
}

func TestHandshakeFailsIfCanceledAfterLastRead(t *testing.T) {
	c, cancel := context.WithCancel(ctx)
	conn := cancelingConn{newScriptedConn(packets(status("ok"), goodChallenge(), goodAck())), cancel}
	res, err := newInitiator().Handshake(c, conn)
	requireFailure(t, err, nil)
	require.ErrorIs(t, err, context.Canceled)
	require.Zero(t, res)
}

// The error doesn't blame the peer if this node closes the connection.
func TestPeerIsNotBlamedIfConnectionIsClosedLocally(t *testing.T) {
	na, nb := conntest.TCP(t)
	ends := start(ctx, na, newInitiator().Handshake)
	serveSteps(nb, 4, nil, status("ok"), goodChallenge(), nil)
	na.Close()
	end := <-ends
	requireFailure(t, end.err, dist.ErrClosed)
	require.NotErrorIs(t, end.err, ErrCookie)
	require.NotErrorIs(t, end.err, ErrHangup)
}

func TestHandshakeFailsOnConnectionReset(t *testing.T) {
	na, nb := conntest.TCP(t)
	require.NoError(t, nb.(*net.TCPConn).SetLinger(0))
	ends := start(ctx, na, newInitiator().Handshake)
	serveSteps(nb, 3, nil, status("ok"), goodChallenge())
	nb.Close()
	require.Error(t, (<-ends).err)
}

// If the cookies differ, neither node has to wait for a timeout to find out.
func TestBothNodesReportCookieMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		na, nb := net.Pipe()
		defer na.Close()
		i, a := newInitiator(), newAcceptor()
		a.Cookie = "another"
		ends := start(ctx, na, i.Handshake)
		b := <-start(ctx, nb, a.Handshake)
		nb.Close()
		end := <-ends
		requireFailure(t, b.err, ErrCookie, "a@h uses a different cookie")
		requireFailure(t, end.err, ErrCookie, "b@h uses a different cookie")
		require.Zero(t, end.took)
	})
}

func TestHandshakeSucceedsOverTLS(t *testing.T) {
	na, nb := net.Pipe()
	defer na.Close()
	defer nb.Close()
	i, a := newInitiator(), newAcceptor()
	server := tls.Server(nb, certtest.Server(t))
	client := tls.Client(na, &tls.Config{InsecureSkipVerify: true})
	ends := start(ctx, client, i.Handshake)
	require.NoError(t, (<-start(ctx, server, a.Handshake)).err)
	require.NoError(t, (<-ends).err)
}

// TestHandshakeFailsIfOnlyOneNodeUsesTLS checks the errors that result when only one of the nodes uses TLS.
func TestHandshakeFailsIfOnlyOneNodeUsesTLS(t *testing.T) {
	t.Run("acceptor without", func(t *testing.T) {
		na, nb := conntest.TCP(t)
		i := newInitiator()
		ends := start(ctx, tls.Client(na, &tls.Config{InsecureSkipVerify: true}), i.Handshake)
		b := <-start(ctx, nb, newAcceptor().Handshake)
		nb.Close()
		requireFailure(t, b.err, ErrTLS, "the peer uses TLS")
		require.True(t, b.err.(*Error).PeerUsesTLS)
		require.Error(t, (<-ends).err)
	})
	t.Run("initiator without", func(t *testing.T) {
		na, nb := conntest.TCP(t)
		a := newAcceptor()
		ends := start(ctx, na, newInitiator().Handshake)
		b := <-start(ctx, tls.Server(nb, certtest.Server(t)), a.Handshake)
		nb.Close()
		requireFailure(t, b.err, ErrTLS, "the peer doesn't")
		requireFailure(t, (<-ends).err, ErrHangup, "uses TLS")
	})
}

// faultyConn is a connection whose methods can fail.
type faultyConn struct {
	*scriptedConn
	writes   int   // number of writes that will still succeed
	err      error // returned by later writes
	deadline error // returned by SetDeadline
}

func (c *faultyConn) RemoteAddr() net.Addr { return nil }

func (c *faultyConn) SetDeadline(time.Time) error { return c.deadline }

func (c *faultyConn) Write(b []byte) (int, error) {
	if c.writes--; c.writes < 0 {
		return 0, c.err
	}
	return c.scriptedConn.Write(b)
}

// An error from any write is reported, and a connection that doesn't support deadlines is rejected.
func TestHandshakeReportsWriteErrors(t *testing.T) {
	lost := errors.New("no route to host")
	i, a := newInitiator(), newAcceptor()
	i.Alive = func() bool { return true }
	a.Admit = func(dist.Hello) Admission { return AdmitAlive }
	toInitiator := packets(status("alive"), goodChallenge(), goodAck())
	toAcceptor := packets(goodSendName(), status("true"), goodReply())
	for n := range 3 {
		_, err := i.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toInitiator), writes: n, err: lost})
		requireFailure(t, err, nil, "no route")
		_, err = a.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toAcceptor), writes: n, err: lost})
		requireFailure(t, err, nil, "no route")
		_, err = i.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toInitiator), writes: n, err: syscall.EPIPE})
		requireFailure(t, err, ErrHangup)
	}
	i.Alive = nil
	_, err := i.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toInitiator), writes: 1, err: lost})
	requireFailure(t, err, nil, "no route")

	// The reason for rejecting a peer is reported even if the status can't be sent.
	a.Admit = func(dist.Hello) Admission { return AdmitNoTLS }
	_, err = a.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toAcceptor), err: syscall.EPIPE})
	requireFailure(t, err, ErrTLS)

	_, err = a.Handshake(ctx, &faultyConn{scriptedConn: newScriptedConn(toAcceptor), deadline: os.ErrNoDeadline})
	requireFailure(t, err, nil, "a peer")
	require.ErrorIs(t, err, os.ErrNoDeadline)
}
