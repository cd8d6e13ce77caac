package admin

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnsOnlyIfListenAddressOmitsHost(t *testing.T) {
	for spec, want := range map[string]string{"0": "^$", ":0": "level=WARN", "0.0.0.0:0": "level=INFO"} {
		var log strings.Builder
		ln, err := listen(spec, slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		require.NoError(t, ln.Close())
		require.Regexp(t, want, log.String(), spec)
	}
}
