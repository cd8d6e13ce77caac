package etf

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/util/localruns"
)

func TestFormatShowsLocalPIDAsErlangDoes(t *testing.T) {
	localruns.Add(localruns.Run{Node: "formatted@h", Creation: 7})
	for id, want := range map[uint64]string{
		1000:      "<formatted@h.1000.0>",
		33000:     "<formatted@h.232.1>",
		1<<46 | 5: "<formatted@h.5.2147483648>",
	} {
		require.Equal(t, want, Format(gen.PID{Node: "formatted@h", ID: id, Creation: 7}))
	}
	require.Equal(t, "<formatted@h.33000.0>", Format(gen.PID{Node: "formatted@h", ID: 33000, Creation: 8}))
}
