package elixirconfig

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErlangFilesAreRecognized(t *testing.T) {
	for text, want := range map[string]bool{
		"[{libcluster, [{topologies, []}]}].":         true,
		"%% coding: utf-8\r\n[\r\n {a, []}\r\n].\r\n": true,
		"[{a, [{b, #{c => 1}}]}] . % done\n%% vim\n":  true,
		"":                                       false,
		"import Config\nconfig :a, b: 1\n":       false,
		"config :a, b: 1 # See the manual (x).":  false,
		"config :a, b: 1\n# Nothing follows.\n":  false,
		"config :a, b: [c: \"a sentence.\"]\n\n": false,
	} {
		require.Equal(t, want, IsErlang(text), text)
	}
}
