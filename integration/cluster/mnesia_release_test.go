package cluster

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// shopProbes is added to the copy of examples/mnesia, to write and read its tables.
const shopProbes = `defmodule Shop do
  def order do
    :mnesia.activity(:sync_transaction, fn ->
      :mnesia.write({:orders, make_ref(), :tea})
      :mnesia.write({:customers, make_ref(), "Ada"})
    end)

    {_, []} = :rpc.multicall(:mnesia.system_info(:running_db_nodes), :mnesia, :sync_log, [])
    :ok
  end

  def state do
    billing = GenServer.whereis({:global, Shop.Billing})
    database = :erlang.phash2(:mnesia.table_info(:schema, :cookie))
    "database #{database}, #{rows(:orders)} orders, #{rows(:customers)} customers, billing on #{billing && node(billing)}"
  end

  def connection(peer) do
    "connection #{Map.new(:erlang.nodes(:visible, %{connection_id: true}))[peer].connection_id}"
  end

  defp rows(table) do
    :disc_copies = :mnesia.table_info(table, :storage_type)
    :ets.info(table, :size)
  end
end`

// buildShop builds the release of examples/mnesia, and returns the directory of the project.
func buildShop(t *testing.T) string {
	dir := t.TempDir()
	root, err := filepath.Abs(harness.Root)
	require.NoError(t, err)
	for _, source := range []string{"config", "lib"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, source), os.DirFS(filepath.Join(root, "examples/mnesia", source))))
	}
	project := strings.Replace(harness.ReadFile(t, "examples/mnesia/mix.exs"), "../..", root, 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mix.exs"), []byte(project), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "lib/shop.ex"), []byte(shopProbes), 0o600))
	harness.NewElixirCluster(t).Shell("cd " + dir + " && LANG=C.UTF-8 MIX_ENV=prod exec mix release").Exits(0)
	return dir
}

// shops runs that release on the first hosts, and a forming Go node and a visible Go service on the last one.
type shops struct {
	*formHosts
	c       *harness.Cluster
	project string
	volumes string // has a directory for each host
	cookie  string
	goHost  int
	goNodes []*harness.Program
	running map[int]*harness.Program // by host

	database string // identifies the first one that the nodes have reported
	orders   int
}

// newShops creates the given number of hosts for the release, and starts the Go nodes.
func newShops(t *testing.T, project string, hosts int) *shops {
	_, release := needs.ElixirVersion()
	s := &shops{
		formHosts: &formHosts{hosts: newHosts(t, hosts+1)},
		project:   project, volumes: t.TempDir(), cookie: harness.Cookie, goHost: hosts + 1, running: map[int]*harness.Program{},
	}
	s.c = &harness.Cluster{T: t, Release: release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
	for host := 1; host <= s.goHost; host++ {
		s.startEPMD(network{release: release}, host)
		s.wipe(host)
	}
	s.startGoNodes()
	return s
}

func (s *shops) node(host int) string { return "shop@" + s.address(host) }

func (s *shops) volume(host int) string { return filepath.Join(s.volumes, fmt.Sprint(host)) }

// wipe gives a host an empty volume.
func (s *shops) wipe(host int) {
	require.NoError(s.t, os.RemoveAll(s.volume(host)))
	require.NoError(s.t, os.Mkdir(s.volume(host), 0o700))
}

// release runs a command of the release's script on a host.
func (s *shops) release(host int, command string) *harness.Program {
	return s.c.Shell(fmt.Sprintf(
		"LANG=C.UTF-8 ERL_AFLAGS='+S 1 +sbwt none' ERL_CRASH_DUMP_SECONDS=0 DATA_DIR=%s RELEASE_TMP=%s RELEASE_DISTRIBUTION=name "+
			"RELEASE_NODE=%s RELEASE_COOKIE=%s exec ip netns exec %s %s/_build/prod/rel/shop/bin/shop %s",
		s.volume(host), s.t.TempDir(), s.node(host), s.cookie, s.name(host), s.project, command))
}

// fails runs a command of the release's script, which must fail with a message.
func (s *shops) fails(host int, command, message string) {
	s.t.Helper()
	p := s.release(host, command)
	p.Exits(1)
	require.Contains(s.t, p.Stdout.String()+p.Stderr.String(), message)
}

// retire returns the command that retires a host's node.
func (s *shops) retire(host int, options string) string {
	return fmt.Sprintf(`rpc 'Shop.Database.retire(:"%s"%s)'`, s.node(host), options)
}

// readinessProbe runs the command of the probe in the example's manifest.
func (s *shops) readinessProbe(host int) *harness.Program {
	manifest := harness.ReadFile(s.t, "examples/mnesia/kubernetes.yaml")
	return s.release(host, "rpc "+regexp.MustCompile(`\[bin/shop, rpc, ('.*')\]`).FindStringSubmatch(manifest)[1])
}

func (s *shops) gonode(arguments string) *harness.Program {
	return s.c.Shell(fmt.Sprintf("GONODE_COOKIE=%s exec ip netns exec %s gonode %s", s.cookie, s.name(s.goHost), arguments))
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

// cutPower kills all nodes, so that none of them sees another one go down.
func (s *shops) cutPower() {
	for _, p := range s.running {
		harness.Suspend(s.t, p.Cmd.Process)
	}
	for host := range s.running {
		s.stop(os.Kill, host)
	}
}

// deploy makes the first deployment, on hosts 1 to 3. It returns the singleton's host.
func (s *shops) deploy() int {
	s.start(1, 2, 3)
	for _, p := range s.running {
		p.Prints("This node has no data")
	}
	s.release(1, "rpc Shop.Database.create").Exits(0)
	return s.requireOneOfEach()
}

func (s *shops) startGoNodes() {
	var addresses []string
	for host := 1; host < s.goHost; host++ {
		addresses = append(addresses, s.address(host))
	}
	for _, flags := range []string{"--form --name gonode@", "--name service@"} {
		run := fmt.Sprintf("run --strategy epmd --hosts %s -O interval=1s %s%s", strings.Join(addresses, ","), flags, s.address(s.goHost))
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
		p = s.gonode(fmt.Sprintf("call %s %s", s.node(host), call))
		<-p.Done
		return p.Cmd.ProcessState.Success() && strings.Contains(p.Stdout.String(), want)
	})
	return p.Stdout.String()
}

// requireOneOfEach waits until all nodes have booted. They must have their own copy of the first database with every order, and
// only one of them may have started the singleton. It adds an order, and returns the singleton's host.
func (s *shops) requireOneOfEach() int {
	var states []string
	var singletons []int
	for host := range s.running {
		s.awaitCall(host, "init get_status", "{started,started}")
	}
	for host := range s.running {
		states = append(states, s.awaitCall(host, "Elixir.Shop state", "billing on shop@"))
	}
	harness.Eventually(s.t, "a node has logged the singleton's start", func() bool {
		for host, p := range s.running {
			if strings.Contains(p.Stdout.String(), "Billing has started") {
				singletons = append(singletons, host)
			}
		}
		return len(singletons) > 0
	})
	require.Len(s.t, singletons, 1)
	require.Len(s.t, slices.Compact(states), 1)
	s.database = cmp.Or(s.database, regexp.MustCompile(`database \d+`).FindString(states[0]))
	require.Contains(s.t, states[0], fmt.Sprintf("%s, %d orders, %[2]d customers, billing on %s", s.database, s.orders, s.node(singletons[0])))

	s.awaitCall(singletons[0], "Elixir.Shop order", "ok")
	s.orders++
	return singletons[0]
}

// changeCookie follows the steps in the manual, with a cookie that would be no valid atom without quotes.
func (s *shops) changeCookie(host int) {
	const cookie = "5f3a"
	command := regexp.MustCompile("`bin/shop (rpc '.*set_cookie.*')`").FindStringSubmatch(harness.ReadFile(s.t, "docs/deployment.md"))[1]
	s.release(host, strings.Replace(command, "NEW", cookie, 1)).Exits(0)
	s.cookie = cookie
	s.stopGoNodes()
	s.startGoNodes()
}
