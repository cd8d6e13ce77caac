package docs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/events"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/node/nodetest"
)

// TestExamplesWithErlangNodesPass runs the examples of nodetest.Erlang and nodetest.NewCluster in docs/testing.md, next to a
// module that is compiled into the directory that rebar3 would use, and a Mix project.
func TestExamplesWithErlangNodesPass(t *testing.T) {
	needs.Docs(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		blocks := manual.Blocks(harness.ReadFile(t, "docs/testing.md"), "go")
		require.Len(t, blocks, 6, "TestStepsInTestingDocWork checks the first block")
		const header = `package cart; import ("os/exec"; "testing"; "gonode/events"; "gonode/node/nodetest");`
		root := t.TempDir()
		for name, text := range map[string]string{
			"cart/cart.erl":           "-module(cart).\n-export([total/1]).\ntotal(Prices) -> lists:sum(Prices).\n",
			"cart/cart_test.go":       header + strings.Join(blocks[1:], ""),
			"shop/mix.exs":            shopProject,
			"shop/lib/shop.ex":        shopApplication,
			"shop/config/runtime.exs": `import Config; if config_env() == :test, do: config(:shop, currency: "EUR")`,
		} {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
		}
		dir := filepath.Join(root, "cart")
		ebin := filepath.Join(dir, "_build/default/lib/shop/ebin")
		require.NoError(t, os.MkdirAll(ebin, 0o700))

		n := harness.Newcomer{C: c}
		p := n.Run(fmt.Sprintf("erlc -o %s %s/cart.erl && go test -vet=off -count=1 -v %[2]s/cart_test.go", ebin, dir))
		succeeds(&n, p)
		for _, test := range []string{"TestCart", "TestSubscriber", "TestShop", "TestNetsplit", "TestWorkers"} {
			require.Contains(t, p.Stdout.String(), "--- PASS: "+test)
		}
	})
}

const shopProject = `defmodule Shop.MixProject do
  use Mix.Project
  def project, do: [app: :shop, version: "0.1.0"]
  def application, do: [mod: {Shop, []}]
end
`

// shopApplication can only return the currency if it has been configured and started.
const shopApplication = `defmodule Shop do
  use Application

  @impl true
  def start(_type, _args), do: Agent.start_link(Application, :fetch_env!, [:shop, :currency], name: Shop)

  @spec currency() :: String.t()
  def currency, do: Agent.get(Shop, & &1)
end
`

// Very frequent ticks would stretch the peer's net_ticktime, because each of them is a little late.
func TestErlangPeerAdaptsTicksToItsOwnTickTime(t *testing.T) {
	releases := needs.Erlang(t)
	lab, err := beam.Open()
	require.NoError(t, err)
	programs, err := lab.Programs(releases[len(releases)-1])
	require.NoError(t, err)
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("sys.config", []byte("[{kernel, [{net_ticktime, 12}]}].\n"), 0o600))

	for flags, want := range map[string]int{
		"":                         1000,
		"-kernel net_ticktime 120": 1000,
		"-kernel net_ticktime '6'": 100,
		"-config sys":              200,
	} {
		t.Run(flags, func(t *testing.T) {
			t.Setenv("ERL_FLAGS", flags)
			n, peer := nodetest.Erlang(t, func(cfg *node.Config) { cfg.TickTime = 4 * time.Second })
			var intensity int
			require.NoError(t, n.RPC(t.Context(), peer.Name(), "application", "get_env", &intensity,
				etf.Atom("kernel"), etf.Atom("net_tickintensity"), 0))
			require.Equal(t, want, intensity)
		})
	}
}

// The documentation of nodetest.Erlang allows a short TickTime from OTP 25 on.
func TestIdleErlangPeerOutlastsShortTickTime(t *testing.T) {
	needs.Long(t)
	const tickTime = 2 * time.Second
	for _, release := range needs.Erlang(t) {
		if release < "25" {
			continue
		}
		t.Run("otp"+release, func(t *testing.T) {
			lab, err := beam.Open()
			require.NoError(t, err)
			programs, err := lab.Programs(release)
			require.NoError(t, err)
			t.Setenv("PATH", programs+":"+os.Getenv("PATH"))

			n, peer := nodetest.Erlang(t, func(cfg *node.Config) { cfg.TickTime = tickTime })
			idle, cancel := context.WithTimeout(t.Context(), 2*tickTime)
			defer cancel()
			for event := range n.Events().Subscribe(idle).All() {
				if down, ok := event.(events.NodeDown); ok {
					t.Fatalf("%s was disconnected: %s", peer.Name(), down.Reason)
				}
			}
		})
	}
}
