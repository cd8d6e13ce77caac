package certtest

import (
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIssuesRSAKeysOnlyForOTP26(t *testing.T) {
	for asked, want := range map[string]x509.PublicKeyAlgorithm{"otp27": x509.ECDSA, "all": x509.ECDSA, "long otp26": x509.RSA} {
		t.Setenv("GONODE_TEST", asked)
		require.Equal(t, want, Server(t).Certificates[0].Leaf.PublicKeyAlgorithm, asked)
	}
}
