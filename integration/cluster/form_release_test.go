package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// shopProject is a Mix project whose application starts with the example in docs/forming.md.
const shopProject = `defmodule Shop.MixProject do
  use Mix.Project
  def project, do: [app: :shop, version: "0.1.0", deps: [{:gonode, path: %q}]]
  def application, do: [mod: {Shop.Application, []}, extra_applications: [:mnesia]]
end`

const shopApplication = `defmodule Shop.Application do
  use Application
  %s
  def database, do: :erlang.phash2(:mnesia.table_info(:orders, :cookie))
end

defmodule Shop.Billing do
  use Agent
  def start_link(_), do: Agent.start_link(fn -> IO.puts("singleton started") end, name: {:global, :billing})
end`

// buildShop builds the release, and returns its script.
func buildShop(c *harness.Cluster) string {
	t, dir := c.T, c.T.TempDir()
	root, err := filepath.Abs(harness.Root)
	require.NoError(t, err)
	example := manual.Blocks(harness.ReadFile(t, "docs/forming.md"), "elixir")[0]
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lib"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mix.exs"), fmt.Appendf(nil, shopProject, root), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "lib/shop.ex"), fmt.Appendf(nil, shopApplication, example), 0o600))
	c.Shell("cd " + dir + " && LANG=C.UTF-8 MIX_ENV=prod exec mix release").Exits(0)
	return filepath.Join(dir, "_build/prod/rel/shop/bin/shop")
}

// shops runs that release on hosts 1 to 8, and a forming Go node and a visible Go service on host 9.
type shops struct {
	*formHosts
	c       *harness.Cluster
	script  string
	running map[int]*harness.Program // by host
}

const shopsGoHost = 9

func (s *shops) start(hosts ...int) {
	for _, host := range hosts {
		s.running[host] = s.c.Shell(fmt.Sprintf(
			"LANG=C.UTF-8 ERL_AFLAGS='+S 1 +sbwt none' RELEASE_TMP=%s RELEASE_DISTRIBUTION=name RELEASE_NODE=shop@%s RELEASE_COOKIE=%s "+
				"exec ip netns exec %s %s start", s.t.TempDir(), s.address(host), harness.Cookie, s.name(host), s.script))
	}
}

// awaitCall repeats gonode call until its output contains want, and returns the output.
func (s *shops) awaitCall(host int, call, want string) string {
	var p *harness.Program
	harness.Eventually(s.t, fmt.Sprintf("%s on host %d returns %s", call, host, want), func() bool {
		require.False(s.t, s.running[host].Ended(), "the release on host %d has exited", host)
		p = s.c.Shell(fmt.Sprintf("exec ip netns exec %s gonode call shop@%s %s", s.name(shopsGoHost), s.address(host), call))
		<-p.Done
		return p.Cmd.ProcessState.Success() && strings.Contains(p.Stdout.String(), want)
	})
	return p.Stdout.String()
}

// requireOneOfEach waits until all nodes have booted, and returns the host that runs the singleton.
func (s *shops) requireOneOfEach() int {
	var databases []string
	var singletons []int
	for host, p := range s.running {
		s.awaitCall(host, "init get_status", "{started,started}")
		databases = append(databases, s.awaitCall(host, "Elixir.Shop.Application database", ""))
		if strings.Contains(p.Stdout.String(), "singleton started") {
			singletons = append(singletons, host)
		}
	}
	require.Len(s.t, slices.Compact(databases), 1)
	require.Len(s.t, singletons, 1)
	return singletons[0]
}

// A Mix release that follows the manual ends with one database and one singleton after a first deployment of five nodes at
// once, a scale-up during a member's pause, and a replacement after a dead host.
func TestReleaseKeepsOneDatabaseAndOneSingleton(t *testing.T) {
	needs.Elixir(t)
	needs.Hosts(t)
	t.Parallel()
	_, release := needs.ElixirVersion()
	s := &shops{formHosts: &formHosts{hosts: newHosts(t, shopsGoHost)}, running: map[int]*harness.Program{}}
	s.c = &harness.Cluster{T: t, Release: release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
	s.script = buildShop(s.c)
	var addresses []string
	for host := 1; host <= shopsGoHost; host++ {
		s.startEPMD(network{release: release}, host)
		addresses = append(addresses, s.address(host))
	}
	for _, flags := range []string{"--form --name go@", "--name service@"} {
		s.c.Shell(fmt.Sprintf("exec ip netns exec %s gonode run --strategy epmd --hosts %s -O interval=1s %s%s",
			s.name(shopsGoHost), strings.Join(addresses[:shopsGoHost-1], ","), flags, s.address(shopsGoHost)))
	}

	s.start(1, 2, 3, 4, 5)
	singleton := s.requireOneOfEach()
	victim := singleton%5 + 1

	resume := harness.Suspend(t, s.running[victim].Cmd.Process)
	s.start(6, 7)
	for _, host := range []int{6, 7} {
		s.awaitCall(host, "erlang nodes", "shop@"+s.address(singleton))
	}
	resume()
	require.Equal(t, singleton, s.requireOneOfEach())

	s.unplug(victim)
	delete(s.running, victim)
	s.start(8)
	require.Equal(t, singleton, s.requireOneOfEach())
}
