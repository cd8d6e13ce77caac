package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// If the machine's own name doesn't resolve, Go nodes and commands reach nodes with short names as Erlang nodes do.
func TestOwnHostNameNeedNotResolve(t *testing.T) {
	needs.Hosts(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		mac := c.Shell("exec " + harness.Root + `/integration/mac.sh unshare --pid --fork --kill-child sh -ec '
			host=$(hostname -s)
			erl -sname shop -setcookie $GONODE_COOKIE -noinput &
			gonode wait shop@$host --timeout 1m
			gonode run --name go@$host --strategy local-epmd &
			gonode wait go@$host --timeout 1m
			gonode eval shop "net_adm:ping(list_to_atom(\"go@$host\"))" --timeout 1m
			gonode doctor shop@$host --step-timeout 1m --timeout 10m
			! gonode run --name other@another-host'`)
		mac.Exits(0)
		require.Contains(t, mac.Stdout.String(), "pong")
		log := mac.Stderr.String()
		require.Contains(t, log, "this machine's name doesn't resolve")
		require.Regexp(t, `node started.*address=(\[::\]|0\.0\.0\.0):`, log, "the node listens on all interfaces")
		require.Contains(t, log, "other@another-host can't be resolved")
	})
}
