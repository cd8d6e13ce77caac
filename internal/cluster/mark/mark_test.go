package mark

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoMemberStaysAMemberIfMarksCannotBeRead(t *testing.T) {
	silent := func(context.Context, string, string, any, ...any) error { return context.DeadlineExceeded }
	members, others := Reveal(t.Context(), silent, []string{"web@h"}, []string{"go@h", "remsh@h"}, []string{"go@h", "gone@h"})
	require.Equal(t, []string{"web@h", "go@h"}, members)
	require.Equal(t, []string{"remsh@h"}, others)
}
