// Command stock is the program of TestChildren.
package main

import (
	"context"
	"log/slog"
	"os"

	"gonode/daemon"
	"gonode/node"
)

func main() { daemon.Main(daemon.Options{Start: start}) }

func start(_ context.Context, n *node.Node) error {
	return node.ServeMethods(n, "stock", node.Methods{
		"executable":      os.Executable,
		"connect(node)":   n.Connect,
		"crash(warnings)": func(warnings int) { go crash(warnings) },
	})
}

func crash(warnings int) {
	for range warnings {
		slog.Warn("running low")
	}
	panic("out of tea")
}
