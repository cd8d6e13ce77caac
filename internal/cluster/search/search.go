// Package search runs the requests of package await on a booting node, by evaluating short Erlang programs there. It decides nothing.
package search

import (
	"context"
	"embed"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/cluster/await"
	"gonode/internal/otp/evaluate"
)

const (
	stepTime  = 3500 * time.Millisecond // limits each step of a search, and lets TCP repeat a lost packet twice
	batchSize = 64                      // how many hosts or nodes a program handles at once
	batchTime = 30 * time.Second        // the local timeout for all steps of a batch, even on an overloaded node
)

//go:embed *.erl
var programs embed.FS

// A Searcher runs requests on other nodes. Both fields are required.
type Searcher struct {
	// RPC calls a function on a connected node and stores the result, like Node.RPC. It must not open a new connection.
	RPC func(ctx context.Context, node, module, function string, result any, args ...any) error

	// Self is the name of the local node.
	Self string
}

// Search returns the nodes in q that the named node finds running.
func (s Searcher) Search(ctx context.Context, node string, q await.Search) ([]await.Sighting, error) {
	inputs := map[string]any{"Self": gen.Atom(s.Self), "Hosts": byHost(q)}
	var sightings []await.Sighting
	err := s.run(ctx, node, "search.erl", 2*len(q), inputs, &sightings)
	return sightings, err
}

// TryHandshakes has the named node open a hidden connection to each stranger, and close it again. It returns whether each has
// accepted, and omits those that haven't responded.
func (s Searcher) TryHandshakes(ctx context.Context, node string, strangers []string) (map[string]bool, error) {
	names := etf.List{}
	for _, name := range strangers {
		names = append(names, gen.Atom(name))
	}
	var accepts map[string]bool
	err := s.run(ctx, node, "handshakes.erl", len(strangers), map[string]any{"Strangers": names}, &accepts)
	return accepts, err
}

// run evaluates a program that handles the given number of items.
func (s Searcher) run(ctx context.Context, node, program string, items int, inputs map[string]any, result any) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(1+items/batchSize)*batchTime)
	defer cancel()
	inputs["Limit"] = stepTime.Milliseconds()
	inputs["BatchSize"] = batchSize
	call := func(ctx context.Context, module, function string, result any, args ...any) error {
		return s.RPC(ctx, node, module, function, result, args...)
	}
	return evaluate.Program{Files: programs, Name: program}.Run(ctx, call, inputs, result)
}

// byHost returns the input Hosts of search.erl.
func byHost(q await.Search) etf.List {
	names := make(map[string]etf.List)
	for entry := range q {
		if alive, host, isNode := strings.Cut(entry, "@"); isNode {
			names[host] = append(names[host], []byte(alive))
		} else {
			names[entry] = append(names[entry], gen.Atom("any"))
		}
	}
	hosts := etf.List{}
	for host, wanted := range names {
		hosts = append(hosts, etf.Tuple{[]byte(host), wanted})
	}
	return hosts
}
