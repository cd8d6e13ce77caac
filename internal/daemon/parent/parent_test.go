package parent

import (
	"context"
	"os"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/node/nodetest"
)

// The drain waits for the calls to the control process, so that process must answer them.
func TestControlProcessAnswersAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "stock", node.Methods{"count": func() int { return 1 }}))
		_, err := elixir.Node.Mailbox("owner")
		require.NoError(t, err)
		require.NoError(t, elixir.Node.Export("init", "get_argument", func(gen.Atom) gen.Atom { return "error" }))
		ctx, stop := context.WithCancelCause(t.Context())
		p := &Parent{process: gen.ProcessID{Name: "owner", Node: gen.Atom(elixir.Name())}, stop: stop}
		p.allowed = newAllowList(p.process.Node)
		require.NoError(t, p.Join(ctx, n))

		elixir.Send(p.box.PID(), `:stop`)
		<-ctx.Done()
		require.EqualError(t, context.Cause(ctx), "the parent has requested it")
		elixir.Call(p.box.PID(), `{:describe, :stock, %{module: "Stock"}}`).Returns(`{:ok, _}`)
	})
}

// adopt returns the parent of a program that shop@127.0.0.1 has started.
func adopt(t *testing.T) *Parent {
	t.Setenv(nodeVariable, "shop@127.0.0.1")
	t.Setenv(processVariable, "owner")
	t.Setenv(loopbackVariable, "1")
	t.Setenv(flagsVariable, "")
	t.Setenv(cookieVariable, "dummy")
	t.Setenv("RELEASE_COOKIE", "dummy")
	return Adopt()
}

func TestSubprocessesDoNotInheritTheCookie(t *testing.T) {
	p := adopt(t)
	require.Empty(t, os.Getenv("GONODE_COOKIE"))
	require.Empty(t, os.Getenv("RELEASE_COOKIE"))
	cookie, _ := p.LookupEnv("GONODE_COOKIE")
	require.Equal(t, "dummy", cookie)
}

func TestChildOfUnregisteredParentListensOnlyOnAChosenPort(t *testing.T) {
	for listen, listens := range map[string]bool{"": false, "0": false, "127.0.0.1:0": false, "9100": true, "127.0.0.1:9100": true} {
		cfg := node.Config{Listen: listen, EPMDPort: freeport.Get()}
		adopt(t).Configure(t.Context(), &cfg)
		_, hasNoSocket := cfg.Listener.(*noListener)
		require.Equal(t, listens, !hasNoSocket, listen)
	}
}
