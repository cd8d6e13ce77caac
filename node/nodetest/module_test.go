package nodetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/node"
)

func TestCheckModuleDoesNotRemoveTheProgramFromAModule(t *testing.T) {
	// The documentation resembles the code of a module that runs a program.
	const doc = "Greets.\nuse Gonode.Service, name: :stock, dir: \"native/stock\"\n\"\"\"\nif pid = Process.whereis(__MODULE__.GoChild)"
	n := Start(t)
	require.NoError(t, node.ServeMethods(n, "stock", node.Methods{
		"hello(name)": node.Method{Func: strings.ToUpper, Doc: doc},
		"bye(name)":   node.Method{Func: strings.ToLower, Doc: "See __MODULE__.GoChild, dir: x."},
	}))
	for name, tt := range map[string]struct{ start, child string }{
		"self-contained":  {"", "native/stock"},
		"package":         {"defmodule Shop.Stock do\n  use Gonode.Service, name: :stock\nend\n", "native/stock"},
		"wrapped options": {"defmodule Shop.Stock do\n  use Gonode.Service, name: :stock\nend\n", strings.Repeat("native/", 9) + "stock"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "stock.ex")
			check := func(child string) (failure, source string) {
				f := recordFailures(t, func(t testing.TB) {
					CheckModule(t, n, "stock", Module{Name: "Shop.Stock", File: file, Child: child})
				})
				data, err := os.ReadFile(file)
				require.NoError(t, err)
				return f.text, string(data)
			}
			require.NoError(t, os.WriteFile(file, []byte(tt.start), 0o600))
			t.Setenv("GONODE_UPDATE", "1")
			_, remote := check("")
			failure, again := check("")
			require.Empty(t, failure)
			require.Equal(t, remote, again)

			_, withProgram := check(tt.child)
			for _, update := range []string{"1", ""} {
				t.Setenv("GONODE_UPDATE", update)
				failure, source := check("")
				require.Contains(t, failure, "Module.Child")
				require.NotContains(t, failure, "GONODE_UPDATE")
				require.Equal(t, withProgram, source)
			}
		})
	}
}
