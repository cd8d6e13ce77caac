package inspect

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/internal/otp/evaluate"
)

var updateTrees = flag.Bool("update-trees", false, "rewrite the syntax trees that are out of date")

// parseFile is an Erlang expression that binds Forms to the syntax tree of a text.
const parseFile = `{ok, Tokens, _} = erl_scan:string(%q), {ok, Forms} = erl_parse:parse_exprs(Tokens),`

// Nodes evaluate the stored trees instead of the text that people review, so the two must be the same.
func TestSyntaxTreesMatchTheirPrograms(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("parser")
		root, err := filepath.Abs(harness.Root)
		require.NoError(t, err)
		compared := 0
		for name, source := range embeddedPrograms(t) {
			file := filepath.Join(root, evaluate.TreePath(name))
			if _, err := os.Stat(filepath.Dir(file)); err != nil {
				continue
			}
			text := evaluate.Compact([]byte(source))
			checksum := evaluate.Checksum(text)
			parse := fmt.Sprintf(parseFile, text)
			if stored, _ := os.ReadFile(file); *updateTrees && !bytes.HasPrefix(stored, checksum) {
				harness.Eval(t, b, "ok", "%s file:write_file(%q, [<<16#%x:32>>, term_to_binary(Forms, [compressed])])", parse, file, checksum)
			}
			compare := fmt.Sprintf(`%s
				case file:read_file(%q) of {ok, <<16#%x:32, Tree/binary>>} -> binary_to_term(Tree) =:= Forms; _ -> false end`, parse, file, checksum)
			assert.Equal(t, "true", b.Eval(t, compare), "the syntax tree of %s is out of date; run make generate", path.Base(name))
			compared++
		}
		require.NotZero(t, compared)
	})
}
