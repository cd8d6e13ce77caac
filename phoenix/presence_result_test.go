package phoenix

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/node/nodetest"
)

func TestListChecksItsResultBeforeItLooksForANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		presence := open(t, n).Presence("MyAppWeb.Presence")
		for _, result := range []any{nil, map[string]any{}, (*map[string]any)(nil)} {
			require.ErrorContains(t, presence.List(t.Context(), "room:1", result), "pass a non-nil pointer", "%#v", result)
		}
		require.ErrorIs(t, presence.List(t.Context(), "room:1", new(map[string]any)), ErrNoNodes)
	})
}
