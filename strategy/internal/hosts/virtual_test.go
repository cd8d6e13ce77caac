package hosts

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
)

func TestOnlyHostKeepsInnerRemedy(t *testing.T) {
	inner := &epmd.Error{Reason: epmd.ReasonTimeout, Addr: "shop:4369"}
	innerCause, innerRemedy := inner.Advice()
	cause, remedy := onlyHostError{fmt.Errorf("list nodes: %w", inner)}.Advice()
	require.Equal(t, "list nodes: "+innerCause, cause)
	require.Equal(t, innerRemedy+"; "+onlyHostRemedy, remedy)
}
