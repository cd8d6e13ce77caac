package epmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"gonode/internal/util/pace"
	"gonode/internal/util/program"
)

const (
	// startTime limits how long epmd may take to start on a very busy host, and startPause is the delay between
	// attempts to reach it.
	startTime  = 20 * time.Second
	startPause = 20 * time.Millisecond
)

// start starts an epmd that outlives this program, as erl does (start_epmd in erlexec.c), and registers the node with
// it. If epmd doesn't come up, the error's Reason is ReasonNoServer.
func (r *Registration) start(ctx context.Context) (conn net.Conn, err error) {
	command := r.options.Command
	if command == nil && !testing.Testing() {
		command = []string{"epmd", "-daemon"}
	}
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	err = r.options.run(ctx, command, cmp.Or(r.options.Port, DefaultPort), r.options.Addresses)
	if err != nil {
		r.log.Debug("can't start epmd", "error", err)
		return nil, &Error{Op: "start epmd", Reason: ReasonNoServer, Err: err}
	}
	r.log.Info("started epmd", "command", strings.Join(command, " "))
	for { // the command may exit before epmd listens
		conn, err = r.tryHosts(ctx)
		if !hasReason(err, ReasonNoServer) {
			return conn, err
		}
		if !pace.Sleep(ctx, startPause) {
			return conn, err
		}
	}
}

type runFunc func(ctx context.Context, command []string, port int, addresses []string) error

// run runs a command that starts epmd, and waits for the command to exit.
func run(ctx context.Context, command []string, port int, addresses []string) error {
	if len(command) == 0 {
		return errors.New("no command is configured")
	}
	env := append(program.Environ(), fmt.Sprintf("ERL_EPMD_PORT=%d", port))
	if len(addresses) > 0 {
		env = append(env, "ERL_EPMD_ADDRESS="+strings.Join(addresses, ","))
	}
	if err := (program.Program{Command: command, Env: env}).Run(ctx); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(command, " "), err)
	}
	return nil
}
