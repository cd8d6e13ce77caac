package global

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
	"gonode/node/nodetest"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// TestRegister registers names through a Go node that imitates an Erlang node. The integration tests use real
// Erlang nodes.
func TestRegister(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	a, b := nodetest.Start(t), nodetest.Start(t)
	box, err := a.Mailbox("")
	require.NoError(t, err)
	require.ErrorContains(t, Register(ctx, a, "geo", gen.PID{Node: "b@127.0.0.1", ID: 7}), "is on b@127.0.0.1")
	require.ErrorIs(t, Register(ctx, a, "geo", box.PID()), ErrNoNodes)
	require.NoError(t, a.Connect(ctx, b.Name()))
	require.ErrorIs(t, Register(ctx, a, "geo", box.PID()), ErrNoNodes, "a Go node doesn't have the module global")
	require.Empty(t, a.Stats().Outgoing, "no call has failed")

	server, err := b.Mailbox("global_name_server")
	require.NoError(t, err)
	registered := make(chan gen.PID, 10)
	require.NoError(t, b.Export("global", "register_name_external", func(name string, pid gen.PID) gen.Atom {
		if name == "taken" {
			return "no"
		}
		registered <- pid
		return "yes"
	}))
	require.NoError(t, b.Export("global", "whereis_name", func(name string) any {
		if name == "geo" {
			return server.PID()
		}
		return gen.Atom("undefined")
	}))

	require.ErrorIs(t, Register(ctx, a, "taken", box.PID()), gen.ErrTaken)
	require.NoError(t, Register(ctx, a, "geo", box.PID()))
	pid := <-registered
	server.Close()
	require.Eventually(t, func() bool { // recreate the server, as if another Erlang node had come up
		_, err := b.Mailbox("global_name_server")
		return err == nil
	}, 30*time.Second, time.Millisecond)
	require.Equal(t, pid, <-registered, "it is registered again")
	pid, err = Whereis(ctx, a, "geo")
	require.NoError(t, err)
	require.EqualValues(t, b.Name(), pid.Node)
	_, err = Whereis(ctx, a, "nobody")
	require.ErrorIs(t, err, gen.ErrProcessUnknown)
}

// A registration has a process of its own, which must exit if the name is refused or the registered process exits.
func TestRegistrationLeavesNoProcessBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		_, err := peer.Node.Mailbox("global_name_server")
		require.NoError(t, err)
		require.NoError(t, peer.Node.Export("global", "register_name_external", func(name string, _ gen.PID) gen.Atom {
			if name == "taken" {
				return "no"
			}
			return "yes"
		}))
		processes := func() []gen.PID {
			synctest.Wait()
			pids, err := n.Runtime().ProcessList()
			require.NoError(t, err)
			return pids
		}
		before := processes()

		box, err := n.Mailbox("")
		require.NoError(t, err)
		require.ErrorIs(t, Register(t.Context(), n, "taken", box.PID()), gen.ErrTaken)
		require.NoError(t, Register(t.Context(), n, "geo", box.PID()))
		box.Close()
		require.ElementsMatch(t, before, processes())
	})
}
