package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gonode/integration/beam"
)

// standby is the node of the Elixir client's second server. It is connected, but gets no calls.
const standby = "standby"

// usesClient reports whether a peer is called through the Elixir client, with one server or with two.
func usesClient(peer string) bool {
	return strings.HasPrefix(peer, "client:") || strings.HasPrefix(peer, "client2:")
}

// buildClients compiles the Elixir clients that the tables need into out: Bench.Go, which the peer in dir generates, and
// Bench.Also, which the program of -also generates. It returns the code path for the driver.
func buildClients(ctx context.Context, lab *beam.Lab, o options, tables []*table, dir, out string) (path []string, err error) {
	if !slices.ContainsFunc(tables, func(t *table) bool { return slices.ContainsFunc(t.peers, usesClient) }) {
		return nil, nil
	}
	elixir, err := lab.Elixir()
	if err != nil {
		return nil, err
	}
	generators := map[string]string{"Bench.Go": filepath.Join(dir, "peer")}
	if o.also != "" {
		generators["Bench.Also"] = o.also
	}
	for module, program := range generators {
		source, err := run(ctx, "", program, "-client", module)
		if err != nil {
			return nil, fmt.Errorf("%w\nif that version has no Elixir client, leave out its rows with -ways", err)
		}
		if err := os.WriteFile(filepath.Join(out, module+".ex"), []byte(source), 0o600); err != nil {
			return nil, err
		}
	}
	library, err := run(ctx, out, elixir, "-e", `
		{:ok, _, _} = Kernel.ParallelCompiler.compile_to_path(Path.wildcard("*.ex"), ".")
		IO.write(:code.lib_dir(:elixir))`)
	return []string{out, filepath.Join(library, "ebin")}, err
}

// startStandby starts the node of the second server, unless it is running, and connects the driver to it.
func (c *cluster) startStandby(ctx context.Context, driver *beam.Node) (err error) {
	if c.pids[standby] != 0 {
		return nil
	}
	if c.pids[standby], err = c.startGo(ctx, filepath.Join(c.dir, "peer"), standby); err != nil {
		return err
	}
	_, err = driver.Query(ctx, fmt.Sprintf("true = net_kernel:connect_node('%s@127.0.0.1')", standby))
	return err
}
