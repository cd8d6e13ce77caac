// Package daemon turns a node and your own functions into a deployable program. Like gonode run, the program is
// configured by flags, environment variables and a YAML file. It can serve health checks and metrics over HTTP, run
// event hooks and notify systemd, and it shuts down gracefully.
//
//	func main() {
//		daemon.Main(daemon.Options{Start: func(ctx context.Context, n *node.Node) error {
//			return node.Serve(n, "thumbnails", resize)
//		}})
//	}
//
// Unlike gonode run, the program does not include the kubernetes and postgres strategies by default, because they
// depend on large libraries. To add one, import gonode/strategy and the strategy's package, such as
// gonode/strategy/kubernetes, and set [Options.Strategies]:
//
//	daemon.Main(daemon.Options{Strategies: []strategy.Kind{kubernetes.Kind()}})
//
// A program that only imports this package or package node doesn't compile client-go, pgx or OpenTelemetry.
//
// Run the program with --help to list its flags and its "config check" and "config show" subcommands. Log with
// n.Logger(), which uses the configured level and format. See docs/deployment.md for how to deploy the program.
package daemon
