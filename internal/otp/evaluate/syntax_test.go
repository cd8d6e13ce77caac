package evaluate

import (
	"testing"
	"testing/fstest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

func TestStoredTreeIsUsedOnlyForItsOwnText(t *testing.T) {
	files := fstest.MapFS{"syntax/one.erl.bin": {Data: append(Checksum([]byte("1.")), "tree"...)}}
	check := func(name, text, want string) {
		t.Helper()
		code, isTree := codeOf(files, name, []byte(text))
		require.Equal(t, want, string(code))
		require.Equal(t, want == "tree", isTree)
	}
	check("one.erl", "1.", "tree")
	check("one.erl", "2.", "2.")   // the file has been edited
	check("other.erl", "1.", "1.") // the file has no tree
}

func TestOnlyALoneTreeRunsWithoutTheEvaluator(t *testing.T) {
	files := fstest.MapFS{
		"lone.erl":            {Data: []byte("%% Input:   B - one\n%% Input:   A - another\n1.")},
		"syntax/lone.erl.bin": {Data: append(Checksum([]byte("1.")), "tree"...)},
		"user.erl":            {Data: []byte("%% Uses:    lone.erl - C\n1.")},
		"syntax/user.erl.bin": {Data: append(Checksum([]byte("1.")), "tree"...)},
		"text.erl":            {Data: []byte("1.")},
	}
	entry := func(name string) ([]byte, etf.List) {
		linked, err := Program{Files: files, Name: name}.link()
		require.NoError(t, err)
		return linked.entry(map[gen.Atom]any{"A": 1, "B": 2})
	}
	tree, bindings := entry("lone.erl")
	require.Equal(t, "tree", string(tree))
	require.Equal(t, etf.List{etf.Tuple{gen.Atom("A"), 1}, etf.Tuple{gen.Atom("B"), 2}}, bindings)
	for _, name := range []string{"user.erl", "text.erl"} {
		tree, _ := entry(name)
		require.Equal(t, evaluator[checksumSize:], tree, name)
	}
}
