//go:build linux

package run

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/node"
)

// Each OTP release has its own rules for when a receive skips the older messages. Searching costs a reduction for each one.
func TestSlowCallDoesNotSearchCallersMailbox(t *testing.T) {
	eachElixir(t, func(t *testing.T, e elixir) {
		p := newMixProject(t, e)
		require.NoError(t, node.Serve(p.c.GoNode("go"), "slow", func(_ context.Context, ms int) (int, error) {
			time.Sleep(time.Duration(ms) * time.Millisecond)
			return ms, nil
		}))
		p.write("calls.exs", fmt.Sprintf(`
for name <- ~w(deadline settings connection servers call transport),
    do: Code.require_file("%s/internal/elixir/lib/gonode/#{name}.ex")

call = &Gonode.Transport.call(%%{module: Slow, app: :shop, service: :slow, node: :"go@127.0.0.1"}, &1, timeout: 60_000)
{:ok, 0} = call.(0)
for n <- 1..200_000, do: send(self(), n)
:erlang.garbage_collect()
{:reductions, before} = Process.info(self(), :reductions)
for ms <- [20, 20, 20, 20, 250], do: {:ok, ^ms} = call.(ms)
{:reductions, now} = Process.info(self(), :reductions)
if now - before > 500_000, do: raise("five calls took #{now - before} reductions")`, checkout(t)))
		p.env = []string{"ERL_AFLAGS=-setcookie " + harness.Cookie + " " + lightBEAM}
		p.run("elixir --name shop@127.0.0.1 calls.exs")
	})
}
