package cluster

import (
	"strings"
	"testing"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// watch.erl must exit when its timeout expires, even if other hidden nodes such as health checks keep connecting. It must
// also exit as soon as the Go node disconnects. Otherwise, its processes would accumulate on the Erlang node.
func TestFormWatcherExitsOnTimeoutOrDisconnect(t *testing.T) {
	needs.Long(t)
	var program string
	for _, file := range []string{
		"otp/evaluate/kernel", "otp/evaluate/await", "otp/evaluate/greeted", "otp/evaluate/members", "cluster/ask/identity", "cluster/ask/watch",
	} {
		program += harness.ReadFile(t, "internal/"+file+".erl")
	}
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.Beam("b")
		c.Beam("c")
		watch := "fun(Self, Limit, Version) ->\n" + strings.TrimSuffix(strings.TrimSpace(program), ".") + "\nend"
		harness.Eval(t, a, "normal", "gonode_watcher:exit_reason(%s, 1000, stay)", watch)
		harness.Eval(t, a, "normal", "gonode_watcher:exit_reason(%s, 60000, disconnect)", watch)
	})
}
