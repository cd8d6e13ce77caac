package epmd

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestEmbeddedServerIsReplacedAfterItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNet()
		start(t, f, Embedded, "a")
		f.mu.Lock()
		l := f.find("127.0.0.1:4369", false)
		f.mu.Unlock()

		l.Close()
		synctest.Wait()
		require.Equal(t, "no epmd", registeredNames(f))
		after(2 * retryPause)
		require.Equal(t, "a", registeredNames(f))
	})
}

func TestFailedRegistrationStopsEmbeddedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNet()
		_, err := Register(t.Context(), Node{Name: "not valid"}, options(f, Embedded))
		require.True(t, hasReason(err, ReasonInvalid), "%v", err)
		require.Equal(t, "no epmd", registeredNames(f))
	})
}

// closeRecorder is a connection that records whether it has been closed.
type closeRecorder struct {
	net.Conn
	closed *atomic.Bool
}

func (c closeRecorder) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func TestLostRegistrationClosesItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNet()
		_, stop := f.serve(t, &Server{})
		var closed atomic.Bool
		o := options(f, External)
		o.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return closeRecorder{conn, &closed}, nil
		}
		r, err := Register(t.Context(), Node{Name: "a"}, o)
		require.NoError(t, err)
		defer r.Close()
		synctest.Wait()
		require.False(t, closed.Load())

		stop()
		synctest.Wait()
		require.True(t, closed.Load())
	})
}

func TestFinishedRequestsDoNotCountAsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeNet()
		var log bytes.Buffer
		f.serve(t, &Server{Logger: slog.New(slog.NewTextHandler(&log, nil)), limits: limits{waiting: 2}})
		for range 5 {
			require.Empty(t, registeredNames(f))
			synctest.Wait()
		}
		require.Empty(t, log.String())
	})
}
