package config

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzParse checks that no input causes a panic, and that every error has a position.
func FuzzParse(f *testing.F) {
	text, err := os.ReadFile(example)
	require.NoError(f, err)
	f.Add(string(text))
	for _, seed := range []string{
		"", "a", "- a", "name: a@h", "a: &a [*a]", "a: &a {b: *a}", "<<: {a: b}", "? {}\n: a",
		"topologies: {a: gossip, a: gossip}", "name: !!binary x",
		"name: !!null x", "topologies: {a: {strategy: dns, queries: [{name: a}, {name: ..}]}}", "permissions: {nodes: a}",
		"permissions:", "\xff", "a: |\n b",
		"topologies: {a: {strategy: exec, command: {a: b}}}", "engine: [[]]", "%YAML 1.2\n---\na: b", "a: 'b", "a: *b",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "_file") { // don't read arbitrary files
			return
		}
		layer, err := Parse("f", []byte(text))
		if err == nil {
			_, err = Merge(more(), layer)
		}
		if err == nil {
			return
		}
		require.IsType(t, Errors{}, err)
		for _, one := range err.(Errors) {
			require.Equal(t, "f", one.Origin.File, one)
			require.Less(t, len(one.Error()), 4096)
		}
	})
}
