package node

import (
	"context"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
)

func TestStartRejectsInvalidConfig(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("USERPROFILE", t.TempDir()) // on Windows
	t.Setenv("ERL_EPMD_PORT", "")
	for name, test := range map[string]struct {
		cfg  Config
		text string
	}{
		"name":         {Config{Name: "x"}, "name"},
		"cookie":       {Config{Cookie: "a☃"}, "255"},
		"listen":       {Config{Cookie: "c", Listen: "nonsense"}, "host:port"},
		"listen range": {Config{Cookie: "c", Listen: "127.0.0.1:9-5"}, "9-5"},
		"host":         {Config{Cookie: "c", Name: "a@no.such.host.invalid"}, "resolved"},
	} {
		t.Run(name, func(t *testing.T) {
			test.cfg.EPMD = epmd.None
			_, err := Start(t.Context(), test.cfg)
			require.ErrorContains(t, err, test.text)
		})
	}
	t.Setenv("ERL_EPMD_PORT", "x")
	_, err := Config{}.complete()
	require.ErrorContains(t, err, "ERL_EPMD_PORT")
}

func TestEmptyConfigUsesDefaultNameAndHomeCookie(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home) // on Windows
	require.NoError(t, os.WriteFile(filepath.Join(home, ".erlang.cookie"), []byte("fromhome\n"), 0o400))
	cfg, err := Config{}.complete()
	require.NoError(t, err)
	require.Equal(t, "fromhome", cfg.Cookie)
	require.Equal(t, DefaultName, cfg.Name)
}

func TestMaxFrameShrinksWithMemoryLimit(t *testing.T) {
	limit := debug.SetMemoryLimit(128 << 20)
	defer debug.SetMemoryLimit(limit)
	a, b := twoNodes(t)
	debug.SetMemoryLimit(limit)
	require.NoError(t, Serve(a, "length", func(_ context.Context, data []byte) (int, error) { return len(data), nil }))
	to := gen.ProcessID{Name: "length", Node: a.name}
	require.NoError(t, b.Call(testContext(t), to, make([]byte, 15<<20), nil))
	require.ErrorContains(t, b.Call(testContext(t), to, make([]byte, 17<<20), etf.OK(nil)), "too large: the limit (max_frame) is 16777216")
	require.Len(t, a.Nodes(), 1)
}
