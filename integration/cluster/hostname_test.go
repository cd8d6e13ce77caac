package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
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
		require.Regexp(t, `other@another-host can't be resolved.*\nhint: .*set --listen to :0`, log)
	})
}

// With "domain lan" in resolv.conf, erl -name shop becomes shop@desk.lan, a name that the DNS server doesn't have. The Go
// subscriber is the one with which the command prints events.
func TestFormsClusterOnMachineWithLocalDomain(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		h := newDNSHost(t, c.Release)
		h.write("resolv.conf", "nameserver "+dnsHostServer+"\ndomain lan")
		h.write("hosts", "127.0.0.1 localhost\n127.0.1.1 desk")
		onDesk := func(command string) *harness.Program {
			return h.cluster.Shell(fmt.Sprintf(`exec ip netns exec %s unshare --uts sh -ec '
				hostname desk
				mount --bind "%[2]s/resolv.conf" /etc/resolv.conf
				mount --bind "%[2]s/hosts" /etc/hosts
				exec env GODEBUG=netdns=go %s 2>&1'`, h.name(1), h.dir, command))
		}
		eval := func(want, expression string) {
			harness.Eventually(t, expression+" is "+want, func() bool {
				p := onDesk(`gonode eval shop@desk.lan --timeout 1m "` + expression + `"`)
				p.Exits(0)
				lines := strings.Split(strings.TrimSpace(p.Stdout.String()), "\n")
				return lines[len(lines)-1] == want // on a busy machine, the command first says that it is waiting
			})
		}
		const erl = `erl -noinput -setcookie $GONODE_COOKIE -eval "erlang:display(node())" `
		onDesk(erl + "-name shop -pa " + c.CompileErlangLibrary("testdata/caller.erl")).Prints(`shop@desk\.lan`)
		web := onDesk(erl + "-name web")
		web.Prints(`web@desk\.lan`)
		eval("ok", "caller:start(#{basename => gonode, connected => true})")

		g := onDesk("gonode run --strategy local-epmd --form")
		for range 2 {
			g.Prints(`\bup +(shop|web)@desk\.lan`)
		}
		eval("['web@desk.lan']", "nodes()")
		eval("{1,[]}", "caller:outcome()")

		web.Stop(syscall.SIGTERM)
		g.Prints(`\bdown +web@desk\.lan`)
		eval("{1,[{nodedown,'web@desk.lan'}]}", "caller:outcome()")
		require.Regexp(t, `this machine's name doesn't resolve.*host=desk\.lan`, g.Stdout.String())
	})
}

// Debian's hosts file maps the machine's name to 127.0.1.1. The namespace has no network yet.
func TestMachineNameListensOnAllInterfaces(t *testing.T) {
	needs.Hosts(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		hosts := filepath.Join(t.TempDir(), "hosts")
		require.NoError(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost box.test\n127.0.1.1 box.example.org box\n"), 0o644))
		const all, local = `(\[::\]|0\.0\.0\.0):`, `127\.0\.`
		for host, want := range map[string]string{"box": all, "box.example.org": all, "box.test": local, "localhost": local, "127.0.1.1": local} {
			p := c.Shell("exec unshare --map-root-user --mount --uts --net sh -ec 'hostname box; ip link set lo up; mount --bind " + hosts +
				" /etc/hosts; exec gonode run --epmd embedded --name go@" + host + "'")
			harness.Eventually(t, "the node has started", func() bool { return strings.Contains(p.Stderr.String(), "node started") })
			p.Stop(syscall.SIGTERM)
			require.Regexp(t, `node started.*address=`+want, p.Stderr.String(), host)
		}
	})
}

// web1 is an alias, and not this machine's name.
func TestNodeSaysIfItsHostNameMakesItLocal(t *testing.T) {
	needs.Hosts(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		hosts := filepath.Join(t.TempDir(), "hosts")
		require.NoError(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost\n127.0.1.1 web1\n"), 0o644))
		for args, isLogged := range map[string]bool{
			"--name a@web1":                      true,
			"--name b@web1 --listen 127.0.1.1:0": false,
			"--name c@localhost":                 false,
			"--name d@127.0.1.1":                 false,
		} {
			p := c.Shell("exec unshare --map-root-user --mount sh -ec 'mount --bind " + hosts + " /etc/hosts; exec gonode run " + args + "'")
			harness.Eventually(t, "the node has started", func() bool { return strings.Contains(p.Stderr.String(), "node started") })
			p.Stop(syscall.SIGTERM)
			log := p.Stderr.String()
			require.Regexp(t, `node started.*address=127\.0\.`, log)
			require.NotContains(t, log, "WARN")
			if isLogged {
				require.Regexp(t, `other machines can't connect.*web1 resolves to 127\.0\.1\.1.*set --listen to :0`, log)
			} else {
				require.NotContains(t, log, "other machines")
			}
		}
	})
}
