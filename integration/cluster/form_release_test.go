package cluster

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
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

const shopModules = `defmodule Shop do
  def order, do: :mnesia.activity(:sync_transaction, fn -> :mnesia.write({:orders, make_ref(), node()}) end)

  def state do
    billing = GenServer.whereis({:global, Shop.Billing})
    database = :erlang.phash2(:mnesia.table_info(:orders, :cookie))
    "database #{database}, #{:mnesia.table_info(:orders, :size)} orders, billing on #{billing && node(billing)}"
  end
end

defmodule Shop.Billing do
  use GenServer
  def init([]), do: {IO.puts("singleton started"), nil}
end`

// buildShop builds the release, and returns its script.
func buildShop(c *harness.Cluster) string {
	t, dir := c.T, c.T.TempDir()
	root, err := filepath.Abs(harness.Root)
	require.NoError(t, err)
	examples := manual.Blocks(harness.ReadFile(t, "docs/forming.md"), "elixir")
	require.Contains(t, examples[1], `"/data/`)
	for name, text := range map[string]string{
		"mix.exs":            fmt.Sprintf(shopProject, root),
		"lib/shop.ex":        examples[0] + shopModules,
		"config/runtime.exs": "import Config\n" + strings.Replace(examples[1], "/data", t.TempDir(), 1),
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	c.Shell("cd " + dir + " && LANG=C.UTF-8 MIX_ENV=prod exec mix release").Exits(0)
	return filepath.Join(dir, "_build/prod/rel/shop/bin/shop")
}

// shops runs that release on hosts 1 to 6, and a forming Go node and a visible Go service on host 7.
type shops struct {
	*formHosts
	c       *harness.Cluster
	script  string
	cookie  string
	goNodes []*harness.Program
	running map[int]*harness.Program // by host

	database string // identifies the first one that the nodes have reported
	orders   int
}

const shopsGoHost = 7

// release runs a command of the release's script on a host.
func (s *shops) release(host int, command string) *harness.Program {
	return s.c.Shell(fmt.Sprintf(
		"LANG=C.UTF-8 ERL_AFLAGS='+S 1 +sbwt none' RELEASE_TMP=%s RELEASE_DISTRIBUTION=name RELEASE_NODE=shop@%s RELEASE_COOKIE=%s "+
			"exec ip netns exec %s %s %s", s.t.TempDir(), s.address(host), s.cookie, s.name(host), s.script, command))
}

func (s *shops) gonode(arguments string) *harness.Program {
	return s.c.Shell(fmt.Sprintf("GONODE_COOKIE=%s exec ip netns exec %s gonode %s", s.cookie, s.name(shopsGoHost), arguments))
}

func (s *shops) start(hosts ...int) {
	for _, host := range hosts {
		s.running[host] = s.release(host, "start")
	}
}

func (s *shops) stop(signal os.Signal, hosts ...int) {
	for _, host := range hosts {
		require.NoError(s.t, s.running[host].Cmd.Process.Signal(signal))
		<-s.running[host].Done
		delete(s.running, host)
	}
}

func (s *shops) startGoNodes() {
	var addresses []string
	for host := 1; host < shopsGoHost; host++ {
		addresses = append(addresses, s.address(host))
	}
	for _, flags := range []string{"--form --name go@", "--name service@"} {
		run := fmt.Sprintf("run --strategy epmd --hosts %s -O interval=1s %s%s", strings.Join(addresses, ","), flags, s.address(shopsGoHost))
		s.goNodes = append(s.goNodes, s.gonode(run))
	}
}

func (s *shops) stopGoNodes() {
	for _, p := range s.goNodes {
		require.NoError(s.t, p.Cmd.Process.Kill())
		<-p.Done
	}
	s.goNodes = nil
}

// awaitCall repeats gonode call until its output contains want, and returns the output.
func (s *shops) awaitCall(host int, call, want string) string {
	var p *harness.Program
	harness.Eventually(s.t, fmt.Sprintf("%s on host %d returns %s", call, host, want), func() bool {
		require.False(s.t, s.running[host].Ended(), "the release on host %d has exited", host)
		p = s.gonode(fmt.Sprintf("call shop@%s %s", s.address(host), call))
		<-p.Done
		return p.Cmd.ProcessState.Success() && strings.Contains(p.Stdout.String(), want)
	})
	return p.Stdout.String()
}

// requireOneOfEach waits until all nodes have booted. They must have the first database with every order, and only one of them
// may have started the singleton. It adds an order, and returns the singleton's host.
func (s *shops) requireOneOfEach() int {
	var states []string
	var singletons []int
	for host := range s.running {
		s.awaitCall(host, "init get_status", "{started,started}")
	}
	for host := range s.running {
		states = append(states, s.awaitCall(host, "Elixir.Shop state", "billing on shop@"))
	}
	for host, p := range s.running {
		if strings.Contains(p.Stdout.String(), "singleton started") {
			singletons = append(singletons, host)
		}
	}
	require.Len(s.t, singletons, 1)
	require.Len(s.t, slices.Compact(states), 1)
	s.database = cmp.Or(s.database, regexp.MustCompile(`database \d+`).FindString(states[0]))
	require.Contains(s.t, states[0], fmt.Sprintf("%s, %d orders, billing on shop@%s", s.database, s.orders, s.address(singletons[0])))

	s.awaitCall(singletons[0], "Elixir.Shop order", "ok")
	s.orders++
	return singletons[0]
}

// changeCookie follows the steps in the manual.
func (s *shops) changeCookie(host int) {
	command := regexp.MustCompile("`bin/shop (rpc '.*')`").FindStringSubmatch(harness.ReadFile(s.t, "docs/forming.md"))[1]
	s.release(host, command).Exits(0)
	s.cookie = "NEW"
	s.stopGoNodes()
	s.startGoNodes()
}

// A Mix release that follows the manual always has one database with all its data, and one singleton.
func TestReleaseKeepsOneDatabaseAndOneSingleton(t *testing.T) {
	needs.Elixir(t)
	needs.Hosts(t)
	t.Parallel()
	_, release := needs.ElixirVersion()
	s := &shops{formHosts: &formHosts{hosts: newHosts(t, shopsGoHost)}, cookie: harness.Cookie, running: map[int]*harness.Program{}}
	s.c = &harness.Cluster{T: t, Release: release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
	s.script = buildShop(s.c)
	for host := 1; host <= shopsGoHost; host++ {
		s.startEPMD(network{release: release}, host)
	}
	s.startGoNodes()

	t.Log("a first deployment")
	s.start(1, 2, 3)
	singleton := s.requireOneOfEach()

	t.Log("a rolling restart with a new cookie")
	s.changeCookie(singleton)
	for host := 1; host <= 3; host++ {
		s.stop(syscall.SIGTERM, host)
		s.start(host)
		s.requireOneOfEach()
	}

	t.Log("a cold start, in which a new node comes first")
	s.stop(syscall.SIGTERM, 1, 2, 3)
	s.start(4)
	harness.Eventually(t, "the new node logs why it waits", func() bool {
		return strings.Contains(s.running[4].Stdout.String(), "too_few_nodes")
	})
	s.start(1, 2, 3)
	singleton = s.requireOneOfEach()

	t.Log("a scale-up during a member's pause")
	resume := harness.Suspend(t, s.running[singleton%4+1].Cmd.Process)
	s.start(5)
	s.awaitCall(5, "erlang nodes", "shop@"+s.address(singleton))
	resume()
	require.Equal(t, singleton, s.requireOneOfEach())

	t.Log("the loss of the singleton's node, and its return while no Go node runs")
	s.stop(syscall.SIGKILL, singleton)
	successor := s.requireOneOfEach()
	s.stopGoNodes()
	s.start(singleton)
	require.Equal(t, successor, s.requireOneOfEach())

	t.Log("a replacement for a dead host")
	s.startGoNodes()
	s.unplug(singleton)
	delete(s.running, singleton)
	s.start(6)
	require.Equal(t, successor, s.requireOneOfEach())
}
