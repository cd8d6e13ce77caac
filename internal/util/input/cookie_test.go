package input

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadCookie(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cookie")
	for text, want := range map[string]string{
		"monster": "monster", "monster\n": "monster", "monster\r\n \n": "monster", "monster \n": "monster ",
		"monster ":          "monster ",
		"\ufeffmonster\r\n": "monster", "a b\n": "a b", "": "", "\n": "", "one\ntwo\n": "one\ntwo\n",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		got, err := ReadCookie(path, 100)
		require.NoError(t, err)
		require.Equal(t, want, got, "%q", text)
	}
	require.NoError(t, os.WriteFile(path, []byte("monster"), 0o600))
	_, err := ReadCookie(path, 3)
	require.ErrorContains(t, err, "more than 3 bytes")
}

func TestCookieFiles(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(home, "settings"))
	require.Equal(t, filepath.Join(home, ".erlang.cookie"), CookieFiles()[0])
	require.Len(t, CookieFiles(), 2)
}

func TestCookieInUTF16WithoutMarkNamesTheEncoding(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cookie")
	for _, text := range []string{"a\x00b\x00\r\x00\n\x00", "\x00a\x00b"} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := ReadCookie(path, 100)
		require.ErrorContains(t, err, "as in UTF-16")
	}
}
