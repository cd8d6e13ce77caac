//go:build linux

package run

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
)

// A port exits with its Erlang node, whatever its options are. A program that was put in the background keeps running.
func TestPortExitsWithItsErlangNode(t *testing.T) {
	programs := []struct {
		name, start string // in start, RUN stands for the command
		survives    bool
	}{
		{name: "stdio", start: `open_port({spawn, "RUN"}, [])`},
		{name: "nouse_stdio", start: `open_port({spawn, "RUN"}, [nouse_stdio])`},
		{name: "in", start: `open_port({spawn, "RUN"}, [in])`},
		{name: "only_3", start: `open_port({spawn, "RUN"}, [nouse_stdio, out])`},
		{name: "only_4", start: `open_port({spawn, "RUN"}, [nouse_stdio, in])`},
		{name: "wrapper", start: `open_port({spawn, "sh -c \"RUN; true\""}, [nouse_stdio])`},
		{name: "closed_port", start: `port_close(open_port({spawn, "RUN"}, [nouse_stdio]))`},
		{name: "background", start: `os:cmd("RUN > /dev/null 2>&1 &")`, survives: true},
		{name: "launcher", start: `open_port({spawn, "sh -c \"RUN &\""}, [nouse_stdio])`, survives: true},
		{name: "job", start: `open_port({spawn, "sh -c \"RUN & wait\""}, [])`, survives: true},
		{name: "nohup", start: `open_port({spawn, "nohup RUN < /dev/null > /dev/null 2>&1"}, [])`, survives: true},
	}
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		var starts []string
		for _, p := range programs {
			// The shell records its process ID, and then becomes the program.
			script := filepath.Join(c.Sockets, p.name+".sh")
			text := fmt.Sprintf("echo $$ > $0.pid; exec gonode run --name %s@127.0.0.1 --log-level off\n", p.name)
			require.NoError(t, os.WriteFile(script, []byte(text), 0o600))
			starts = append(starts, strings.ReplaceAll(p.start, "RUN", "sh "+script))
		}
		pid := func(name string) int {
			text, _ := os.ReadFile(filepath.Join(c.Sockets, name+".sh.pid"))
			pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
			return pid
		}
		erl := c.Shell(fmt.Sprintf("exec erl -noinput %s -eval '%s, timer:sleep(infinity).' > /dev/null 2>&1", lightBEAM, strings.Join(starts, ", ")))
		t.Cleanup(func() {
			for _, p := range programs {
				if pid := pid(p.name); isRunning(pid) {
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
			}
		})
		harness.Eventually(t, "all programs have started", func() bool {
			return len(strings.Fields(harness.Registered(t, c))) == len(programs)
		})

		require.NoError(t, erl.Cmd.Process.Kill())
		for _, p := range programs {
			if !p.survives {
				harness.Eventually(t, p.name+" has exited", func() bool { return !isRunning(pid(p.name)) })
			}
		}
		for _, p := range programs {
			if p.survives {
				c.Gonode("ping " + p.name + "@127.0.0.1").Exits(0)
			}
		}
	})
}
