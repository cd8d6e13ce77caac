//go:build unix

package problems

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
)

func TestBrowserInheritsNoCookie(t *testing.T) {
	dir := t.TempDir()
	const browser = "#!/bin/sh\necho \"$DISPLAY,$GONODE_COOKIE,$RELEASE_COOKIE\" > \"$PATH/seen\"\n"
	for _, name := range []string{"xdg-open", "open"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(browser), 0o700))
	}
	t.Setenv("PATH", dir)
	t.Setenv("DISPLAY", ":9")
	t.Setenv("GONODE_COOKIE", "sesame")
	t.Setenv("RELEASE_COOKIE", "sesame")

	require.True(t, openBrowser(t.Context(), &cli.App{LookupEnv: os.LookupEnv}, "http://127.0.0.1:1"))
	seen, err := os.ReadFile(filepath.Join(dir, "seen"))
	require.NoError(t, err)
	require.Equal(t, ":9,,\n", string(seen))
}
