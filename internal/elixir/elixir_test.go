package elixir

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopyIsSelfContained(t *testing.T) {
	for _, module := range []string{"Transport", "Download", "Upload"} {
		source := Copy("Shop.Stock", module)
		require.NotRegexp(t, `[^.]Gonode\.`, source, "%s refers to the package", module)
		require.NotRegexp(t, `@(type)?doc|@moduledoc "`, source)
		for _, match := range regexp.MustCompile(`alias Elixir\.(.*)`).FindAllStringSubmatch(source, -1) {
			require.Contains(t, source, "defmodule "+match[1]+" do\n")
		}
	}
}

func TestCopyLeavesOutUnusedModules(t *testing.T) {
	require.NotContains(t, Copy("Shop.Stock", "Transport"), "StreamProcess")
}

func TestSectionIsIndentedAsModuleBody(t *testing.T) {
	require.Regexp(t, `(?s)^  @moduledoc """\n  Raised .*\n\n  defexception [^\n]*\n$`, Section("shutdown_error"))
	require.PanicsWithValue(t, "Gonode.Service has no section shutdown", func() { Section("shutdown") })
}
