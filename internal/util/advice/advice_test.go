package advice

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSplitKeepsContextAndJoinsRemedies(t *testing.T) {
	wrapped := fmt.Errorf("read: %w", Add(io.EOF, "retry"))
	for _, tt := range []struct {
		err                 error
		text, cause, remedy string
	}{
		{io.EOF, "EOF", "EOF", ""},
		{wrapped, "read: EOF (retry)", "read: EOF", "retry"},
		{Add(wrapped, "or give up"), "read: EOF (retry; or give up)", "read: EOF", "retry; or give up"},
	} {
		require.EqualError(t, tt.err, tt.text)
		require.ErrorIs(t, tt.err, io.EOF)
		cause, remedy := Split(tt.err)
		require.Equal(t, tt.cause, cause)
		require.Equal(t, tt.remedy, remedy)
	}
}
