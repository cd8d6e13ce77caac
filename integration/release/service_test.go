package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/manual"
)

// callers is an Erlang program in which ten processes call the service until /tmp/stop exists. They alternate between two
// nodes, and try the other node if a call can't be delivered. The program then prints the number of replies, the number of
// lost calls, and the last reply.
const callers = `
	Call = fun Call([]) -> lost;
		Call([Node | Others]) -> try gen_server:call({markdown, Node}, #{text => <<"# hi">>})
			catch exit:{noproc, _} -> Call(Others); exit:{{nodedown, _}, _} -> Call(Others) end end,
	Loop = fun Loop(Nodes, Replies, Lost) -> Reply = Call(Nodes),
		{R, L} = case Reply of {ok, _} -> {Replies + 1, Lost}; _ -> {Replies, Lost + 1} end,
		case filelib:is_file("/tmp/stop") of true -> {R, L, Reply}; false -> Loop(lists:reverse(Nodes), R, L) end end,
	Nodes = ['markdown1@127.0.0.1', 'markdown2@127.0.0.1'],
	Self = self(),
	[spawn_link(fun() -> Self ! {done, Loop(Nodes, 0, 0)} end) || _ <- lists:seq(1, 10)],
	io:format("calling~n"),
	All = [receive {done, Counts} -> Counts end || _ <- lists:seq(1, 10)],
	{_, _, Last} = hd(All),
	io:format("replies ~b lost ~b last ~p~n", [lists:sum([R || {R, _, _} <- All]), lists:sum([L || {_, L, _} <- All]), Last]),
	halt().`

// testService creates a service in an empty directory, runs two instances of it on the machine, updates them under load,
// and removes them. All commands come from README.md and docs/deployment.md.
func (m *machine) testService(t *testing.T, release string) {
	t.Helper()
	s, dir := m.site, filepath.Join(m.site.dir, "service/markdown")
	s.shell(t, s.dir, "mkdir -p service/markdown service/gonode; "+
		"git -C "+s.files+"/gonode.git archive v0.1.0 deploy | tar -x -C service/gonode")
	program := s.shell(t, s.files, "git -C gonode.git show v0.1.0:examples/service/main.go")
	build := func(program string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o644))
		s.shell(t, dir, "go build")
		s.docker(t, "cp "+dir+"/markdown "+m.name+":/")
	}
	s.shell(t, dir, "go mod init markdown")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o644))
	s.shell(t, dir, line(t, s.readme(t), "go get "))
	build(program)

	page := s.shell(t, s.files, "git -C gonode.git show v0.1.0:docs/deployment.md")
	commands := strings.Join(manual.Blocks(page, "sh"), "")
	run := func(start string) { // uses cp, because busybox has no install command
		t.Helper()
		m.sh(t, "cd /; "+strings.ReplaceAll(line(t, commands, start), "install ", "cp -f "))
	}
	copyUnit := strings.Fields(line(t, commands, "cp ../gonode/deploy/systemd/program@"))
	s.shell(t, dir, "docker cp "+copyUnit[1]+" "+m.name+":"+copyUnit[2])

	m.sh(t, `mkdir /etc/markdown; echo "app: {max_length: 5000}" > /etc/markdown/markdown.yaml
		for i in 1 2; do echo GONODE_NAME=markdown$i@127.0.0.1 > /etc/markdown/$i.env; done
		umask 077; echo secret > /etc/markdown/cookie`)
	run("install markdown ")
	run("systemctl enable --now markdown@1")
	user := func(service string) string {
		return m.sh(t, "stat -c %u /proc/$(systemctl show "+service+" --value -p MainPID)")
	}
	require.NotContains(t, []string{"0", user("gonode")}, user("markdown@1"))

	require.NoError(t, os.WriteFile(filepath.Join(dir, "callers"), []byte(strings.Join(strings.Fields(callers), " ")), 0o644))
	s.docker(t, "cp "+dir+"/callers "+m.name+":/")
	m.sh(t, release+`/erl -noinput -name shop@127.0.0.1 -setcookie secret -eval "$(cat /callers)" > /calls 2>&1 &`)
	eventually(t, "calls have begun", func() bool { return strings.Contains(m.sh(t, "cat /calls"), "calling") })
	build(strings.ReplaceAll(program, "h1>", "h2>"))
	run("install markdown /usr/local/bin/ && ")
	m.sh(t, "touch /tmp/stop")
	eventually(t, "calls have ended", func() bool { return strings.Contains(m.sh(t, "cat /calls"), "replies") })
	var replies, lost int
	var last string
	_, err := fmt.Sscanf(m.sh(t, "tail -n 1 /calls"), "replies %d lost %d last %s", &replies, &lost, &last)
	require.NoError(t, err)
	require.Greater(t, replies, 1000)
	require.Zero(t, lost, "calls without a reply")
	require.Equal(t, `{ok,<<"<h2>hi</h2>">>}`, last, "the new version runs")

	run("systemctl disable --now markdown@1")
	m.sh(t, "rm /markdown /tmp/stop")
	require.Empty(t, m.files(t, "markdown"))
}
