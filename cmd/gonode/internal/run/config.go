package run

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/daemon/service"
	"gonode/internal/util/input"
	"gonode/strategy"
	"gonode/strategy/kubernetes"
)

// Config returns the commands that check and show a configuration.
func Config(a *cli.App) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "config",
		Short: "Check, show or import the configuration of a node",
		Long:  "Read the same file, variables and flags as gonode run, without starting a node.",
		Example: `  gonode config check -f /etc/gonode.yaml
  gonode config show
  gonode config rbac -f /etc/gonode.yaml`,
	}, service.CheckConfig(a), service.ShowConfig(a), importCommand(a), rbacCommand(a))
}

type rbacFlags struct {
	config             service.ConfigFlags
	namespace, account string
}

func rbacCommand(a *cli.App) *cobra.Command {
	f := &rbacFlags{}
	cmd := &cobra.Command{
		Use:   "rbac",
		Short: "Print the Role that the kubernetes strategy needs",
		Long: `Print a Role and a RoleBinding for each topology that uses the kubernetes strategy, as YAML for
kubectl apply -f -. The command does not contact Kubernetes.`,
		Example: `  gonode config rbac --strategy kubernetes -O selector=app=shop --namespace shop | kubectl apply -f -
  gonode config rbac -f /etc/gonode.yaml --service-account shop`,
		Args: cli.Takes("argument", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.run(cmd.Context(), a, cmd.Flags()); err != nil {
				return fmt.Errorf("config rbac: %w", err)
			}
			return nil
		},
	}
	fs := cmd.Flags()
	f.config.Add(a, fs)
	cli.AddValue(fs, &f.namespace, input.Name, cli.Flag{
		Name: "namespace", Type: "namespace",
		Help: "namespace of the pods that run the node (default from the topology, or \"default\")",
	})
	cli.AddValue(fs, &f.account, input.Name, cli.Flag{
		Name: "service-account", Type: "account", Help: "service account of those pods (default \"default\")",
	})
	f.config.AddRest(a, fs)
	return cmd
}

// run prints the Roles for all topologies that use the kubernetes strategy.
func (f *rbacFlags) run(ctx context.Context, a *cli.App, fs *pflag.FlagSet) error {
	c, err := f.config.Load(ctx, a, fs)
	if err != nil {
		return err
	}
	sources, err := c.Sources(strategy.Env{}, nil)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	var roles []string
	for _, s := range sources.List() {
		k, ok := s.Strategy.(*kubernetes.Strategy)
		if !ok {
			continue
		}
		if role := k.Role(f.namespace, f.account); !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	if len(roles) == 0 {
		return cli.WithHint(cli.Usagef("no topology uses the kubernetes strategy"), "use --strategy kubernetes with its options, or --config")
	}
	return output.Write(a.Stdout, strings.Join(roles, "---\n"))
}
