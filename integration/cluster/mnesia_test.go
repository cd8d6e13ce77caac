package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// A shopScenario takes the release of examples/mnesia through some operations, on the given number of hosts.
type shopScenario struct {
	name  string
	hosts int
	run   func(*shops)
}

func runShopScenarios(t *testing.T, scenarios ...shopScenario) {
	needs.Elixir(t)
	needs.Hosts(t)
	t.Parallel()
	project := buildShop(t)
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			scenario.run(newShops(t, project, scenario.hosts))
		})
	}
}

// The release always has one database with all its data, and one singleton.
func TestMnesiaExampleKeepsItsData(t *testing.T) {
	runShopScenarios(t,
		shopScenario{"WipedVolume", 3, (*shops).wipedVolume},
		shopScenario{"BlockedRestart", 3, (*shops).blockedRestart},
		shopScenario{"CallInManual", 1, (*shops).callInManual},
	)
}

func TestMnesiaExampleSurvivesRoutineOperations(t *testing.T) {
	runShopScenarios(t, shopScenario{"Routine", 6, (*shops).routine})
}

func TestMnesiaExampleSurvivesRareFaults(t *testing.T) {
	runShopScenarios(t,
		shopScenario{"NoGoNodes", 4, (*shops).noGoNodes},
		shopScenario{"Mistakes", 4, (*shops).mistakes},
		shopScenario{"InterruptedCopy", 3, (*shops).interruptedCopy},
		shopScenario{"NewTable", 3, (*shops).newTable},
	)
}

func (s *shops) routine() {
	singleton := s.deploy()

	s.t.Log("a rolling restart with a new cookie")
	s.changeCookie(singleton)
	for host := 1; host <= 3; host++ {
		s.stop(syscall.SIGTERM, host)
		s.start(host)
		s.requireOneOfEach()
	}

	s.t.Log("a cold start, in which a new node comes first")
	s.stop(syscall.SIGTERM, 1, 2, 3)
	s.start(4)
	s.running[4].Prints("This node has no data")
	s.start(1, 2, 3)
	singleton = s.requireOneOfEach()

	s.t.Log("a scale-up during a member's pause")
	resume := harness.Suspend(s.t, s.running[singleton%4+1].Cmd.Process)
	s.start(5)
	s.awaitCall(5, "erlang nodes", s.node(singleton))
	resume()
	require.Equal(s.t, singleton, s.requireOneOfEach())

	s.t.Log("the loss of the singleton's node, and its return while no Go node runs")
	s.stop(syscall.SIGKILL, singleton)
	successor := s.requireOneOfEach()
	s.stopGoNodes()
	s.start(singleton)
	require.Equal(s.t, successor, s.requireOneOfEach())

	s.t.Log("a replacement for a dead host")
	s.startGoNodes()
	s.unplug(singleton)
	delete(s.running, singleton)
	s.start(6)
	require.Equal(s.t, successor, s.requireOneOfEach())
}

// Host 1 loses its volume, because Mnesia prefers the copy of the node whose name sorts first.
func (s *shops) wipedVolume() {
	s.deploy()

	s.t.Log("a restart")
	s.stop(syscall.SIGTERM, 1)
	s.wipe(1)
	s.start(1)
	s.requireOneOfEach()

	s.t.Log("a cold start")
	s.cutPower()
	s.wipe(1)
	s.requireColdStartWaitsFor1()
}

// requireColdStartWaitsFor1 starts all nodes, of which the one on host 1 lacks the data, and follows the README from there.
func (s *shops) requireColdStartWaitsFor1() {
	s.start(1, 2, 3)
	s.running[1].Prints("This node has no data")
	for _, host := range []int{3, 2} {
		s.running[host].Prints(fmt.Sprintf(`Waiting for the tables .*: \[:"%s"\]`, s.node(1)))
	}
	s.fails(1, s.retire(2, ", force: true"), "Mnesia isn't running")
	s.fails(2, s.retire(1, ""), "force: true")
	s.awaitCall(2, "mnesia table_info '[orders, where_to_read]'", "nowhere")

	s.release(2, s.retire(1, ", force: true")).Exits(0)
	s.requireOneOfEach()
}

// A node that can't reach one member must stay out. If its Mnesia dialed the other one, global would disconnect the two members.
func (s *shops) blockedRestart() {
	s.deploy()
	connection := fmt.Sprintf(`Elixir.Shop connection "['%s']"`, s.node(3))
	before := s.awaitCall(1, connection, "connection ")

	s.stop(syscall.SIGTERM, 2)
	s.cut(2, 3)
	s.start(2)
	for range 2 { // the second message shows that the node hasn't gone on after the timeout
		s.running[2].Prints("await_cluster is waiting")
	}
	s.awaitCall(2, "mnesia system_info '[is_running]'", "no")

	s.heal(2, 3)
	s.requireOneOfEach()
	require.Equal(s.t, before, s.awaitCall(1, connection, "connection "))
}

// callInManual runs the lines with which docs/waiting.md begins.
func (s *shops) callInManual() {
	script := filepath.Join(s.t.TempDir(), "start.exs")
	lines := manual.Blocks(harness.ReadFile(s.t, "docs/waiting.md"), "elixir")[0]
	require.NoError(s.t, os.WriteFile(script, []byte(lines+"true = is_pid(root)"), 0o600))
	s.c.Shell(fmt.Sprintf("exec ip netns exec %s elixir --name %s --cookie %s -pa %s/_build/prod/lib/gonode/ebin %s",
		s.name(1), s.node(1), s.cookie, s.project, script)).Exits(0)
}

func (s *shops) noGoNodes() {
	s.deploy()
	s.stopGoNodes()
	s.stop(syscall.SIGTERM, 1, 2, 3)
	s.start(1, 2, 3)
	s.requireOneOfEach()

	s.t.Log("a new node joins the nodes that went on without gonode")
	s.startGoNodes()
	s.start(4)
	s.requireOneOfEach()
}

func (s *shops) mistakes() {
	s.deploy()
	s.readinessProbe(2).Exits(0)
	s.fails(2, "rpc Shop.Database.create", "The database exists already")
	s.fails(2, s.retire(3, ", force: true"), "Only a node that is down")

	eval := s.release(4, `eval '{:ok, _} = Application.ensure_all_started(:shop)
		IO.inspect({:mnesia.system_info(:is_running), GenServer.whereis({:global, Shop.Billing})})'`)
	eval.Exits(0)
	require.Contains(s.t, eval.Stdout.String(), "{:no, nil}")

	s.t.Log("a volume under another name")
	s.stop(syscall.SIGTERM, 3)
	require.NoError(s.t, os.CopyFS(s.volume(4), os.DirFS(s.volume(3))))
	s.fails(4, "start", "its volume has the data of "+s.node(3))

	s.t.Log("a cold start after that node has been retired")
	s.release(1, s.retire(3, "")).Exits(0)
	s.cutPower()
	s.start(1, 2)
	s.requireOneOfEach()
}

// A node that has exited while it received the tables has a schema on disc, but no rows.
func (s *shops) interruptedCopy() {
	s.deploy()
	s.stop(syscall.SIGTERM, 1)
	s.wipe(1)
	// A sender needs a read lock on the table, so this holds up the copy.
	holdLock := `rpc 'spawn(fn -> :mnesia.transaction(fn -> :mnesia.write_lock_table(:orders); Process.sleep(:infinity) end) end)'`
	s.release(2, holdLock).Exits(0)
	s.start(1)
	harness.Eventually(s.t, "the empty node has stored the schema", func() bool {
		_, err := os.Stat(filepath.Join(s.volume(1), s.node(1), "schema.DAT"))
		return err == nil
	})
	s.readinessProbe(1).Exits(1)
	s.cutPower()
	s.requireColdStartWaitsFor1()
}

// The nodes boot with a table in their list that the database doesn't have.
func (s *shops) newTable() {
	s.deploy()
	s.awaitCall(1, "mnesia delete_table '[customers]'", "{atomic,ok}")
	s.awaitCall(1, "mnesia clear_table '[orders]'", "{atomic,ok}")
	s.orders = 0
	for host := 1; host <= 3; host++ {
		s.stop(syscall.SIGTERM, host)
		s.start(host)
		s.awaitCall(host, "init get_status", "{started,started}")
	}
	s.requireOneOfEach()
}
