package config_test

import (
	"fmt"
	"os"

	"gonode/internal/daemon/config"
	"gonode/strategy"
)

// Configure a program the way gonode run does: from a file, the LIBCLUSTER_* variables and values that the program sets.
func Example() {
	file, err := config.Parse("gonode.yaml", []byte(`
name: go@127.0.0.1
topologies:
  main: {strategy: epmd, hosts: [a@127.0.0.1]}
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	env, err := config.FromEnv(nil, os.LookupEnv)
	if err != nil {
		fmt.Println(err)
		return
	}
	own, _ := config.Given(config.Value{Key: "tick_time", Text: "30s", Origin: config.Origin{Name: "the program"}})
	c, err := config.Merge(nil, file, env, own)
	if err != nil {
		fmt.Println(err)
		return
	}
	sources, err := c.Sources(strategy.Env{Self: c.Node.Name}, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	cfg := c.Node
	cfg.Cookie, cfg.Topologies = "secret", sources.List()
	fmt.Println(cfg.Name, cfg.TickTime, cfg.Topologies[0].Name)
	// Output: go@127.0.0.1 30s main
}

// Errors include the position, the value and a remedy.
func ExampleMerge() {
	file, _ := config.Parse("gonode.yaml", []byte("tik_time: 30s\ntopologies:\n  main:\n    strategy: gosip\n"))
	_, err := config.Merge(nil, file)
	fmt.Println(err)
	// Output:
	// gonode.yaml:1:1: unknown key "tik_time": did you mean tick_time?
	// gonode.yaml:4:15: topologies.main.strategy is "gosip": unknown strategy: did you mean gossip?
}
