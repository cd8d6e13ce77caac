package protocol

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/util/pace"
	"gonode/node"
)

// ledger starts a server that counts each request's ID in a table, as an RPC to ets:update_counter/4 does. Now and then, it
// exits after it has counted one, with a reason that suggests otherwise.
const ledger = `spawn(fun() ->
	ets:new(ledger, [named_table, public]),
	Count = fun(ID) -> ets:update_counter(ledger, ID, 1, {ID, 0}) end,
	Serve = fun Serve() ->
		receive
			{'$gen_call', _, {ID, _}} when ID rem 50 =:= 0 -> Count(ID), exit(noproc);
			{'$gen_call', _, {ID, _}} when ID rem 50 =:= 1 -> Count(ID), exit(noconnection);
			{'$gen_call', From, {ID, _}} -> gen_server:reply(From, Count(ID));
			{'$gen_cast', {ID, _}} -> Count(ID);
			{ID, _} -> Count(ID)
		end,
		Serve()
	end,
	Supervise = fun Supervise() ->
		{_, Monitor} = spawn_monitor(fun() -> register(ledger, self()), Serve() end),
		receive {'DOWN', Monitor, _, _, _} -> Supervise() end
	end,
	Supervise()
end), ok`

// faultyConn is a connection that is cut in the middle of a write, once it has written a number of bytes. It can stall before that,
// so that the send queue fills up.
type faultyConn struct {
	net.Conn
	left  int
	stall time.Duration
}

func (c *faultyConn) Write(data []byte) (int, error) {
	if len(data) <= c.left {
		c.left -= len(data)
		return c.Conn.Write(data)
	}
	n, _ := c.Conn.Write(data[:c.left])
	c.left = 0
	time.Sleep(c.stall)
	c.Close()
	return n, net.ErrClosed
}

// Requests of all kinds meet connections that are cut at random bytes, random deadlines, a retrying middleware and a shutdown.
// Erlang counts how often each has run.
func TestRequestThatIsSafeToRetryHasNotRun(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		const connections = 50
		seed := harness.Seed(t)
		shop := c.Beam("shop", func(o *beam.Options) { // a connection that Erlang opens would have no faults
			o.Args = append(o.Args, "-kernel", "dist_auto_connect", "never")
		})
		harness.Eval(t, shop, "ok", "%s", ledger)
		harness.EvalWithin(t, shop, "true", "is_pid(whereis(ledger))")

		var dials atomic.Uint64
		g := c.GoNode("go", harness.Quietly, func(cfg *node.Config) {
			cfg.SendLimit = 64 << 10
			cfg.Middleware = []node.Middleware{retryOnce}
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				random := rand.New(rand.NewPCG(seed, dials.Add(1)))
				if random.IntN(4) == 0 {
					return nil, net.ErrClosed
				}
				conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
				if err != nil {
					return nil, err
				}
				const handshake = 100 // bytes
				return &faultyConn{conn, handshake + random.IntN(1<<(8+random.IntN(13))), randomTime(random, 5*time.Millisecond)}, nil
			}
		})
		ctx := harness.Context(t)
		go func() { // exits when ctx is done, at the latest
			for dials.Load() < connections && pace.Sleep(ctx, time.Millisecond) {
			}
			g.Shutdown(ctx)
		}()
		results := makeRandomRequests(t, g, shop.Name(), seed)

		// Erlang has read all requests once it has closed the connection. A process that hasn't run yet can only hide a fault.
		harness.EvalWithin(t, shop, "false", "lists:member('go@127.0.0.1', nodes(connected))")
		var counts []struct {
			_         struct{} `etf:"tuple"`
			ID, Times int
		}
		require.NoError(t, etf.Convert(shop.EvalTerm(t, "ets:tab2list(ledger)"), &counts))
		failedButRan := 0
		for _, count := range counts {
			err := results[count.ID]
			require.Equal(t, 1, count.Times, "request %d: %v", count.ID, err)
			require.False(t, node.SafeToRetry(err), "request %d has run: %v", count.ID, err)
			if err != nil {
				failedButRan++
			}
		}
		safe := 0
		for _, err := range results {
			if node.SafeToRetry(err) {
				safe++
			}
		}
		t.Logf("%d requests and %d dials: %d have run, %d of them failed, %d were safe", len(results), dials.Load(), len(counts), failedButRan, safe)
		require.NoError(t, ctx.Err())
		require.NotZero(t, safe)
		require.NotZero(t, failedButRan)
	})
}

func retryOnce(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
	if err := next(ctx); !node.SafeToRetry(err) {
		return err
	}
	return next(ctx)
}

func randomTime(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
}

// makeRandomRequests makes requests to the ledger on a node until g has shut down. It returns their errors by ID.
func makeRandomRequests(t *testing.T, g *node.Node, shop string, seed uint64) map[int]error {
	const callers = 8
	box, err := g.Mailbox("")
	require.NoError(t, err)
	to := etf.ProcessID{Name: "ledger", Node: etf.Atom(shop)}
	kinds := []func(ctx context.Context, id int, padding string) error{
		func(ctx context.Context, id int, padding string) error {
			return g.Call(ctx, to, etf.Tuple{id, padding}, nil)
		},
		func(ctx context.Context, id int, padding string) error {
			return box.Call(ctx, to, etf.Tuple{id, padding}, nil)
		},
		func(ctx context.Context, id int, padding string) error {
			return g.Send(ctx, to, etf.Tuple{id, padding})
		},
		func(ctx context.Context, id int, padding string) error {
			return box.Cast(ctx, to, etf.Tuple{id, padding})
		},
		func(ctx context.Context, id int, padding string) error {
			return g.RPC(ctx, shop, "ets", "update_counter", nil, to.Name, id, 1, etf.Tuple{id, 0})
		},
	}
	var lastID atomic.Int64
	var mu sync.Mutex
	results := make(map[int]error)
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for {
				id := int(lastID.Add(1))
				random := rand.New(rand.NewPCG(^seed, uint64(id)))
				select {
				case <-g.Done():
					return
				case <-time.After(randomTime(random, time.Millisecond)):
				}
				ctx, cancel := context.WithTimeout(t.Context(), randomTime(random, 10*time.Microsecond<<random.IntN(14)))
				if random.IntN(10) == 0 {
					ctx = node.NoConnect(ctx)
				}
				err := kinds[random.IntN(len(kinds))](ctx, id, strings.Repeat("x", random.IntN(1<<random.IntN(18))))
				cancel()
				mu.Lock()
				results[id] = err
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return results
}
