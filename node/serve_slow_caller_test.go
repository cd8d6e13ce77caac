package node

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// A node that doesn't read its replies must not block other nodes, and gets all its replies when it resumes reading.
func TestSlowCallerDoesNotBlockOtherNodes(t *testing.T) {
	t.Parallel()
	const calls, size, sendLimit = 20, 2 << 20, 1 << 20
	for _, workers := range []int{1, 4} {
		t.Run(fmt.Sprint(workers), func(t *testing.T) {
			port := freeport.Get()
			slow := start(t, "slow@127.0.0.1", port)
			address, proceed := pausingProxy(t, slow.Addr().String()) // delays the service's replies
			defer proceed()
			a := start(t, "a@127.0.0.1", port, func(c *Config) {
				c.SendLimit = sendLimit
				c.Resolve = func(context.Context, string) (string, error) { return address, nil }
			})
			require.NoError(t, a.Connect(testContext(t), slow.Name()))

			state := make([]byte, size) // reused by every call if there is one worker
			require.NoError(t, Serve(a, "pictures", func(_ context.Context, n int) ([]byte, error) {
				picture := state
				if workers > 1 {
					picture = make([]byte, size)
				}
				picture[0], picture[size-1] = byte(n), byte(n)
				return picture[:min(n, 1)*size], nil
			}, Workers(workers), Queue(2*calls), OnMessage(func(context.Context, int) {})))
			to := gen.ProcessID{Name: "pictures", Node: a.name}

			var callers sync.WaitGroup
			for i := range calls {
				callers.Go(func() {
					var picture []byte
					err := slow.Call(testContext(t), to, i+1, etf.OK(&picture))
					if err != nil || len(picture) != size || picture[0] != byte(i+1) || picture[size-1] != byte(i+1) {
						t.Errorf("call %d: %d bytes, error %v", i, len(picture), err)
					}
				})
			}
			// Replies block at the send limit. The exact amount that is pending depends on the socket buffers.
			require.Eventually(t, func() bool { return a.Stats().Pending >= sendLimit }, patience, time.Millisecond)
			require.NoError(t, slow.Cast(testContext(t), to, 1))
			other := start(t, "b@127.0.0.1", port)
			for range 2 * workers {
				require.NoError(t, other.Call(testContext(t), to, 0, nil))
			}
			proceed()
			callers.Wait()
			require.Eventually(t, func() bool { return !a.services.Busy() }, patience, time.Millisecond)
			require.Zero(t, a.services.Usage())
		})
	}
}

func TestLargeReplyDoesNotBlockRepliesToOtherCallers(t *testing.T) {
	t.Parallel()
	const size, calls = 32 << 20, 5
	port := freeport.Get()
	slow := start(t, "slow@127.0.0.1", port)
	address, proceed := pausingProxy(t, slow.Addr().String())
	defer proceed()
	a := start(t, "a@127.0.0.1", port, func(c *Config) {
		c.Resolve = func(context.Context, string) (string, error) { return address, nil }
	})
	require.NoError(t, a.Connect(testContext(t), slow.Name()))
	handled := make(chan struct{}, 1+calls)
	require.NoError(t, Serve(a, "blob", func(_ context.Context, n int) ([]byte, error) {
		handled <- struct{}{}
		return make([]byte, n), nil
	}, Workers(1)))

	request := func(caller *Mailbox, n int) {
		call := etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{caller.PID(), n}, n}
		require.NoError(t, caller.Send(testContext(t), gen.ProcessID{Name: "blob", Node: a.name}, call))
	}
	request(mailbox(t, slow, ""), size)
	other := mailbox(t, slow, "")
	for n := range calls {
		request(other, n)
	}
	// A blocked reply would hold back the later calls from its node.
	require.Eventually(t, func() bool { return len(handled) == cap(handled) }, patience, time.Millisecond)
}
