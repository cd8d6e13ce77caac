package process

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func TestOnlyTheLatestEndedMonitorsAreKept(t *testing.T) {
	ref := func(i int) gen.Ref { return gen.Ref{ID: [3]uint64{uint64(i)}} }
	var ended endedMonitors
	for i := range 2*keptMonitors + 1 {
		ended.add(ref(i))
	}
	require.False(t, ended.take(ref(keptMonitors-1)))
	for _, i := range []int{keptMonitors, 2 * keptMonitors} {
		require.True(t, ended.take(ref(i)))
		require.False(t, ended.take(ref(i)))
	}
}
