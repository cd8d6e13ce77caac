// Command strategy is a Go node with a discovery strategy of its own. It connects to the nodes that have registered by
// creating a file with their name in the directory "nodes":
//
//	mkdir nodes && touch nodes/shop@127.0.0.1
//	go run ./examples/strategy --name go@127.0.0.1
package main

import (
	"context"
	"os"
	"time"

	"gonode/daemon"
	"gonode/node"
	"gonode/strategy"
)

func main() {
	registry := &strategy.Poll{Interval: time.Second, Ask: func(context.Context) (strategy.Set, error) {
		names, err := registeredNodes()
		return strategy.Set{Nodes: strategy.Nodes("registry", names...)}, err
	}}
	daemon.Main(daemon.Options{Configure: func(cfg *node.Config) {
		cfg.Topologies = append(cfg.Topologies, strategy.Source{Name: "registry", Strategy: registry})
	}})
}

// registeredNodes returns the names of all nodes. Your own strategy might query a database or an API here.
func registeredNodes() ([]string, error) {
	files, err := os.ReadDir("nodes")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name())
	}
	return names, nil
}
