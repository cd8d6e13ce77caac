package compose

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// eachServerImage runs a scenario in parallel with the oldest and the newest server versions in common use.
func eachServerImage(t *testing.T, scenario func(t *testing.T, s *stack, image string)) {
	for _, image := range []string{"gonode-servers", "gonode-servers-29"} {
		t.Run(image, func(t *testing.T) {
			s := newStack(t, "gonode", image)
			t.Parallel()
			scenario(t, s, image)
		})
	}
}

// remedy returns the commands that gonode doctor prints for a kind of problem, and whether it found such a problem. It
// returns an error while the node is restarting.
func (v server) remedy(node, kind string) (commands []string, found bool, err error) {
	out, err := v.sh("gonode doctor " + node + " || test $? = 1")
	if err != nil {
		return nil, false, err
	}
	_, text, found := strings.Cut(out, "["+kind+"]\n")
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "     ") {
			break
		}
		if command, isCommand := strings.CutPrefix(line, "          "); isCommand {
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands, found, nil
}

// withFirstOption returns the commands that aren't comments, and the steps of the first option.
func withFirstOption(lines []string) (commands []string) {
	options := 0
	for _, line := range lines {
		step, isStep := strings.CutPrefix(line, "#   ")
		switch {
		case isStep && options == 1:
			commands = append(commands, step)
		case isStep:
		case strings.HasPrefix(line, "#"):
			options++
		default:
			commands = append(commands, line)
		}
	}
	return commands
}

// applyRemedy runs the commands that gonode doctor prints for a kind of problem, with its first option, and waits until the problem
// is gone.
func (v server) applyRemedy(t *testing.T, node, kind string) {
	t.Helper()
	var commands []string
	eventually(t, "gonode doctor finds "+kind, func() (found bool) {
		commands, found, _ = v.remedy(node, kind)
		return found
	})
	require.NotEmpty(t, commands)
	for _, line := range withFirstOption(commands) {
		t.Logf("$ %s", line)
		if kind == "split" && strings.HasPrefix(line, "rabbitmqctl ") {
			v.runOrRestart(t, line)
			continue
		}
		_, err := v.sh(line)
		require.NoError(t, err)
	}
	v.awaitRecovery(t, node, kind)
}

// runOrRestart runs a rabbitmqctl command, and restarts its node if it hangs, as the remedy for a split says. After a
// partition, global on OTP 25 sometimes never finishes synchronizing, and start_app waits for it.
func (v server) runOrRestart(t *testing.T, line string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(v.s.ctx, timeout)
	defer cancel()
	limited := *v.s
	limited.ctx = ctx
	_, err := server{&limited, v.name}.sh(line)
	if !errors.Is(err, context.DeadlineExceeded) {
		require.NoError(t, err)
		return
	}
	_, host, _ := strings.Cut(strings.Fields(line)[2], "@")
	t.Logf("restarting %s, because the command hangs", host)
	v.s.docker(t, "restart", host)
}

// awaitRecovery waits until gonode doctor can reach the node and no longer reports the given kind of problem.
func (v server) awaitRecovery(t *testing.T, node, kind string) {
	t.Helper()
	v.succeeds(t, "gonode ping "+node)
	eventually(t, kind+" is gone", func() bool {
		_, found, err := v.remedy(node, kind)
		return err == nil && !found
	})
}

// awaitBoot waits until a function on the server returns true. On a busy machine, several servers can take minutes to
// start.
func (v server) awaitBoot(t *testing.T, node, function string) {
	t.Helper()
	_, err := v.sh("for i in $(seq 600); do gonode call " + node + " " + function + " --expect true && exit; sleep 1; done; exit 1")
	require.NoError(t, err)
}

// The test breaks an ejabberd cluster, and repairs it with the commands that gonode doctor prints.
func TestDoctorRemediesRepairEjabberd(t *testing.T) {
	eachServerImage(t, func(t *testing.T, s *stack, image string) {
		const start = `umask 077; echo monster > ~/.erlang.cookie; exec ejabberdctl --node ejabberd@$HOSTNAME foreground`
		nodes := serversFrom(t, s, image, start, start)
		const node = "ejabberd@$HOSTNAME"
		other := "ejabberd@" + nodes[1].name
		complete := func() {
			t.Helper()
			for _, v := range nodes {
				v.awaitBoot(t, node, "ejabberd is_loaded")
				v.succeeds(t, "test $(ejabberdctl --node "+node+" list_cluster | grep -c ejabberd@) = 2")
			}
		}
		nodes[0].awaitBoot(t, node, "ejabberd is_loaded")
		nodes[1].awaitBoot(t, node, "ejabberd is_loaded")
		nodes[0].succeeds(t, "ejabberdctl --node "+other+" join_cluster ejabberd@$HOSTNAME")
		complete()
		nodes[0].requireFindings(t, node) // no problems

		nodes[0].succeeds(t, fmt.Sprintf(`gonode eval %s "erlang:set_cookie('%[2]s', wrong), erlang:disconnect_node('%[2]s'),
			timer:sleep(1000), erlang:set_cookie('%[2]s', monster), net_kernel:connect_node('%[2]s')"`, node, other))
		nodes[0].applyRemedy(t, node, "split")
		complete()
		nodes[0].applyRemedy(t, node, "masters")

		s.docker(t, "rm", "-f", nodes[1].name)
		nodes[1].start(t, start)
		nodes[1].awaitBoot(t, node, "ejabberd is_loaded")
		nodes[0].succeeds(t, fmt.Sprintf(`gonode call %s net_kernel connect_node "['%s']" --expect true`, node, other))
		nodes[0].applyRemedy(t, node, "stranger")
		complete()
		nodes[0].requireFindings(t, node) // no problems
	})
}
