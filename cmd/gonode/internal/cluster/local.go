package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gonode/internal/cli"
	"gonode/internal/cli/sockets"
)

var (
	errNoDaemon        = cli.Usagef("no node given, and the current user has no gonode run process on this machine")
	errOtherRuntimeDir = cli.Usagef("the current user's Go nodes were started with a different XDG_RUNTIME_DIR")
)

// findDaemon returns the current user's gonode run process on this machine. If there are several, name selects one.
func findDaemon(a *cli.App, name string) (*daemon, error) {
	return chooseDaemon(name, sockets.Nodes(a), sockets.Others(a))
}

// chooseDaemon returns the named node, or the only running one if name is empty. The maps have the nodes' socket paths. The nodes
// in others are only chosen by name, because a command without a name may be waiting for a node that hasn't started yet.
func chooseDaemon(name string, running, others map[string]string) (*daemon, error) {
	names, otherNames := slices.Sorted(maps.Keys(running)), slices.Sorted(maps.Keys(others))
	if path := cmp.Or(running[name], others[name]); path != "" {
		return newDaemon("unix", path), nil
	}
	switch {
	case name != "":
		err := cli.WithCode(cli.ExitUnreachable, fmt.Errorf("the current user is not running a node named %s on this machine", name))
		return nil, cli.WithHint(err, "running: %s", cmp.Or(strings.Join(slices.Concat(names, otherNames), ", "), "none"))
	case len(names) == 1:
		return newDaemon("unix", running[names[0]]), nil
	case len(names) > 1:
		return nil, cli.WithHint(cli.Usagef("several Go nodes are running on this machine: %s", strings.Join(names, ", ")), "choose one with --name")
	case len(otherNames) > 0:
		return nil, cli.WithHint(fmt.Errorf("%w: %s", errOtherRuntimeDir, strings.Join(otherNames, ", ")), "choose one with --name")
	}
	return nil, cli.WithHint(errNoDaemon, "give a node such as a@127.0.0.1, or the address of a gonode run with --http")
}

// Local returns a function that queries the current user's local gonode run process for its node name. If several are
// running, name selects one.
func Local(a *cli.App, name string) (func(context.Context) (string, error), error) {
	d, err := findDaemon(a, name)
	return func(ctx context.Context) (string, error) {
		found, err := d.members(ctx)
		return found.Node, err
	}, err
}
