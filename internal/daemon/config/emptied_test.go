package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyFileThatHadContentCountsAsEmptied(t *testing.T) {
	files := func(main, local string) *Config {
		first, err := Parse("main.yaml", []byte(main))
		require.NoError(t, err)
		second, err := Parse("local.yaml", []byte(local))
		require.NoError(t, err)
		c, err := Merge(nil, first, second)
		require.NoError(t, err)
		return c
	}
	const text = "prune: now"
	require.Empty(t, files(text, "").Emptied(files(text, "")))
	require.Empty(t, files("", "").Emptied(files(text, text)))
	require.Equal(t, "main.yaml", files(text, "").Emptied(files("", "")))
	require.Equal(t, "local.yaml", files(text, text).Emptied(files(text, "")))
}
