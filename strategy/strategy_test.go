package strategy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist"
)

func TestCheckName(t *testing.T) {
	require.NoError(t, CheckName("rabbit@host-1.example.org"))
	require.Equal(
		t, dist.NameError{Reason: `invalid node name "my.app@127.0.0.1": only letters, digits, _ and - are allowed before the @`},
		CheckName("my.app@127.0.0.1"),
	)
}
