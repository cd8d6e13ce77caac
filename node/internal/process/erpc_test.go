package process

import (
	"errors"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/erlerr"
)

func TestERPCExitReasonBecomesError(t *testing.T) {
	ref := gen.Ref{Node: "go@h", Creation: 1, ID: [3]uint64{1, 2, 3 << 32}}
	f := FunctionCall{Module: "m", Function: "f", Args: etf.List{int64(1)}}
	g := FunctionCall{Module: "m", Function: "g", Args: f.Args}
	stack := etf.List{etf.Tuple{gen.Atom("m"), gen.Atom("f"), etf.List{int64(1)}, etf.List{}}}
	for _, test := range []struct {
		reason any
		want   erlerr.Exception
	}{
		{etf.Tuple{ref, erlerr.ClassThrow, gen.Atom("x")}, erlerr.Exception{Class: erlerr.ClassThrow, Reason: gen.Atom("x"), Stack: nil}},
		{etf.Tuple{ref, erlerr.ClassExit, gen.Atom("x")}, erlerr.Exception{Class: erlerr.ClassExit, Reason: gen.Atom("x"), Stack: nil}},
		{etf.Tuple{ref, erlerr.ClassError, gen.Atom("undef"), stack}, erlerr.Exception{Class: erlerr.ClassError, Reason: gen.Atom("undef"), Stack: stack}},
		{etf.Tuple{ref, erlerr.ClassError, etf.Tuple{gen.Atom("erpc"), gen.Atom("badarg")}}, erlerr.Exception{Class: erlerr.ClassError, Reason: etf.Tuple{gen.Atom("erpc"), gen.Atom("badarg")}, Stack: nil}},
	} {
		err := f.error(ref, test.reason)
		e, ok := errors.AsType[*erlerr.Exception](err)
		require.True(t, ok)
		require.Equal(t, test.want, *e)
		require.Equal(t, test.want.Reason == gen.Atom("undef"), errors.Is(err, erlerr.ErrUndef))
	}
	require.NotErrorIs(t, g.error(ref, etf.Tuple{ref, erlerr.ClassError, gen.Atom("undef"), stack}), erlerr.ErrUndef, "m:g/1 has called m:f/1")
	byArity := etf.List{etf.Tuple{gen.Atom("m"), gen.Atom("f"), int64(1), etf.List{}}}
	require.ErrorIs(t, f.error(ref, etf.Tuple{ref, erlerr.ClassError, gen.Atom("undef"), byArity}), erlerr.ErrUndef)
	byArity[0].(etf.Tuple)[2] = int64(2)
	require.NotErrorIs(t, f.error(ref, etf.Tuple{ref, erlerr.ClassError, gen.Atom("undef"), byArity}), erlerr.ErrUndef, "m:f/2")
	require.ErrorIs(t, f.error(ref, gen.Atom("noconnection")), gen.ErrNoConnection)
	require.Error(t, f.error(ref, etf.Tuple{gen.Atom("y"), gen.Atom("return"), gen.Atom("x")}))
}
