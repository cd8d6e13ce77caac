package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorForRenamedKeyNamesTheNewOne(t *testing.T) {
	_, err := parse("no_delay_send: true")
	require.ErrorContains(t, err, `unknown key "no_delay_send": it has been renamed to keep_peer_buffer`)

	c, err := parse("keep_peer_buffer: true")
	require.NoError(t, err)
	require.True(t, c.Node.KeepPeerBuffer)
}
