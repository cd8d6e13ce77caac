package run

import (
	"fmt"
	"syscall"
	"testing"

	"gonode/integration/harness"
)

func TestRunConnectsPrintsEventsAndStopsOnSIGTERM(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		run := c.Gonode("run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1")
		run.Prints("up +a@127.0.0.1")
		harness.EvalWithin(t, a, "['go@127.0.0.1']", "nodes(connected)")
		a.Kill()
		run.Prints("down +a@127.0.0.1 connection_closed")

		b := c.Beam("b")
		run.Prints("up +b@127.0.0.1")
		harness.EvalWithin(t, b, "['go@127.0.0.1']", "nodes(connected)")
		run.Stop(syscall.SIGTERM)
		harness.EvalWithin(t, b, "[]", "nodes(connected)")
	})
}

// TestEPMDCommands runs the epmd commands against Erlang's epmd, and checks that a name can't be registered twice.
func TestEPMDCommands(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.VerifyUsages([]harness.Usage{
			{"epmd names lists the nodes", "epmd names", 0, fmt.Sprintf("name a at port %d", a.DistPort(t))},
			{"discover finds the nodes of a host", "discover --strategy epmd --hosts 127.0.0.1 -o name", 0, "a@127.0.0.1"},
			{"ping answers", "ping a@127.0.0.1", 0, "pong"},
			{"run refuses the name of another node", "run --name a@127.0.0.1", 4, "a@127.0.0.1"},
		})
	})
}
