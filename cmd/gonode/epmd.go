package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/daemon/service"
)

func epmdCommand(a *cli.App) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:     "epmd",
		Short:   "Run or query epmd",
		Long:    "Run or query epmd, the port mapper that nodes use to look up each other's ports.",
		Example: "  gonode epmd names\n  gonode epmd serve\n  gonode epmd stop",
	}, epmdNamesCommand(a), service.ServeEPMD(a), epmdStopCommand(a))
}

const epmdTime = 5 * time.Second

func epmdNamesCommand(a *cli.App) *cobra.Command {
	type line struct {
		Name string `json:"name"` // the part before the @
		Port uint16 `json:"port"`
	}
	view := output.View[line]{
		Kind: "names",
		Line: func(_ output.Printer, n line) string { return epmd.Node{Name: n.Name, Port: n.Port}.String() },
		Name: func(n line) string { return n.Name },
	}
	var port cli.PortFlags
	var out cli.OutputFlags
	timeout := epmdTime
	cmd := &cobra.Command{
		Use:     "names [HOST]",
		Short:   "List the nodes on a host",
		Long:    "List the names and ports of the nodes registered with epmd on a host. The default is the local host.",
		Example: "  gonode epmd names\n  gonode epmd names db1.example.org -o json",
		Args:    cli.Takes("HOST", 0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			host := "localhost"
			if len(args) > 0 {
				host = args[0]
			}
			if _, hostPart, isNode := strings.Cut(host, "@"); isNode {
				return cli.WithHint(cli.Usagef("%q is a node, not a host", host), "use %s", hostPart)
			}
			done := a.Busy("querying epmd on %s", host)
			client := epmd.Client{Port: port.Port, Timeout: timeout}
			nodes, err := client.Names(cmd.Context(), host)
			done()
			if err != nil {
				return err
			}
			p := out.Printer(a)
			if p.Text() {
				if err := output.Text(p, fmt.Sprintf("epmd: up and running on port %d with data:", port.Port)); err != nil {
					return err
				}
			}
			lines := make([]line, len(nodes))
			for i, n := range nodes {
				lines[i] = line{n.Name, n.Port}
			}
			return view.List(p, lines)
		},
	}
	fs := cmd.Flags()
	port.Add(fs)
	cli.AddPeriod(fs, &timeout, "timeout", timeout, "timeout for the response")
	out.Add(fs)
	return cmd
}

func epmdStopCommand(a *cli.App) *cobra.Command {
	var port cli.PortFlags
	timeout := epmdTime
	cmd := &cobra.Command{
		Use:     "stop",
		Short:   "Stop epmd",
		Long:    "Stop epmd on this host. The request is refused while any node is registered.",
		Example: "  gonode epmd stop",
		Args:    cli.Takes("argument", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			client := epmd.Client{Port: port.Port, Timeout: timeout}
			defer a.Busy("asking epmd to stop")()
			return client.Kill(cmd.Context(), "localhost")
		},
	}
	port.Add(cmd.Flags())
	cli.AddPeriod(cmd.Flags(), &timeout, "timeout", timeout, "timeout for the response")
	return cmd
}
