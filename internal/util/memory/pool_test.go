package memory

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShareHasWhatOthersLeave(t *testing.T) {
	for _, test := range []struct {
		name               string
		own, second, third int
		want               int
	}{
		{"nothing is in use", 0, 0, 0, 64},
		{"its own use doesn't count", 60, 0, 0, 64},
		{"the others leave enough", 0, 20, 12, 64},
		{"the others leave less", 10, 40, 20, 36},
		{"another part exceeds its limit", 0, 75, 0, 32},
		{"the others leave nothing", 0, 64, 64, 16},
	} {
		t.Run(test.name, func(t *testing.T) {
			pool := NewPool(96)
			own, second, third := pool.Share(16, 64), pool.Share(16, 64), pool.Share(16, 64)
			own.Add(test.own)
			second.Add(test.second)
			third.Add(test.third)
			require.Equal(t, test.want, own.Limit())

			second.Add(-test.second)
			third.Add(-test.third)
			require.Equal(t, 64, own.Limit(), "the others have released their memory")
		})
	}
}

func TestQueuesAboveTheirShareOnlyStopGrowing(t *testing.T) {
	pool := NewPool(budgetLimit)
	b, other := NewBudget(pool.Share(budgetLimit/4, budgetLimit)), pool.Share(0, budgetLimit)
	accounts := newAccounts(b, 2)
	accounts[0].Add(queueLimit - 100)
	other.Add(budgetLimit)
	require.False(t, accounts[0].Fits(100))
	require.True(t, accounts[1].Fits(smallMessage))

	other.Add(-budgetLimit)
	require.True(t, accounts[0].Fits(100))
}
