package parent

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllowListMatchesNodesNamesAndHosts(t *testing.T) {
	require.True(t, isAllowed("staging@db1", nil))
	entries := []string{"web@db1", "ops@", "db2"}
	for peer, want := range map[string]bool{
		"web@db1": true, "ops@db3": true, "staging@db2": true, "db2": true,
		"web@db3": false, "staging@db1": false, "db2@db1": false, "db1": false, "ops": false,
	} {
		require.Equal(t, want, isAllowed(peer, entries), peer)
	}
}
