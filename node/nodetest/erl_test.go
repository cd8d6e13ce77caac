//go:build unix

package nodetest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErlangIsProbedOnceAndOnlyWhenNeeded(t *testing.T) {
	dir := t.TempDir()
	const erl = "#!/bin/sh\necho boot >> \"$0.log\"\necho nodetest_ticktime \"$TICKTIME\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "erl"), []byte(erl), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("TICKTIME", "4")
	log := filepath.Join(dir, "erl.log")

	c := NewCluster(t)
	c.StartGo("other")
	c.Split([]string{"gonode"}, []string{"other"})
	c.Heal()
	require.NoFileExists(t, log)

	require.Equal(t, 4, findErlang(t).tickTime)
	require.Equal(t, 4, findErlang(t).tickTime)
	boots, err := os.ReadFile(log)
	require.NoError(t, err)
	require.Equal(t, "boot\n", string(boots))

	t.Setenv("TICKTIME", "8")
	require.Equal(t, 8, findErlang(t).tickTime, "another environment may select another Erlang")
}
