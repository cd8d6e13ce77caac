// Command stock is a Go service that ships inside an Erlang release. The rebar3 project two directories up builds and
// runs it; see docs/erlang.md.
package main

import (
	"context"
	"fmt"
	"log/slog"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{
		Configure: func(cfg *node.Config) { cfg.NilAsUndefined = true },
		Start:     start,
	})
}

// start adds the service to a node. With one worker, calls run one at a time, so stock needs no lock.
func start(_ context.Context, n *node.Node) error {
	s := stock{}
	return node.ServeMethods(n, "stock", node.Methods{
		"add(sku, count)":  s.add,
		"take(sku, count)": s.take,
	}, node.Workers(1))
}

// stock has the number of items for each SKU.
type stock map[string]int

func (s stock) add(sku string, count uint16) int {
	s[sku] += int(count)
	return s[sku]
}

func (s stock) take(sku string, count uint16) (int, error) {
	if s[sku] < int(count) {
		return 0, fmt.Errorf("only %d of %s left", s[sku], sku)
	}
	s[sku] -= int(count)
	if s[sku] == 0 {
		slog.Warn("sold out", "sku", sku)
	}
	return s[sku], nil
}
