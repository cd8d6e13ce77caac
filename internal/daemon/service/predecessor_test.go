package service

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/node"
)

func TestPredecessorWithoutEPMDIsFoundAtConfiguredPort(t *testing.T) {
	holder, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer holder.Close()
	address := holder.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	for listen, want := range map[string]string{address: address, port: address, "0": "", "": ""} {
		cfg := node.Config{Name: "go@127.0.0.1", EPMD: epmd.None, Listen: listen}
		require.Equal(t, want, holderAddress(t.Context(), cfg), listen)
	}
}
