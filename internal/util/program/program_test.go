package program

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSelf(t *testing.T) {
	self := Self()
	require.True(t, filepath.IsAbs(self), self)
	want, err := os.Stat(os.Args[0])
	require.NoError(t, err)
	got, err := os.Stat(self)
	require.NoError(t, err)
	require.True(t, os.SameFile(want, got))

	args := os.Args
	t.Cleanup(func() { os.Args = args })
	os.Args = []string{"gonode-has-no-such-program"}
	require.Empty(t, Self())
}

func TestSecretsAreNotInherited(t *testing.T) {
	t.Setenv("GONODE_COOKIE", "secret")
	t.Setenv("RELEASE_COOKIE", "secret")
	t.Setenv("GONODE_COOKIE_FILE", "/etc/gonode/cookie")
	t.Setenv("GONODE_NAME", "go@127.0.0.1")
	for _, env := range [][]string{Environ(), Detached([]string{os.Args[0]}).Env} {
		require.Contains(t, env, "GONODE_COOKIE_FILE=/etc/gonode/cookie")
		require.Contains(t, env, "GONODE_NAME=go@127.0.0.1")
		require.NotContains(t, env, "GONODE_COOKIE=secret")
		require.NotContains(t, env, "RELEASE_COOKIE=secret")
	}
}

func TestTailKeepsEndOfOutput(t *testing.T) {
	var b tail
	for _, s := range []string{strings.Repeat("x", maxMessage), "abc ", "", "def\n"} {
		n, err := b.Write([]byte(s))
		require.NoError(t, err)
		require.Len(t, s, n)
	}
	require.Equal(t, strings.Repeat("x", maxMessage-8)+"abc def", b.String())
}
