package main

import (
	"bytes"
	"iter"
	"strings"
	"testing"

	"gonode/internal/cli"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// TestHelpIsComplete checks that every command's help has an example, describes every flag, and fits in 80 columns.
func TestHelpIsComplete(t *testing.T) {
	var stdout, stderr bytes.Buffer
	a := &cli.App{Strategies: strategies(), Stdout: &stdout, Stderr: &stderr, LookupEnv: vars{}.lookup}
	for cmd := range all(root(a)) {
		if !cmd.Runnable() {
			continue // skip help topics
		}
		t.Run(cmd.CommandPath(), func(t *testing.T) {
			stdout.Reset()
			require.Zero(t, a.Execute(t.Context(), root(a), append(strings.Fields(cmd.CommandPath())[1:], "--help")))
			require.Empty(t, stderr.String())
			text := stdout.String()
			require.Contains(t, text, "Examples:\n  ")
			for line := range strings.Lines(strings.Replace(text, cmd.Example, "", 1)) {
				if !strings.HasPrefix(line, "https://") { // a URL can't be wrapped
					require.LessOrEqual(t, len(line), 80+len("\n"), line)
				}
			}
			require.NotEmpty(t, cmd.Short)
			require.NotEmpty(t, cmd.Long)
			cmd.Flags().VisitAll(func(f *pflag.Flag) {
				require.True(t, f.Hidden || strings.Contains(text, "--"+f.Name), f.Name)
				require.NotEmpty(t, f.Usage, f.Name)
			})
		})
	}
}

// all iterates over the subcommands of cmd, recursively.
func all(cmd *cobra.Command) iter.Seq[*cobra.Command] {
	return func(yield func(*cobra.Command) bool) {
		for _, sub := range cmd.Commands() {
			if !yield(sub) {
				return
			}
			for deeper := range all(sub) {
				if !yield(deeper) {
					return
				}
			}
		}
	}
}

// Two flags have no environment variable: --name in commands that don't run a node, and --http in "gonode open", because
// GONODE_HTTP is meant for "gonode run".
func TestEveryFlagHasEnvironmentVariable(t *testing.T) {
	a := &cli.App{Strategies: strategies(), LookupEnv: vars{}.lookup}
	for cmd := range all(root(a)) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			probe := f.Name == "name" && cmd.Flags().Lookup("listen") == nil
			own := f.Name == "http" && cmd.Name() == "open"
			require.Equal(t, f.Name != "help" && !probe && !own, cli.HasEnv(f), "%s --%s", cmd.CommandPath(), f.Name)
		})
	}
}

func TestArgumentCountErrors(t *testing.T) {
	check := func(args cobra.PositionalArgs, given ...string) string {
		if err := args(nil, given); err != nil {
			return err.Error()
		}
		return ""
	}
	require.Empty(t, check(cli.Takes("NODE", 1, -1), "a", "b"))
	require.Empty(t, check(cli.Takes("NODE", 0, 1)))
	require.Equal(t, "no NODE given", check(cli.Takes("NODE", 1, -1)))
	require.Equal(t, "no MODULE and FUNCTION given", check(cli.Takes("NODE MODULE FUNCTION", 2, 4), "a"))
	require.Equal(t, `unexpected argument "b"`, check(cli.Takes("NODE", 1, 1), "a", "b"))
	require.Equal(t, `unexpected argument "a"`, check(cli.Takes("NODE", 0, 0), "a"))
}

// A hook inherits the GONODE_EVENT* variables. If the hook runs gonode, they must not be mistaken for flag values.
func TestHookVariablesAreNotMistakenForFlags(t *testing.T) {
	for cmd := range all(root(&cli.App{Strategies: strategies(), LookupEnv: vars{}.lookup})) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			require.False(t, strings.HasPrefix(cli.EnvName(f.Name), "GONODE_EVENT"), f.Name)
		})
	}
}

// vars is a fake set of environment variables.
type vars map[string]string

func (v vars) lookup(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}
