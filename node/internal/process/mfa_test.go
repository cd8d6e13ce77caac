package process

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/erlerr"
)

func TestUndefNamesTheMissingFunction(t *testing.T) {
	for stack, want := range map[string]string{
		`[{inet_db, res_option, [secret], []}, {erl_eval, expr, 5, []}]`: "exception error: undefined function inet_db:res_option/1",
		`[{shop, stock, 2, []}]`: "exception error: undefined function shop:stock/2",
		`[]`:                     "exception error: undef",
		`[nonsense]`:             "exception error: undef",
	} {
		term, err := etf.ParseText(stack)
		require.NoError(t, err)
		require.EqualError(t, &erlerr.Exception{Class: erlerr.ClassError, Reason: gen.Atom("undef"), Stack: term.(etf.List)}, want)
	}
}
