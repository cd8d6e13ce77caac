package processes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/remote"
	"gonode/etf"
	"gonode/internal/cli"
	"gonode/internal/format/client"
	"gonode/internal/format/contract"
	"gonode/internal/util/input"
	"gonode/node"
)

// Client returns the command that generates an Elixir module.
func Client(a *cli.App) *cobra.Command {
	flags := &remote.Flags{}
	var timeout time.Duration
	var o client.Options
	cmd := &cobra.Command{
		Use:   "client NAME@NODE --module MODULE",
		Short: "Generate an Elixir module that calls a Go service",
		Long: "Generate an Elixir module that calls the service NAME on NODE. The service must be running, and must be a\n" +
			"service with named functions, as registered with node.ServeMethods.\n\n" +
			"The module contains a function, a typespec and a callback for each function of the service, and has no\n" +
			"dependencies. Its documentation explains how to configure it. The module keeps working when you add functions\n" +
			"to the service; regenerate it to call the new ones.\n\n" +
			"With --child, the module also builds the Go program during mix compile, and runs it as the child of a\n" +
			"supervisor. Most Mix projects should use the Mix package and mix gonode.gen instead; see docs/mix.md.\n\n" +
			"Unlike with the package, the program's go.mod determines its version of gonode, and you get fixes to the\n" +
			"Elixir library only when you generate the module again. Before OTP 25, the parent node must have a name.\n" +
			"Before Elixir 1.12, the executable is built into priv/native, so add that directory to .gitignore and\n" +
			".dockerignore.",
		Example: "  gonode client stock@go1@127.0.0.1 --module Shop.Stock > lib/shop/stock.ex",
		Args:    cli.Takes("NAME@NODE", 1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			service, err := address(args)
			if err != nil {
				return err
			}
			if o.Module == "" {
				return cli.Usagef("no module given: use --module, such as --module Shop.Stock")
			}
			target := string(service.Node)
			var described contract.Service
			err = flags.With(cmd.Context(), a, target, timeout, func(ctx context.Context, t remote.Target) error {
				target = t.Name
				return t.RPC(ctx, contract.Module, contract.Func, etf.OK(&described), service.Name)
			})
			if err != nil {
				return fmt.Errorf("client: %w", explainDescribeError(err, target))
			}
			o.Node = target
			o.Command = fmt.Sprintf("gonode client %s@%s --module %s", string(service.Name), target, o.Module)
			if o.App != "" {
				o.Command += " --app " + o.App
			}
			if o.Child != "" {
				o.Command += " --child " + o.Child
			}
			text, err := client.Module(&described, o)
			if err != nil {
				return cli.Usagef("%v", err)
			}
			_, err = io.WriteString(a.Stdout, text)
			return err
		},
	}
	fs := cmd.Flags()
	cli.AddValue(fs, &o.Module, input.Name, cli.Flag{
		Name: "module", Type: "name", Help: "name of the module, such as Shop.Stock",
	})
	cli.AddValue(fs, &o.App, input.Name, cli.Flag{
		Name: "app", Type: "application",
		Help: "OTP application that holds the module's configuration (default shop for Shop.Stock)",
	})
	cli.AddValue(fs, &o.Child, input.Path, cli.Flag{
		Name: "child", Type: "directory",
		Help: "directory of the Go program in the Mix project; the module then builds the program and runs it under a supervisor",
	})
	cli.AddBool(fs, &o.Package, "package", "", "write a short module that uses the Mix package, as mix gonode.gen does")
	cli.AddPeriod(fs, &timeout, "timeout", 5*time.Second, "timeout, including the time to connect")
	flags.Add(fs, "node name to connect as (default assigned by NODE)")
	return cmd
}

func explainDescribeError(err error, target string) error {
	if errors.Is(err, node.ErrUndef) {
		return cli.WithHint(err, "%s is not a Go node", target)
	}
	if e, ok := errors.AsType[*etf.Error](err); ok {
		text := strings.TrimPrefix(e.Error(), "error ")
		return cli.WithCode(cli.ExitUnreachable, errors.New(text))
	}
	return err
}
