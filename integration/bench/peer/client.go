package main

import (
	"fmt"

	"gonode/etf"
	"gonode/internal/format/client"
	"gonode/internal/format/contract"
	"gonode/node"
)

// clientService is the service that the Elixir client calls. Its only function is raise, under a name that Elixir allows.
const clientService = "bench_users"

func serveClient(n *node.Node) error {
	return node.ServeMethods(n, clientService, node.Methods{"promote(users)": raise})
}

// printClient prints an Elixir module for clientService, as this version of gonode generates it.
func printClient(module string) error {
	term := etf.TypeSpec{Type: "term"}
	promote := contract.Function{Name: "promote", Params: []contract.Param{{Name: "users", Type: term}}, Result: &term}
	service := &contract.Service{Name: clientService, Functions: []contract.Function{promote}}
	source, err := client.Module(service, client.Options{Module: module, App: "bench", Node: "go@127.0.0.1"})
	if err != nil {
		return err
	}
	_, err = fmt.Print(source)
	return err
}
