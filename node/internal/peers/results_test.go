package peers

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
)

func TestHandshakeErrorsMapToResultLabels(t *testing.T) {
	for want, err := range map[string]error{
		"ok":        nil,
		"yielded":   fmt.Errorf("x: %w", handshake.ErrNok),
		"cookie":    &handshake.Error{Kind: handshake.ErrCookie},
		"flags":     &handshake.Error{Kind: handshake.ErrOldVersion},
		"refused":   &handshake.Error{Kind: handshake.ErrName},
		"tls":       &handshake.Error{Kind: handshake.ErrCertificate},
		"malformed": &handshake.Error{Kind: handshake.ErrMalformed},
		"timeout":   &handshake.Error{Kind: handshake.ErrTimeout},
		"closed":    errors.New("reset"),
	} {
		require.Equal(t, want, result(err))
	}
}
