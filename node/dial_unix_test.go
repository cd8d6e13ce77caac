//go:build unix

package node

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/testkit/freeport"
	"gonode/internal/util/advice"
)

// The test isn't parallel, because the limit applies to the whole process.
func TestDialNamesLimitOnOpenFiles(t *testing.T) {
	direct := start(t, "direct@127.0.0.1", 0, func(c *Config) { c.EPMD = epmd.None })
	withEPMD := start(t, "asks@127.0.0.1", 0, func(c *Config) {
		c.EPMD = epmd.None
		c.Resolve = ResolveEPMD(epmd.Client{Port: freeport.Get()})
	})
	_, err := net.LookupHost("localhost") // a resolver that can't read its configuration reports "no such host"
	require.NoError(t, err)
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: limit.Max}))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)

	for _, c := range []struct {
		step string
		from *Node
		peer string
	}{
		{"the lookup of epmd's host", withEPMD, "a@db.invalid"},
		{"epmd", withEPMD, "a@127.0.0.1"},
		{"the lookup of the node's host", direct, "a@db.invalid"},
		{"the node's port", direct, "a@127.0.0.1"},
	} {
		t.Run(c.step, func(t *testing.T) {
			err := c.from.Connect(testContext(t), c.peer)
			require.Error(t, err)
			cause, remedy := advice.Split(err)
			require.Contains(t, cause, "too many open files")
			require.Contains(t, remedy, "ulimit -n")
			require.NotRegexp(t, "DNS|firewall|be reached", cause+remedy)
		})
	}
}
