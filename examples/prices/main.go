// Command prices serves functions that return iterators, which Elixir consumes as streams:
//
//	go run ./examples/prices --name prices@127.0.0.1
//
//	$ gonode client prices@prices@127.0.0.1 --module Shop.Prices > examples/prices/prices.ex
//	$ iex --name shop@127.0.0.1 -r examples/prices/prices.ex
//	iex> Shop.Prices.export("berlin") |> Enum.take(2)
//	[%{sku: "tea-1", cents: 101}, %{sku: "tea-2", cents: 102}]
//	iex> for step <- Shop.Prices.raise_by(10), do: IO.inspect(step)
//
// Streams are lazy. A function's context is canceled when the consumer halts, exits or disconnects.
package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{Start: func(_ context.Context, n *node.Node) error { return serve(n) }})
}

func serve(n *node.Node) error {
	return node.ServeMethods(n, "prices", node.Methods{
		"export(shop)": node.Method{
			Func: export, Repeatable: true, Doc: "Returns all prices of a shop.",
		},
		"raise_by(percent)": node.Method{
			Func: raiseBy, Workers: 1, Doc: "Raises all prices, and returns how many are done, again and again.",
		},
	})
}

type price struct {
	SKU   string
	Cents int
}

// export yields one price at a time, so memory use stays constant even for a million prices.
func export(shop string) (iter.Seq2[price, error], error) {
	if shop != "berlin" {
		return nil, fmt.Errorf("there is no shop in %s", shop)
	}
	return func(yield func(price, error) bool) {
		for i := 1; i <= 1_000_000; i++ {
			if !yield(price{fmt.Sprintf("tea-%d", i), 100 + i}, nil) {
				return // the consumer has halted
			}
		}
	}, nil
}

type progress struct{ Done, Of int }

// raiseBy runs a long job and yields its progress. It stops early if the consumer halts or exits.
func raiseBy(ctx context.Context, percent int) iter.Seq2[progress, error] {
	return func(yield func(progress, error) bool) {
		const all = 5
		for done := 1; done <= all; done++ {
			select {
			case <-time.After(100 * time.Millisecond): // simulates the work
			case <-ctx.Done():
				return
			}
			if percent > 100 {
				yield(progress{}, errors.New("that is too much"))
				return
			}
			if !yield(progress{done, all}, nil) {
				return
			}
		}
	}
}
