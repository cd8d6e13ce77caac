package process

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/format/contract"
)

func TestRecentCallsAreGroupedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Meters
		recent := func() contract.RecentCalls {
			sums := all.Recent(func(name string) string { return strings.TrimSuffix(name, ":get") })
			require.Len(t, sums, 1)
			return *sums[0]
		}
		want := contract.RecentCalls{Name: "prices", Periods: make([]contract.Period, contract.CallPeriods), Callers: []string{"a@h"}}

		all.Of("prices").Count("a@h", CallCanceled, 0)
		all.Of("prices:get").Count("a@h", CallCanceled, 0)
		all.Of(Other).Count("c@h", CallCanceled, 0)
		time.Sleep(2 * contract.CallPeriod)
		all.Of("prices:get").Count("b@h", CallFailed, 0)
		want.Periods[0] = contract.Period{Finished: 1}
		want.Periods[2] = contract.Period{Finished: 2, Canceled: 2}
		require.Equal(t, want, recent())

		time.Sleep(contract.CallPeriods * contract.CallPeriod) // the ring has come round to the same place
		all.Of("prices:get").Count("b@h", CallOK, 0)
		want.Periods[2] = contract.Period{}
		want.Callers = nil
		require.Equal(t, want, recent())
	})
}
