package hosts

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/util/advice"
)

func TestOnlyHostKeepsInnerRemedy(t *testing.T) {
	inner := &epmd.Error{Reason: epmd.ReasonTimeout, Addr: "shop:4369", Err: &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}}
	innerCause, innerRemedy := inner.Advice()
	cause, remedy := advice.Split(ExplainOnlyHost(fmt.Errorf("list nodes: %w", inner)))
	require.Equal(t, "list nodes: "+innerCause, cause)
	require.Equal(t, innerRemedy+"; "+onlyHostRemedy, remedy)
}
