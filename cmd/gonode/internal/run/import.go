package run

import (
	"errors"

	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/elixirconfig"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/util/input"
)

// maxImport is the maximum size of an Elixir configuration file, in bytes.
const maxImport = 1 << 20

// importCommand returns the command gonode config import. It converts:
//
//   - libcluster topologies that are written as a keyword, a tuple or a map entry, or added with ++ or Keyword.put. A
//     topology whose strategy is unknown or computed at run time becomes a comment.
//   - the connection options of libcluster_postgres, including parameters, and verify and cacertfile from ssl or ssl_opts.
//   - config :skycluster. Its Epmd strategy has no hosts, so they are taken from the kernel's sync_nodes_mandatory and
//     sync_nodes_optional.
//   - Phoenix's :dns_cluster_query, and {DNSCluster, query: ...} with its interval and resource_types.
//
// All branches of an if or case are converted. Topologies with the same name are alternatives, so all but the first
// become comments. The user has to remove any other topologies that the deployment doesn't use.
//
// Secrets that are written in the Elixir file are copied to the output, but not to the notes on standard error. If several
// files are concatenated, the configuration file must come before the code that reads its settings.
func importCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE",
		Short: "Convert the configuration of libcluster, skycluster or DNSCluster",
		Long: "Print the topologies in an Elixir file, such as config/runtime.exs or application.ex, as\n" +
			"configuration for gonode run. If FILE is -, it is read from standard input.\n\n" +
			"The file is not evaluated. A value read from an environment variable is replaced by its default, if\n" +
			"the file gives one. Other values computed at run time, such as System.fetch_env!(\"SECRET\"), become\n" +
			"comments. Both cases are reported on standard error, along with anything that gonode config check\n" +
			"would reject.",
		Example: "  gonode config import config/runtime.exs > gonode.yaml",
		Args:    cli.Takes("FILE", 1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			text, err := readImport(a, args[0])
			if err != nil {
				return cli.Usagef("config import: %w", err)
			}
			c := newConverter(a, args[0])
			topologies, err := elixirconfig.Topologies(text)
			if len(topologies) == 0 && elixirconfig.IsErlang(text) {
				return cli.WithHint(cli.Usagef("config import: %s is written in Erlang, but this command reads only Elixir", args[0]),
					"import the Elixir file that it was generated from, such as config/runtime.exs, or write the topologies by hand")
			}
			if syntax, ok := errors.AsType[*input.LineError](err); ok {
				c.line = syntax.Line
				c.notef("%s, so topologies or options may be missing", syntax.Problem)
			}
			if len(topologies) == 0 {
				return cli.WithHint(cli.Usagef("config import: %s has no libcluster topologies", args[0]),
					"they have the form k8s: [strategy: Cluster.Strategy.Kubernetes, config: [...]]; "+
						"config :skycluster and {DNSCluster, query: ...} are also converted")
			}
			if err := output.Write(a.Stdout, c.convert(topologies)); err != nil {
				return err
			}
			if c.isShared {
				a.Notef("the topologies have cluster: %s, so that their nodes are one cluster; "+
					"remove that key from those whose nodes should stay separate", sharedCluster)
				a.Notef("if the file chooses its topologies with if or case, all branches were converted: " +
					"remove the topologies that this deployment doesn't use, or their nodes become part of the cluster")
			}
			a.Notef("set name to a node name that your nodes can reach, such as go@10.1.2.3")
			a.Notef("if you remove the library, add form: true to each topology, so that the Go node connects your nodes " +
				"to each other; gossip and postgres need the library to stay")
			return nil
		},
	}
}

func readImport(a *cli.App, path string) (string, error) {
	data, err := readFileOrStdin(a, path)
	if err != nil {
		return "", err
	}
	return input.Decode(data)
}

func readFileOrStdin(a *cli.App, path string) ([]byte, error) {
	if path == "-" {
		return input.Read(a.Stdin, maxImport)
	}
	path, err := input.Path(path)
	if err != nil {
		return nil, err
	}
	return input.ReadFile(path, maxImport)
}
