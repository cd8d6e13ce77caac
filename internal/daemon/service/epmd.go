package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/internal/daemon/sdnotify"
	"gonode/internal/util/input"
	"gonode/internal/util/pace"
	"gonode/internal/util/program"
	"gonode/node"
)

// StartEPMD configures a node to start epmd if it isn't running. The node tries Erlang's epmd first, and falls back to
// running this program as epmd.
func StartEPMD(a *cli.App, cfg *node.Config) {
	if cfg.EPMDCommand == nil && a.Self != "" {
		cfg.EPMDCommand = serveCommand(a, cfg.EPMDPort, cfg.EPMDAddresses, "--daemon", "--prefer-erlang")
	}
}

// serveCommand returns the command that runs this program as epmd.
func serveCommand(a *cli.App, port int, addresses []string, more ...string) []string {
	command := []string{a.Self, "epmd", "serve"}
	if port != 0 {
		command = append(command, "--epmd-port", strconv.Itoa(port))
	}
	if len(addresses) > 0 {
		command = append(command, "--address", strings.Join(addresses, ","))
	}
	return append(command, more...)
}

// startPause is the delay between attempts to reach an epmd that is starting.
const startPause = 20 * time.Millisecond

type serveFlags struct {
	port      cli.PortFlags
	log       cli.LogFlags
	addresses []string
	daemon    bool
	erlang    bool // start Erlang's epmd instead, if possible
}

// ServeEPMD returns the command that runs epmd.
func ServeEPMD(a *cli.App) *cobra.Command {
	f := &serveFlags{}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run epmd",
		Long: `Run epmd on this host until it is interrupted or stopped with gonode epmd stop. Other hosts can look up the
names and ports of registered nodes, which they need in order to connect. Only local nodes can register.`,
		Example: `  gonode epmd serve
  gonode epmd serve --address 127.0.0.1
  gonode epmd serve --daemon`,
		Args: cli.Takes("argument", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(f.addresses) == 0 {
				f.addresses = []string{"0.0.0.0", "::"}
			}
			if f.daemon {
				return f.detach(cmd.Context(), a, f.port.Port)
			}
			return f.serve(cmd.Context(), a, f.port.Port)
		},
	}
	fs := cmd.Flags()
	cli.AddList(fs, &f.addresses, input.Words, input.IPText, cli.Flag{
		Name: "address",
		Type: "ip,...",
		Help: "addresses to listen on, in addition to the loopback interface (default ERL_EPMD_ADDRESS, or all)",
	})
	cli.AddBool(fs, &f.daemon, "daemon", "", "run in the background, and return when epmd has started")
	cli.AddBool(fs, &f.erlang, "prefer-erlang", "", "with --daemon, start Erlang's epmd if it is installed")
	fs.Lookup("prefer-erlang").Hidden = true
	f.port.Add(fs)
	f.log.Add(fs, "warn")
	return cmd
}

// serve runs epmd in this process.
func (f *serveFlags) serve(ctx context.Context, a *cli.App, port int) error {
	systemd := sdnotify.FromEnv(a.LookupEnv)
	listeners, err := epmd.Listen(ctx, f.addresses, port)
	if _, supervised := a.LookupEnv("NOTIFY_SOCKET"); supervised && err != nil {
		listeners, err = f.takeOver(ctx, port, systemd, err)
	}
	if err != nil {
		return err
	}
	for _, l := range listeners {
		a.Notef("epmd listens at %v", l.Addr())
	}
	if err := systemd.Ready("epmd listens"); err != nil {
		a.Notef("could not notify systemd: %v", err)
	}
	// Rename the process, so that "pkill gonode" doesn't kill an epmd that other nodes use.
	_ = os.WriteFile("/proc/self/comm", []byte("epmd"), 0)
	server := &epmd.Server{AllowKill: true, Logger: f.log.Logger(a)}
	return server.Serve(ctx, listeners...)
}

func epmdResponds(ctx context.Context, port int) bool {
	client := epmd.Client{Port: port}
	_, err := client.Names(ctx, "localhost")
	return err == nil
}

// standbyPause is the interval at which takeOver polls the other epmd.
const standbyPause = time.Second

// takeOver waits for the epmd that holds the port (perhaps started by an Erlang node) to exit, and then listens in its place.
// This lets a systemd service ensure that an epmd is always running. If the port isn't held by an epmd, takeOver returns the
// original listen error, which is passed in the "failed" argument.
func (f *serveFlags) takeOver(ctx context.Context, port int, systemd *sdnotify.Notifier, failed error) ([]net.Listener, error) {
	if !epmdResponds(ctx, port) {
		return nil, failed
	}
	if err := systemd.Ready("another epmd is running"); err != nil {
		return nil, err
	}
	for {
		if !pace.Sleep(ctx, standbyPause) {
			return nil, nil
		}
		if epmdResponds(ctx, port) {
			continue
		}
		if listeners, err := epmd.Listen(ctx, f.addresses, port); err == nil {
			return listeners, nil
		}
	}
}

// detach starts a copy of this program as epmd in the background, unless epmd is already running. It returns once epmd
// responds.
func (f *serveFlags) detach(ctx context.Context, a *cli.App, port int) error {
	if epmdResponds(ctx, port) {
		return nil
	}
	if f.erlang {
		erlangEPMD := program.Program{Command: []string{"epmd", "-daemon"}}
		if err := erlangEPMD.Run(ctx); err == nil {
			return nil // no need to wait: the node that ran this command polls epmd itself
		}
	}
	if a.Self == "" {
		return cli.WithHint(errors.New("epmd can't run in the background, because the container stops when its process 1 exits"), "omit --daemon")
	}
	signal.Ignore(syscall.SIGHUP) // the child process will then ignore SIGHUP too
	cmd := program.Detached(serveCommand(a, port, f.addresses, "--daemon=false"))
	var printed bytes.Buffer
	cmd.Stderr = &printed // capture startup errors; later output is lost once this process exits
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // runs until the child or this process exits
	var failed error
	for {
		if epmdResponds(ctx, port) { // any epmd will do, even one that another process started
			return nil
		}
		if failed != nil {
			a.Stderr.Write(printed.Bytes())
			return &cli.ReportedError{Err: failed}
		}
		select {
		case err := <-ended:
			failed = cmp.Or(err, errors.New("epmd has exited"))
		case <-ctx.Done():
			return errors.Join(ctx.Err(), cmd.Process.Kill())
		case <-time.After(startPause):
		}
	}
}
