package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/internal/testkit/freeport"
)

func TestCookieHintPointsAtNewcomerOnceOthersHaveAccepted(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	odd := start(t, "odd@127.0.0.1", port, func(c *Config) { c.Cookie = "other" })
	require.ErrorContains(t, a.Connect(testContext(t), odd.Name()), "set the same cookie on both nodes")

	require.NoError(t, a.Connect(testContext(t), b.Name()))
	err := a.Connect(testContext(t), odd.Name())
	require.ErrorIs(t, err, handshake.ErrCookie)
	require.ErrorContains(t, err, "b@127.0.0.1 has accepted this node's cookie, so check that of odd@127.0.0.1")
}
