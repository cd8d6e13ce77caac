package compose

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/manual"
)

// amqpPort is RabbitMQ's client port. Each container publishes it on a free port of this host.
const amqpPort = "5672"

// server is a container that runs a server, such as RabbitMQ, and has gonode installed. Its name is also its host name.
type server struct {
	s    *stack
	name string
}

// sh runs a shell script in the container.
func (v server) sh(script string) (string, error) {
	return v.s.run("docker", "exec", v.name, "sh", "-c", script)
}

// succeeds waits until a shell script succeeds.
func (v server) succeeds(t *testing.T, script string) {
	t.Helper()
	eventually(t, script, func() bool { _, err := v.sh(script); return err == nil })
}

// servers starts a container for each command line, all on one network. The image is built as described in
// docs/inspecting.md, by copying gonode into the servers' image.
func servers(t *testing.T, s *stack, lines ...string) []server {
	t.Helper()
	return serversFrom(t, s, "gonode-servers", lines...)
}

// serversFrom is like servers, but uses another base image from images.sh.
func serversFrom(t *testing.T, s *stack, image string, lines ...string) []server {
	t.Helper()
	dockerfile := filepath.Join(t.TempDir(), "Dockerfile")
	text := strings.Replace(manual.Blocks(healthPage(t), "dockerfile")[0], "FROM rabbitmq:4", "FROM "+image, 1)
	require.NoError(t, os.WriteFile(dockerfile, []byte(text), 0o600))
	s.docker(t, "build", "-q", "-t", s.project, "-f", dockerfile, filepath.Dir(dockerfile))
	s.docker(t, "network", "create", s.project)
	all := make([]server, len(lines))
	for i, line := range lines {
		all[i] = server{s, fmt.Sprintf("%s-%d", s.project, i)}
		all[i].start(t, line)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, v := range all {
			out, err := exec.Command("docker", "logs", "--tail", "40", v.name).CombinedOutput()
			t.Logf("%s printed (%v):\n%s", v.name, err, out)
		}
	})
	return all
}

// start starts the container, with an empty disk.
func (v server) start(t *testing.T, line string) {
	t.Helper()
	v.s.docker(t, "run", "-d", "--name", v.name, "--hostname", v.name, "--network", v.s.project,
		"-p", "127.0.0.1::"+amqpPort, v.s.project, "sh", "-c", line)
}

// healthPage returns docs/inspecting.md.
func healthPage(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/inspecting.md")
	require.NoError(t, err)
	return string(text)
}

// recipes returns the shell commands in docs/inspecting.md that query a node. probes lists all of them, and table maps each
// of the server's own commands to its gonode replacement.
func recipes(t *testing.T, node string) (probes []string, table map[string]string) {
	t.Helper()
	page := healthPage(t)
	for _, s := range manual.Snippets(page) {
		if s.IsManifest() && strings.Contains(s.Text, node) {
			probes = s.Commands()
		}
	}
	table = map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\| `(.+?)` \\|$").FindAllStringSubmatch(page, -1) {
		if strings.Contains(row[2], " "+node+" ") || strings.HasSuffix(row[2], " "+node) {
			table[row[1]] = row[2]
			probes = append(probes, row[2])
		}
	}
	require.NotEmpty(t, table)
	return probes, table
}

// verifyRecipes checks that the commands in docs/inspecting.md succeed on a healthy node, and that repeating one adds no
// names to nodes(known). It returns the table of replacement commands.
func (v server) verifyRecipes(t *testing.T, node string) map[string]string {
	t.Helper()
	probes, table := recipes(t, node)
	must := func(line string) string {
		out, err := v.sh(line)
		require.NoError(t, err)
		return out
	}
	for _, probe := range probes {
		v.succeeds(t, probe)
	}
	for old, line := range table {
		must(old)
		must(line)
	}

	names := func() []string {
		return strings.Split(strings.Trim(must("gonode call "+node+" erlang nodes '[known]'"), "[]\n"), ",")
	}
	known := names()
	for range 10 {
		must(probes[0])
	}
	// The list may shrink, because the server forgets a name one minute after its last use.
	require.Subset(t, known, names(), "the server learns no new names; it may forget some")
	return table
}

// The test checks a healthy cluster, an alarm and a partition. It repairs the partition with the commands that gonode
// doctor prints.
func TestRabbitMQAlarmAndPartitionAreReported(t *testing.T) {
	s := newStack(t, "gonode", "gonode-servers")
	t.Parallel()
	start := fmt.Sprintf(`umask 077; echo monster > ~/.erlang.cookie; umask 022; mkdir -p /etc/rabbitmq
		printf 'cluster_formation.classic_config.nodes.%%s = rabbit@%s-%%s\n' 1 0 2 1 > /etc/rabbitmq/rabbitmq.conf
		RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-kernel net_ticktime 4" exec rabbitmq-server`, s.project)
	nodes := servers(t, s, start, start)
	const node = "rabbit@$HOSTNAME"
	for _, v := range nodes {
		v.awaitBoot(t, node, "rabbit is_booted")
	}
	table := nodes[0].verifyRecipes(t, node)
	nodes[0].requireFindings(t, node) // no problems

	s.docker(t, "network", "disconnect", s.project, nodes[1].name)
	for _, v := range nodes {
		v.succeeds(t, "grep -q 'down: net_tick_timeout' /var/log/rabbitmq/*")
	}
	s.docker(t, "network", "connect", s.project, nodes[1].name)
	nodes[0].succeeds(t, "rabbitmqctl set_vm_memory_high_watermark 0")
	nodes[0].succeeds(t, table["rabbitmq-diagnostics check_alarms"]+" > /dev/null; test $? = 6")
	nodes[0].requireFindings(t, node, "RabbitMQ is split: ", "is blocking all publishers: it is low on memory")

	nodes[0].succeeds(t, "rabbitmqctl set_vm_memory_high_watermark 0.4")
	nodes[0].applyRemedy(t, node, "split")
	for _, v := range nodes {
		v.succeeds(t, `rabbitmqctl await_online_nodes 2 && rabbitmqctl cluster_status --formatter json | grep -F '"partitions":{}'`)
	}
}

// rabbitmqctl stop stops the plugins and the broker before it calls init:stop/0.
func TestRabbitMQStopIsCleanShutdown(t *testing.T) { eachServerImage(t, testRabbitMQStop) }

func testRabbitMQStop(t *testing.T, s *stack, image string) {
	v := serversFrom(t, s, image, `umask 077; echo monster > ~/.erlang.cookie; umask 022; mkdir -p /etc/rabbitmq
		echo '[rabbitmq_management].' > /etc/rabbitmq/enabled_plugins
		rabbitmq-server & exec sleep 3600`)[0]
	v.awaitBoot(t, "rabbit@$HOSTNAME", "rabbit is_booted")
	s.docker(t, "exec", "-d", v.name, "sh", "-c", "gonode run --name map@$HOSTNAME --hidden --strategy epmd --hosts rabbit@$HOSTNAME --http 8080")

	// The helper of watch.erl is the only query whose group leader is a local process.
	v.succeeds(t, `gonode eval rabbit@$HOSTNAME '[true || P <- processes(), proc_lib:translate_initial_call(P) =:= {gonode, query, 0},
		{_, Leader} <- [process_info(P, group_leader)], node(Leader) =:= node()]' | grep true`)
	v.succeeds(t, "rabbitmqctl stop")
	var members string
	eventually(t, "the broker has gone", func() bool {
		members, _ = v.sh("wget -qO- http://127.0.0.1:8080/members")
		return strings.Contains(members, v.name+" shut down") || strings.Contains(members, "is missing")
	})
	require.NotContains(t, members, "is missing")
}

// TestHealthChecksPassOnlyWhileEjabberdRuns checks that the documented commands succeed on a healthy node, and fail when
// ejabberd stops.
func TestHealthChecksPassOnlyWhileEjabberdRuns(t *testing.T) {
	s := newStack(t, "gonode", "gonode-servers")
	t.Parallel()
	v := servers(t, s, "exec ejabberdctl foreground")[0]
	table := v.verifyRecipes(t, "ejabberd@localhost")
	v.requireFindings(t, "ejabberd@localhost") // no problems
	v.succeeds(t, "gonode call ejabberd@localhost application stop '[ejabberd]'")
	v.succeeds(t, table["ejabberdctl status"]+" > /dev/null; test $? = 6")
}

// TestCallCommandUsesElixirSyntax checks that gonode call accepts Elixir's function syntax, and prints exceptions as
// Elixir does.
func TestCallCommandUsesElixirSyntax(t *testing.T) { eachServerImage(t, testElixir) }

func testElixir(t *testing.T, s *stack, image string) {
	v := serversFrom(t, s, image, "exec elixir --name app@127.0.0.1 --no-halt")[0]
	v.succeeds(t, "gonode ping app@127.0.0.1")
	v.requireFindings(t, "app@127.0.0.1") // no problems
	for line, want := range map[string]string{
		`String.upcase '["abc"]'`:                             `<<"ABC">>`,
		`String.upcase '["abc"]' --expect '"ABC"'`:            `<<"ABC">>`,
		`Elixir.String upcase '[<<"abc">>]'`:                  `<<"ABC">>`,
		`:lists.seq '[1, 3]'`:                                 `[1,2,3]`,
		`String.upcase '[]'; test $? = 7`:                     "gonode: call: ** (UndefinedFunctionError) function String.upcase/0 is undefined or private",
		`String.to_integer '["x"]'; test $? = 7`:              "gonode: call: ** (ArgumentError) errors were found at the given arguments:",
		`Kernel.throw '[1]'; test $? = 7`:                     "gonode: call: ** (throw) 1",
		`String upcase '["abc"]'; test $? = 7`:                "hint: the Elixir module is named Elixir.String; you can also write String.upcase",
		`String.upcase '["abc"]' --expect '"ab"'; [ $? = 6 ]`: "gonode: call: the result is not <<\"ab\">>",
	} {
		out, err := v.sh("gonode call app@127.0.0.1 " + line + " 2>&1")
		if strings.Contains(line, ";") {
			call, check, _ := strings.Cut(line, ";")
			out, err = v.sh("gonode call app@127.0.0.1 " + call + " 2>&1;" + check)
		}
		require.NoError(t, err, line)
		require.Contains(t, out, want, line)
	}
}
