package integration

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/needs"
)

func hidden(o *beam.Options) { o.Hidden = true }

// TestMembers shows that `gonode members` lists the nodes that an Erlang node is connected to, without gonode itself.
func TestMembers(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		c.beam("h", hidden)
		c.goNode("go")
		eval(t, a, "[pong,pong]", "[net_adm:ping(N) || N <- ['h@127.0.0.1', 'go@127.0.0.1']]")
		members := c.gonode("members a@127.0.0.1")
		members.exits(0)
		lines := strings.Split(members.stdout.String(), "\n")
		require.Len(t, lines, 5, "a heading, three members and the end of the last line")
		const rtt = `\d+\.\d\dms`
		for i, want := range []string{
			`a@127.0.0.1 +up +self +` + c.release + ` +` + rtt,
			`go@127.0.0.1 +up +visible +- +` + rtt,
			`h@127.0.0.1 +up +hidden +` + c.release + ` +` + rtt,
		} {
			require.Regexp(t, "^"+want+"$", lines[i+1])
		}
		c.verifyUses([]use{
			{"JSON has the addresses", "members a@127.0.0.1 -o json", 0, fmt.Sprintf(`"address":"127.0.0.1:%d"`, a.DistPort(t))},
			{"a Go node lists its members too", "members go@127.0.0.1 -o name", 0, "a@127.0.0.1\n"},
		})
	})
}

// TestWatch shows that `gonode watch` and `gonode members -w` print who joins and leaves an Erlang node.
func TestWatch(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		watch := c.gonode("watch -o json a@127.0.0.1")
		watch.prints(`"nodeup","node":"a@127.0.0.1"`)
		members := c.gonode("members -w --interval 50ms a@127.0.0.1 -o json")
		members.prints(`"node":"a@127.0.0.1","status":"up","kind":"self"`)

		b := c.beam("b")
		eval(t, b, "pong", "net_adm:ping('a@127.0.0.1')")
		watch.prints(`"nodeup","node":"b@127.0.0.1"`)
		members.prints(`"node":"b@127.0.0.1","status":"up","kind":"visible"`)
		b.Kill()
		watch.prints(`"nodedown","node":"b@127.0.0.1".*"reason":"connection_closed"`)
		members.prints(`"node":"b@127.0.0.1","status":"down"`)

		a.Kill()
		watch.prints(`"nodedown","node":"a@127.0.0.1"`)
		watch.stop(syscall.SIGINT)
		members.exits(3)
	})
}

// TestAskRunningNode shows the commands that ask a running `gonode run` with --http, and that watch goes on when that
// node is killed and started again.
func TestAskRunningNode(t *testing.T) {
	needs.Long(t)
	oneRelease(t, func(t *testing.T, c *cluster) {
		at := " --http unix:" + filepath.Join(c.sockets, "http")
		start := "run -o json --name go@127.0.0.1 --ping-interval 50ms --strategy epmd --hosts a@127.0.0.1,h@127.0.0.1" + at
		run := c.gonode(start)
		run.prints("synced")
		watch := c.gonode("watch" + at)
		wait := c.gonode("wait --members 1 --nodes a@127.0.0.1 --timeout 10m" + at)
		members := c.gonode("members -w --interval 50ms" + at)

		a := c.beam("a")
		c.beam("h", hidden)
		watch.prints("up +a@127.0.0.1")
		wait.exits(0)
		members.prints("^a@127.0.0.1 +up +visible")
		known := regexp.MustCompile(`(?m)^a@127.0.0.1 +up +visible +` + c.release + ` +\d+\.\d\dms +127.0.0.1:\d+ .*epmd`)
		eventually(t, "members lists the release and the round trip, which are asked for later", func() bool {
			once := c.gonode("members" + at)
			once.exits(0)
			return known.MatchString(once.stdout.String())
		})
		c.verifyUses([]use{
			{"a hidden node is no member to wait for", "wait --members 2 --timeout 2s" + at, 6, "1 of 2 members"},
			{"explain says why a node is connected", "explain a@127.0.0.1" + at, 0, "epmd"},
		})
		a.Kill()
		watch.prints("down +a@127.0.0.1 connection_closed")
		members.prints(`^a@127.0.0.1 .* connection_closed`)

		require.NoError(t, run.cmd.Process.Kill())
		run.exits(-1)
		c.verifyUses([]use{{"a node that was killed is reported", "members" + at, 3, "unix:"}})
		c.beam("a")
		c.gonode(start)
		watch.prints("earlier events are missing")
		watch.prints("up +a@127.0.0.1")
		watch.stop(syscall.SIGINT)
	})
}

// TestTop shows that `gonode top` lists the busiest processes of an Erlang node.
func TestTop(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		eval(t, a, "true", "register(spinner, spawn(fun() -> (fun Loop(N) -> Loop(N + 1) end)(0) end))")
		eval(
			t, a, "true",
			"register(sleeper, spawn(fun() -> receive never -> ok end end)), [sleeper ! N || N <- lists:seq(1, 50)], true",
		)
		eval(t, a, "true", "register(mailer, spawn(fun() -> Mail = binary:copy(<<0>>, 9000000), Subject = binary:part(Mail, 0, 80), "+
			"receive never -> Subject end end))")
		top := c.gonode("top --interval 100ms -l 3 a@127.0.0.1")
		top.prints("a@127.0.0.1 +OTP " + c.release)
		top.prints("REDUCTIONS")
		top.prints("spinner")
		top.exits(0)
		c.verifyUses([]use{
			{"whoever keeps large binaries uses memory", "top -n 1 --interval 10ms --sort memory -l 1 -o json a@127.0.0.1", 0,
				`"name":"mailer"`},
			{"the longest queue is found", "top -n 1 --interval 10ms --sort messages -l 1 -o json a@127.0.0.1", 0, `"messages":50`},
		})
		eval(t, a, "true", "exit(whereis(spinner), kill)")
	})
}

// TestTopOnTerminal shows that `gonode top` draws on a terminal until the node ends, and then restores the screen.
func TestTopOnTerminal(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		// script runs a command on a terminal
		top := c.shell("script -qefc 'exec gonode top --interval 50ms a@127.0.0.1' /dev/null")
		for range 3 {
			top.prints("a@127.0.0.1.*OTP")
		}
		a.Kill()
		top.exits(3)
		require.Contains(t, top.stdout.String(), "\x1b[?25h\x1b[?1049l", "the cursor and the screen are restored")
	})
}
