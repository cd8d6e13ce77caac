package inspect

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

func TestMembersCommandListsAllNodesExceptItself(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.Beam("h", harness.Hidden)
		c.GoNode("go")
		harness.Eval(t, a, "[pong,pong]", "[net_adm:ping(N) || N <- ['h@127.0.0.1', 'go@127.0.0.1']]")
		members := c.Gonode("members a@127.0.0.1")
		members.Exits(0)
		lines := strings.Split(members.Stdout.String(), "\n")
		require.Len(t, lines, 5, "a heading, three members and the end of the last line")
		const rtt = `\d+\.\d\dms`
		for i, want := range []string{
			`a@127.0.0.1 +up +self +` + c.Release + ` +` + rtt,
			`go@127.0.0.1 +up +visible +- +` + rtt,
			`h@127.0.0.1 +up +hidden +` + c.Release + ` +` + rtt,
		} {
			require.Regexp(t, "^"+want+"$", lines[i+1])
		}
		c.VerifyUsages([]harness.Usage{
			{"JSON has the addresses", "members a@127.0.0.1 -o json", 0, fmt.Sprintf(`"address":"127.0.0.1:%d"`, a.DistPort(t))},
			{"a Go node lists its members too", "members go@127.0.0.1 -o name", 0, "a@127.0.0.1\n"},
		})
	})
}

// TestWatchPrintsJoinsAndLeaves covers gonode watch and gonode members -w.
func TestWatchPrintsJoinsAndLeaves(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		watch := c.Gonode("watch -o json a@127.0.0.1")
		watch.Prints(`"nodeup","node":"a@127.0.0.1"`)
		members := c.Gonode("members -w --interval 50ms a@127.0.0.1 -o json")
		members.Prints(`"node":"a@127.0.0.1","status":"up","kind":"self"`)

		b := c.Beam("b")
		harness.Eval(t, b, "pong", "net_adm:ping('a@127.0.0.1')")
		watch.Prints(`"nodeup","node":"b@127.0.0.1"`)
		members.Prints(`"node":"b@127.0.0.1","status":"up","kind":"visible"`)
		b.Kill()
		watch.Prints(`"nodedown","node":"b@127.0.0.1".*"reason":"connection_closed"`)
		members.Prints(`"node":"b@127.0.0.1","status":"down"`)

		a.Kill()
		watch.Prints(`"nodedown","node":"a@127.0.0.1"`)
		watch.Stop(syscall.SIGINT)
		members.Exits(3)
	})
}

// The test also checks that gonode watch continues after gonode run is killed and restarted.
func TestCommandsQueryDaemonOverHTTP(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		at := " --http unix:" + filepath.Join(c.Sockets, "http")
		start := "run -o json --name go@127.0.0.1 --ping-interval 50ms --strategy epmd --hosts a@127.0.0.1,h@127.0.0.1" + at
		run := c.Gonode(start)
		run.Prints("synced")
		watch := c.Gonode("watch" + at)
		wait := c.Gonode("wait --members 1 --nodes a@127.0.0.1 --timeout 10m" + at)
		members := c.Gonode("members -w --interval 50ms" + at)

		a := c.Beam("a")
		c.Beam("h", harness.Hidden)
		watch.Prints("up +a@127.0.0.1")
		wait.Exits(0)
		members.Prints("^a@127.0.0.1 +up +visible")
		known := regexp.MustCompile(`(?m)^a@127.0.0.1 +up +visible +` + c.Release + ` +\d+\.\d\dms +127.0.0.1:\d+ .*epmd`)
		harness.Eventually(t, "members lists the release and the round trip, which are queried later", func() bool {
			once := c.Gonode("members" + at)
			once.Exits(0)
			return known.MatchString(once.Stdout.String())
		})
		c.VerifyUsages([]harness.Usage{
			{"wait doesn't count hidden nodes", "wait --members 2 --timeout 2s" + at, 6, "1 of 2 members"},
			{"explain says why a node is connected", "explain a@127.0.0.1" + at, 0, "epmd"},
		})
		a.Kill()
		watch.Prints("down +a@127.0.0.1 connection_closed")
		members.Prints(`^a@127.0.0.1 .* connection_closed`)

		require.NoError(t, run.Cmd.Process.Kill())
		run.Exits(-1)
		c.VerifyUsages([]harness.Usage{{"a node that was killed is reported", "members" + at, 3, "unix:"}})
		c.Beam("a")
		c.Gonode(start)
		watch.Prints("earlier events are missing")
		watch.Prints("up +a@127.0.0.1")
		watch.Stop(syscall.SIGINT)
	})
}

func TestTopListsBusiestProcesses(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		harness.Eval(t, a, "true", "register(spinner, spawn(fun() -> (fun Loop(N) -> Loop(N + 1) end)(0) end))")
		harness.Eval(
			t, a, "true",
			"register(sleeper, spawn(fun() -> receive never -> ok end end)), [sleeper ! N || N <- lists:seq(1, 50)], true",
		)
		harness.Eval(t, a, "true", "register(mailer, spawn(fun() -> Mail = binary:copy(<<0>>, 9000000), Subject = binary:part(Mail, 0, 80), "+
			"receive never -> Subject end end))")
		top := c.Gonode("top --interval 100ms -l 3 a@127.0.0.1")
		top.Prints("a@127.0.0.1 +OTP " + c.Release)
		top.Prints("REDUCTIONS")
		top.Prints("spinner")
		top.Exits(0)
		c.VerifyUsages([]harness.Usage{
			{"large binaries count as a process's memory", "top -n 1 --interval 10ms --sort memory -l 1 -o json a@127.0.0.1", 0,
				`"name":"mailer"`},
			{"the longest queue is found", "top -n 1 --interval 10ms --sort messages -l 1 -o json a@127.0.0.1", 0, `"messages":50`},
		})
		harness.Eval(t, a, "true", "exit(whereis(spinner), kill)")
	})
}

func TestTopRestoresTerminalWhenNodeExits(t *testing.T) {
	needs.Script(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		// Run the command under script(1), which gives it a terminal.
		top := c.Shell("script -qefc 'exec gonode top --interval 50ms a@127.0.0.1' /dev/null")
		for range 3 {
			top.Prints("a@127.0.0.1.*OTP")
		}
		a.Kill()
		top.Exits(3)
		require.Contains(t, top.Stdout.String(), "\x1b[?25h\x1b[?1049l", "the cursor and the screen are restored")
	})
}
