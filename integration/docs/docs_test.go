package docs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/freeport"
)

// testedElsewhere lists the code blocks that other tests run. Each key is a prefix of "PAGE LANGUAGE SECTION".
var testedElsewhere = map[string]string{
	"README.md elixir":                       "TestReadme",
	"README.md sh Install":                   "TestReadme, and TestPublishingStepsWork in integration/release",
	"README.md console":                      "TestReadmeEvents",
	"README.md erlang":                       "TestReadmeEvents",
	"docs/getting-started.md":                "TestGettingStarted",
	"docs/events.md elixir":                  "TestEventsDocSnippetsRun",
	"docs/events.md erlang":                  "TestEventsDocSnippetsRun",
	"docs/calling-go.md console":             "TestFirstExampleInCallingGoDocWorks",
	"docs/calling-go.md elixir":              "TestFirstExampleInCallingGoDocWorks",
	"docs/waiting.md elixir":                 "TestCallInWaitingDocWorks in integration/cluster",
	"docs/troubleshooting.md erlang":         "TestSplitWithLateJoinersOnBothSidesIsRepaired in integration/inspect",
	"docs/migrating.md":                      "TestMigrationGuide",
	"docs/erlang.md":                         "TestErlangDocWorks",
	"docs/streams.md elixir":                 "TestGeneratedClientUploads",
	"docs/stream-protocol.md erlang":         "TestErlangStreamExamplesInManualWork",
	"docs/calling-beam.md console":           "TestFirstSectionOfCallingBeamDocWorks",
	"docs/routing.md":                        "TestRoutingDocWorks and TestRoutingDocQuotesExample",
	"docs/inspecting.md dockerfile":          "integration/compose",
	"docs/deployment.md sh Your own program": "TestStepsInTestingDocWork",
	"docs/deployment.md sh systemd":          "integration/compose and integration/release",
	"docs/testing.md console":                "TestStepsInTestingDocWork",
	"docs/testing.md elixir":                 "TestExUnitSetup",
	"docs/testing.md sh":                     "TestStepsInTestingDocWork",
	"docs/mix.md":                            "TestMixExample and TestCommandsInMixDocWork in integration/run",
	"docs/pools.md":                          "TestPoolsDocWorks",
	"docs/performance.md erlang":             "TestCallerCanSetDelaySendAsInManual",
	"docs/tls.md erlang Setup":               "TestTLSGuide",
	"docs/tls.md sh Setup":                   "TestTLSGuide",
	"CHANGELOG.md sh":                        "TestPublishingStepsWork in integration/release",
	"integration/release/README.md sh":       "TestPublishingStepsWork in integration/release",
}

// notRun lists the commands that this test can't run. Each key is a command prefix, and its value is the reason.
var notRun = map[string]string{
	"go run ./examples/geo":            "TestReadme builds and runs it",
	"GONODE_TEST=":                     "a test that takes minutes",
	"mix gonode.gen ":                  "needs a Mix project, which integration/run has",
	"gonode client ":                   "TestGeneratedModules runs it with the service",
	"gonode eval app@127.0.0.1 'Node.": "needs a node with Elixir",
	"gonode doctor --kubernetes":       "needs the API of Kubernetes, which integration/kubernetes has",
	"kubectl ":                         "needs a Kubernetes cluster; integration/kubernetes creates the same objects",
	"docker ":                          "needs Docker; integration/compose and integration/release run the image",
	"apt install ":                     "needs root; integration/release installs the package",
	"install ":                         "needs root; integration/release installs the package",
	"systemctl ":                       "needs systemd as in integration/release",
	"export GONODE_COOKIE=$(openssl ":  "belongs to a Compose command; integration/compose runs both",
	"integration/otp.sh ":              "downloads Erlang",
}

// TestDocumentation runs the commands in the documentation and in gonode's help, and checks the configuration examples.
// Anything that it doesn't run must be listed above.
func TestDocumentation(t *testing.T) {
	needs.Docs(t)
	needs.JQ(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		s := newFixture(t, c)
		done := map[string]bool{}
		var foreign []string
		listed := func(list map[string]string, text string) bool {
			for prefix := range list {
				if strings.HasPrefix(text, prefix) {
					done[prefix] = true
					return true
				}
			}
			return false
		}
		try := func(commands []string) {
			for _, command := range commands {
				if listed(notRun, command) || done[command] {
					continue
				}
				done[command] = true
				if foreignCall.MatchString(command) {
					foreign = append(foreign, command)
				} else {
					s.enter(command)
				}
			}
		}
		try(s.examples())
		for _, page := range pages(t) {
			for _, code := range manual.Snippets(harness.ReadFile(t, page)) {
				where := page + " " + code.Language + " " + code.Section
				if listed(testedElsewhere, where) {
					continue
				}
				// TestGoSnippetsCompile covers the Go blocks.
				require.Contains(t, []string{"", "console", "go", "sh", "yaml"}, code.Language, "no test runs the code in %s", where)
				try(code.Commands())
				if code.Language == "yaml" && !code.IsManifest() { // integration/kubernetes checks manifests
					s.write("page.yaml", s.names.Replace(code.Text))
					s.enter("gonode config check -f page.yaml")
				}
			}
		}
		// The command for a local clone isn't in a code block. It must be all that a build needs.
		n := harness.Newcomer{C: c}
		succeeds(&n, n.Run("cd "+moduleBesideClone(t, &n)+" && go list -deps ."))

		t.Run("OnlySyntaxOfCallsToOtherSoftware", func(t *testing.T) {
			require.NotEmpty(t, foreign)
			for _, command := range foreign {
				p := s.start(s.names.Replace(command))
				harness.Eventually(t, command+" exits", p.Ended)
				require.Contains(t, p.Stderr.String(), "hint: the node exports no function", command)
			}
		})
		for _, list := range []map[string]string{testedElsewhere, notRun} {
			for prefix := range list {
				require.True(t, done[prefix], "the documentation has no %s any more", prefix)
			}
		}
	})
}

// pages returns the paths of all documentation pages.
func pages(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../../docs/*.md")
	require.NoError(t, err)
	list := []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "integration/README.md", "integration/release/README.md"}
	for _, file := range files {
		list = append(list, "docs/"+filepath.Base(file))
	}
	return list
}

// fixture is a cluster in which the documented commands work: three Erlang nodes, and a Go node that is connected to
// them.
type fixture struct {
	c     *harness.Cluster
	dir   string // working directory of the commands
	port  string // HTTP port of the Go node
	spare string // a port for another epmd
	names *strings.Replacer
}

// foreignCall matches the commands that call functions of RabbitMQ, ejabberd, EMQX or Elixir, which the fixture lacks.
var foreignCall = regexp.MustCompile(`gonode call \S+ (rabbit|ejabberd|emqx|[A-Z])`)

// startProcesses is Erlang code that starts the processes that the examples use.
const startProcesses = `gonode_test:recorder(worker),
	register(counter, spawn(fun() -> receive {'$gen_call', From, get} -> gen_server:reply(From, 1) end end))`

func newFixture(t *testing.T, c *harness.Cluster) *fixture {
	t.Helper()
	secret := func(o *beam.Options) { o.Cookie = "secret" }
	a := c.Beam("a", secret)
	harness.Eval(t, a, "true", startProcesses)
	for _, name := range []string{"b", "c"} {
		c.Beam(name, secret)
		harness.Eval(t, a, "pong", "net_adm:ping('%s@127.0.0.1')", name)
	}
	root, err := filepath.Abs(harness.Root)
	require.NoError(t, err)
	dns := dnstest.Start(t, "shop.internal. 30 IN A 127.0.0.1", "app.internal. 30 IN A 127.0.0.1")
	spare := freeport.Get()
	t.Cleanup(func() { // stops the spare epmd if the test fails between "serve --daemon" and "stop"
		_ = (&epmd.Client{Port: spare}).Kill(context.Background(), "127.0.0.1")
	})
	s := &fixture{c: c, dir: t.TempDir(), port: fmt.Sprint(freeport.Get()), spare: fmt.Sprint(spare)}
	s.names = strings.NewReplacer(
		"rabbit@db1", "a@127.0.0.1", "rabbit@$HOSTNAME", "a@127.0.0.1", "ejabberd@localhost", "a@127.0.0.1",
		"config/runtime.exs > gonode.yaml", "runtime.exs > imported.yaml",
		"rabbit@$(hostname -s)", "a@127.0.0.1", "map@$(hostname -s)", "map@127.0.0.1", "shop@10.0.0.7", "a@127.0.0.1",
		"app@127.0.0.1", "a@127.0.0.1", "shop@127.0.0.1", "a@127.0.0.1", "$EMQX_NODE__NAME", "a@127.0.0.1", "$RELEASE_NODE",
		"a@127.0.0.1",
		"10.1.2.3", "127.0.0.1", "10.1.2.4", "127.0.0.1", "10.1.2.5", "127.0.0.1",
		"db1.example.org", "127.0.0.1", "db2.example.org", "127.0.0.1", "db3.example.org", "127.0.0.1",
		"--strategy dns", "--strategy dns -O server="+dns.Addr(), "discover --listen", "discover --listen -O interfaces=lo",
		"kubernetes-dns -O", "kubernetes-dns -O server="+dns.Addr()+" -O",
		"kubernetes-dns-srv -O", "kubernetes-dns-srv -O server="+dns.Addr()+" -O",
		"go@10.1.2.3 --strategy gossip", "go@127.0.0.1 --strategy gossip -O interfaces=lo",
		"https://inventory.example.org", "http://127.0.0.1:1", "$SLACK_WEBHOOK_URL", "http://127.0.0.1:1",
		"4370", fmt.Sprint(a.DistPort(t)), ":9100", "127.0.0.1:0", "https://hooks.example.org", "http://127.0.0.1:1",
		"rbac -f /etc/gonode.yaml", "rbac -f pods.yaml", "rbac --config FILE", "rbac -f pods.yaml", " FILE", " gonode.yaml",
		"--tls-optfile FILE", "--tls-optfile ssl_dist.conf", "/etc/gonode.yaml", "gonode.yaml",
		"/etc/gonode/", "", "/etc/systemd/system/", "", "deploy/", root+"/deploy/", `${fpath[1]}/`, "", "kubectl apply -f -",
		"cat",
		"-c 1000", "-c 10", "--interval 10s", "--interval 10ms", "--for 1m", "--for 10ms", "--for 30s", "--for 3m",
		"--timeout 60s", "--timeout 3m",
	)
	s.write("gonode.yaml", "topologies: {pods: {strategy: epmd, hosts: [a@127.0.0.1]}}\n")
	s.write("pods.yaml", "topologies: {pods: {strategy: kubernetes, selector: app=shop}}\n")
	s.write("runtime.exs", "import Config\nconfig :libcluster, topologies: [shop: [strategy: Cluster.Strategy.Gossip]]\n")
	s.write("hook.secret", "a secret of 24 characters")
	s.write("body.json", "{}")
	s.write("gossip.secret", "secret")
	s.write("cookie", "secret")
	s.write("ssl_dist.conf", "[{client, [{verify, verify_none}]}].\n")
	require.NoError(t, os.MkdirAll(filepath.Join(s.dir, ".config/fish/completions"), 0o700))
	s.start("gonode run --hidden --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1,c@127.0.0.1 --http " + s.port)
	s.enter("gonode wait --members 3")
	return s
}

// write writes a file to the commands' working directory.
func (s *fixture) write(name, text string) {
	s.c.T.Helper()
	require.NoError(s.c.T, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// start starts a command. Its environment makes long-running commands exit early where possible, and extends timeouts
// for a busy machine.
func (s *fixture) start(command string) *harness.Program {
	s.c.T.Helper()
	return s.c.Shell(command, func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args[0], cmd.Dir = "/bin/bash", "bash", s.dir
		cmd.Env = append(cmd.Env, "HOME="+s.dir, "GONODE_COOKIE=secret",
			"EMQX_NODE__COOKIE=secret",
			"GONODE_INTERVAL=10ms", "GONODE_FOR=10ms", "GONODE_DEMO_FOR=10ms", "GONODE_TIMEOUT=3m", "GONODE_STEP_TIMEOUT=3m")
	})
}

// endless matches commands that run until they are interrupted, and print something once they are running.
var endless = regexp.MustCompile(`gonode (run|open|members .*-w|top .*ndjson|epmd serve)`)

// enter runs a documented command with this test's names, ports and files substituted, and requires that it succeeds.
func (s *fixture) enter(command string) {
	s.c.T.Helper()
	line, port := s.names.Replace(command), s.port
	if regexp.MustCompile("gonode (run|open) ").MatchString(line) { // avoid a conflict with the node that is already running
		line, port = strings.ReplaceAll(line, "go@", "new@"), fmt.Sprint(freeport.Get())
	}
	if strings.Contains(line, "gonode epmd s") { // matches "epmd serve" and "epmd stop"
		line = "ERL_EPMD_PORT=" + s.spare + " " + line
	}
	p := s.start(strings.ReplaceAll(line, "9140", port))
	if endless.MatchString(command) {
		harness.Eventually(s.c.T, command+" works", func() bool {
			return p.Ended() || p.Stdout.String() != "" ||
				regexp.MustCompile("node started|epmd listens").MatchString(p.Stderr.String())
		})
		_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	}
	p.Exits(0)
}

// examples returns the examples from the --help output of every command listed in docs/commands.md.
func (s *fixture) examples() []string {
	s.c.T.Helper()
	var list []string
	for _, m := range regexp.MustCompile("`(gonode [a-z ]+)` \\|").FindAllStringSubmatch(harness.ReadFile(s.c.T, "docs/commands.md"), -1) {
		help := s.start(m[1] + " --help")
		help.Exits(0)
		_, text, _ := strings.Cut(help.Stdout.String(), "\nExamples:\n")
		text, _, _ = strings.Cut(text, "\n\n")
		require.NotEmpty(s.c.T, text, "%s has examples", m[1])
		list = append(list, manual.Snippet{Language: "sh", Text: text}.Commands()...)
	}
	require.NotEmpty(s.c.T, list)
	return list
}
