package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// runAsRoot runs a script that has its own /run, TMPDIR and processes, and no XDG_RUNTIME_DIR, as under cron.
func runAsRoot(c *harness.Cluster, script string) *harness.Program {
	c.T.Helper()
	p := c.Shell(`exec unshare --mount --pid --fork --kill-child sh -ec '
		mount -t tmpfs run /run
		mkdir -p /run/user/0 /run/tmp
		export TMPDIR=/run/tmp
		unset XDG_RUNTIME_DIR
		` + script + `'`)
	p.Exits(0)
	return p
}

func TestCommandsFindNodeWithOtherRuntimeDirectory(t *testing.T) {
	needs.Hosts(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		const cron, login = "", "XDG_RUNTIME_DIR=/run/user/0"
		for _, env := range []struct{ name, node, command string }{{"cron", cron, login}, {"login", login, cron}} {
			name := env.name + "@127.0.0.1"
			p := runAsRoot(c, env.node+` gonode run --name `+name+` > /dev/null 2>&1 &
				ask() { `+env.command+` gonode "$@"; }
				ask wait --name `+name+` --timeout 1m
				ask members --name `+name+` -o name
				ask members || echo "members: $?"
				ask explain a@127.0.0.1 || echo "explain: $?"
				ask wait --timeout 100ms || echo "wait: $?"`)
			require.Contains(t, p.Stdout.String(), name+"\nmembers: 2\nexplain: 3\nwait: 6\n")
			for _, command := range []string{"members", "explain", "wait"} {
				require.Regexp(t, "gonode: "+command+".* a different XDG_RUNTIME_DIR: "+name+"\nhint: choose one with --name", p.Stderr.String())
			}
		}
	})
}

func TestRootRefusesTemporaryDirectoryOfOtherUser(t *testing.T) {
	needs.Hosts(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		p := runAsRoot(c, `gonode run --name first@127.0.0.1 > /dev/null 2>&1 &
			gonode wait --timeout 1m
			chown -R 1000 $TMPDIR/gonode-0
			gonode members || echo "members: $?"
			XDG_RUNTIME_DIR=/run/user/0 gonode members --name first@127.0.0.1 || echo "after a login: $?"
			gonode run --name second@127.0.0.1 > /dev/null 2> /run/log &
			gonode wait second@127.0.0.1 --timeout 1m > /dev/null
			until grep "belongs to another user" /run/log; do sleep 0.1; done
			ls $TMPDIR/gonode-0`)
		require.Contains(t, p.Stdout.String(), "members: 2\nafter a login: 3\n")
		require.Contains(t, p.Stdout.String(), "first@127.0.0.1.sock")
		require.NotContains(t, p.Stdout.String(), "second@127.0.0.1.sock")
	})
}

// The test uses systemd's own cleanup, with an age that every file exceeds.
func TestSocketsSurviveCleanupOfTemporaryFiles(t *testing.T) {
	needs.Hosts(t)
	needs.Systemd(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		p := runAsRoot(c, `gonode run --name go@127.0.0.1 --http unix:$TMPDIR/http.sock > /dev/null 2>&1 &
			gonode wait --timeout 1m
			gonode wait --timeout 1m --http unix:$TMPDIR/http.sock
			touch $TMPDIR/old
			echo "e $TMPDIR - - - 0" | systemd-tmpfiles --clean -
			test ! -e $TMPDIR/old
			gonode members -o name
			gonode members -o name --http unix:$TMPDIR/http.sock`)
		require.Contains(t, p.Stdout.String(), "go@127.0.0.1\ngo@127.0.0.1\n")
	})
}
