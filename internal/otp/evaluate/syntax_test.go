package evaluate

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestStoredTreeIsUsedOnlyForItsOwnText(t *testing.T) {
	files := fstest.MapFS{"syntax/one.erl.bin": {Data: append(Checksum([]byte("1.")), "tree"...)}}
	require.Equal(t, "tree", string(codeOf(files, "one.erl", []byte("1."))))
	require.Equal(t, "2.", string(codeOf(files, "one.erl", []byte("2."))), "the file has been edited")
	require.Equal(t, "1.", string(codeOf(files, "other.erl", []byte("1."))), "the file has no tree")
}
