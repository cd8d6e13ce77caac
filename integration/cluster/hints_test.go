package cluster

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/internal/testkit/freeport"
)

// hintOf runs a shell command until it prints or logs a hint that matches pattern. It returns the first submatch.
func hintOf(c *harness.Cluster, command, pattern string) string {
	c.T.Helper()
	p := c.Shell(strings.Replace(command, "gonode ", "exec gonode ", 1))
	hint := regexp.MustCompile(`hint(?:: |=").*?` + pattern)
	harness.Eventually(c.T, command+" prints a hint", func() bool { return p.Ended() || hint.MatchString(p.Stderr.String()) })
	_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	<-p.Done
	match := hint.FindStringSubmatch(p.Stderr.String())
	require.NotNil(c.T, match, "%s printed:\n%s", command, &p.Stderr)
	return match[1]
}

// connects runs a gonode ping or gonode run command line, and requires that it connects to a node called shop.
func connects(c *harness.Cluster, command string) {
	c.T.Helper()
	p := c.Shell(strings.Replace(command, "gonode ", "exec gonode ", 1))
	p.Prints(`(pong from|up +) shop@`)
	_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	<-p.Done
}

// TestFollowingErrorHintsFixesCommonMistakes makes each mistake, follows the hint, and requires that the nodes then connect.
func TestFollowingErrorHintsFixesCommonMistakes(t *testing.T) {
	needs.Long(t)
	const (
		ping = "gonode ping --timeout 2m "
		run  = "gonode run --strategy local-epmd "
	)
	named := func(name string) func(*beam.Options) { return func(o *beam.Options) { o.Name = name } }
	mistakes := map[string]func(*testing.T, *harness.Cluster){
		"wrong or missing cookie": func(t *testing.T, c *harness.Cluster) {
			c.Beam("shop")
			file := certtest.New(t).Write("cookie", harness.Cookie)
			for _, mistake := range []string{"export GONODE_COOKIE=wrong; ", "export GONODE_COOKIE= XDG_CONFIG_HOME= HOME=" + t.TempDir() + "; "} {
				for _, command := range []string{mistake + ping + "shop", mistake + run} {
					connects(c, command+" "+hintOf(c, command, `cookie with (--\S+)`)+" "+file)
				}
			}
		},
		"node is not running": func(_ *testing.T, c *harness.Cluster) {
			hintOf(c, ping+"shop", `(start the node)`)
			c.Beam("shop")
			connects(c, ping+"shop")
		},
		"epmd on another port": func(_ *testing.T, c *harness.Cluster) {
			c.Beam("shop")
			variable := hintOf(c, fmt.Sprintf("export ERL_EPMD_PORT=%d; %sshop", freeport.Get(), ping), `the same (\w+)`)
			connects(c, fmt.Sprintf("export %s=%d; %sshop", variable, c.EPMD.Port, ping))
		},
		"cluster without epmd": func(t *testing.T, c *harness.Cluster) {
			needs.Loopbacks(t)
			port := fmt.Sprint(freeport.Get())
			c.Beam("shop", named("shop@127.0.0.2"), func(o *beam.Options) {
				o.EPMDPort, o.Args = freeport.Get(), []string{"-erl_epmd_port", port}
			})
			command := ping + "shop@127.0.0.2"
			connects(c, command+" "+hintOf(c, command, `its port with (--\S+)`)+" "+port)
			command = "gonode run --name go@127.0.0.1 --strategy epmd --hosts shop@127.0.0.2"
			connects(c, command+" "+hintOf(c, command, `use (--.*:)PORT`)+port)
		},
		"long name among short ones": func(_ *testing.T, c *harness.Cluster) {
			c.Beam("shop", named("shop@localhost"))
			connects(c, run+hintOf(c, run, `use (--name [^"\s]+)`))
		},
		"short name among long ones": func(_ *testing.T, c *harness.Cluster) {
			c.Beam("shop")
			connects(c, run+hintOf(c, run+"--name go@localhost", `use (--name [^"\s]+)`))
			connects(c, ping+"shop "+hintOf(c, ping+"shop@127.0.0.1 --name me@localhost", `use (--name \S+)`))
		},
		"flags of erl": func(_ *testing.T, c *harness.Cluster) {
			c.Beam("shop")
			connects(c, run+hintOf(c, run+"--name go", `use (--name \S+)`))
			connects(c, run+hintOf(c, run+"-name go", `use (--name \S+)`))
			connects(c, "export GONODE_COOKIE=; "+run+hintOf(c, run+"-setcookie x", `use (--\w+)`)+" "+harness.Cookie)
		},
		"only the node uses TLS": func(t *testing.T, c *harness.Cluster) {
			optfile := optfileFor(certtest.New(t))
			c.Beam("shop", harness.OverTLS(optfile))
			for _, command := range []string{ping + "shop@127.0.0.1", run} {
				if c.Release == "23" { // it closes the connection without a TLS alert, so TLS is only one of the possible causes
					hintOf(c, command, `(uses TLS)`)
					connects(c, command+" --tls-optfile "+optfile)
					continue
				}
				connects(c, command+" "+hintOf(c, command, `ssl_dist_optfile with (--[\w-]+)`)+" "+optfile)
			}
		},
		"only the command uses TLS": func(t *testing.T, c *harness.Cluster) {
			c.Beam("shop")
			hintOf(c, "gonode ping shop@127.0.0.1 --tls-optfile "+optfileFor(certtest.New(t)), `(omit --tls-optfile)`)
			connects(c, ping+"shop@127.0.0.1")
		},
		"host name does not resolve": func(_ *testing.T, c *harness.Cluster) {
			b := c.Beam("shop", named("shop@container-")) // an invalid DNS name, so the lookup fails without querying a server
			name := hintOf(c, run, `full name to (\S+)`)
			b.Halt()
			c.Beam("shop", named(name))
			connects(c, run)
		},
		"loopback name on another host": func(t *testing.T, c *harness.Cluster) {
			port := freeUDPPort(t)
			elsewhere := harness.NewCluster(t, c.Release).Beam("shop")
			harness.Eval(t, elsewhere, "ok", "gonode_gossip:start(#{port => %d, interface => {127, 0, 0, 1}, interval => 100, connect => false})", port)
			hintOf(c, fmt.Sprintf("gonode run --strategy gossip -O interfaces=127.0.0.1 -O port=%d", port), `(rename that node to shop@HOST)`)
		},
	}
	for name, mistake := range mistakes {
		t.Run(name, func(t *testing.T) { harness.OneRelease(t, mistake) })
	}
}

// optfileFor writes TLS options for nodes on 127.0.0.1.
func optfileFor(ca *certtest.Authority) string {
	cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
	options := fmt.Sprintf("{certfile, %q}, {keyfile, %q}, {cacertfile, %q}, {verify, verify_peer}", cert, cert, ca.File)
	return harness.Optfile(ca, options, options)
}
