package etf

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLargeBinariesAreCopiedCompletely(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	var want [][]byte
	for _, size := range []int{1, largeOutput + 1, 0, copyPiece - 1, copyPiece, largeOutput, 1} {
		b := make([]byte, size)
		_, _ = random.Read(b)
		want = append(want, b)
	}
	data, err := Marshal(want)
	require.NoError(t, err)
	var got [][]byte
	require.NoError(t, Unmarshal(data, &got))
	for i := range want {
		require.True(t, bytes.Equal(want[i], got[i]), "binary %d", i)
	}
}
