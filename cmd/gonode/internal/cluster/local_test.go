package cluster

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
)

func TestNodeInOtherDirectoryIsOnlyChosenByName(t *testing.T) {
	here := map[string]string{"a@h": "here/a"}
	there := map[string]string{"a@h": "there/a", "b@h": "there/b"}
	for _, tt := range []struct {
		name            string
		running, others map[string]string
		want            string
	}{
		{"", here, there, "here/a"},
		{"a@h", here, there, "here/a"},
		{"b@h", here, there, "there/b"},
		{"a@h", nil, there, "there/a"},
	} {
		d, err := chooseDaemon(tt.name, tt.running, tt.others)
		require.NoError(t, err)
		require.Equal(t, tt.want, d.address)
	}

	_, err := chooseDaemon("", nil, map[string]string{"b@h": "there/b"})
	require.Equal(t, cli.ExitUsage, cli.ExitCode(err))
	require.False(t, isPermanent(err), "wait and watch must keep waiting for a node that is starting")
	require.Contains(t, reported(err), "a different XDG_RUNTIME_DIR: b@h\nhint: choose one with --name")

	_, err = chooseDaemon("c@h", nil, there)
	require.Equal(t, cli.ExitUnreachable, cli.ExitCode(err))
	require.Contains(t, reported(err), "hint: running: a@h, b@h")
}

// reported returns the text that a command prints for err.
func reported(err error) string {
	var text strings.Builder
	a := &cli.App{}
	a.Log.To = &text
	a.Report(err)
	a.Log.Flush()
	return text.String()
}
