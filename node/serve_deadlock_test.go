package node

import (
	"context"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// A service's call to itself must fail even if it goes through other services.
func TestSingleWorkerServiceCallingItselfFails(t *testing.T) {
	n, _ := twoNodes(t)
	// The request is a list of services. Each service calls the next one in the list.
	serve := func(name string, opts ...ServeOption) {
		relay := func(ctx context.Context, path []gen.Atom) (int, error) {
			if len(path) == 0 {
				return 0, nil
			}
			length := 0
			err := n.Call(ctx, path[0], path[1:], etf.OK(&length))
			return length + 1, err
		}
		require.NoError(t, Serve(n, name, relay, opts...))
	}
	serve("a", Workers(1))
	serve("b", Workers(1))
	serve("many")
	serve("c", Workers(1))

	for range 2 { // the second round checks that the first left no state behind
		for _, path := range [][]gen.Atom{{"a"}, {"a", "b", "c"}, {"b", "a", "many", "many", "c"}} {
			length := 0
			require.NoError(t, n.Call(testContext(t), path[0], path[1:], etf.OK(&length)))
			require.Equal(t, len(path)-1, length)
		}
		for _, path := range [][]gen.Atom{{"a", "a"}, {"a", "b", "a"}, {"a", "b", "c", "b"}} {
			err := n.Call(testContext(t), path[0], path[1:], etf.OK(nil))
			require.ErrorContains(t, err, "calling_self")
			require.ErrorContains(t, err, "the only worker of "+string(path[len(path)-1])+" is waiting for this call")
		}
	}
	require.Zero(t, n.services.Usage().Blocked)

	var pid gen.PID
	byPID := func(ctx context.Context, _ any) (any, error) { return nil, n.Call(ctx, pid, 1, nil) }
	require.NoError(t, Serve(n, "pid", byPID, Workers(1), OnStart(func(started gen.PID) { pid = started })))
	require.ErrorContains(t, n.Call(testContext(t), pid, 1, etf.OK(nil)), "calling_self")
}
