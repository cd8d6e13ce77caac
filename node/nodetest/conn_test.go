package nodetest

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"
)

func TestConnImplementsNetConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		one, err := sharedNetwork.newHost(t, "one", "")
		require.NoError(t, err)
		two, err := sharedNetwork.newHost(t, "two", "")
		require.NoError(t, err)
		a, err = one.dial(t.Context(), "two")
		require.NoError(t, err)
		b, err = two.Accept()
		return a, b, func() {
			for _, c := range []interface{ Close() error }{a, b, one, two} {
				c.Close()
			}
		}, err
	})
}
