package process

import (
	"errors"
	"fmt"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/erlerr"
)

func TestExitReasonMatchesErgoErrors(t *testing.T) {
	known := []error{gen.ErrProcessUnknown, gen.ErrNoConnection, gen.TerminateReasonKill}
	for term, want := range map[string]error{
		"noproc": gen.ErrProcessUnknown, "noconnection": gen.ErrNoConnection,
		"kill": gen.TerminateReasonKill, "killed": gen.TerminateReasonKill, "{oops, 1}": nil,
	} {
		reason := &erlerr.ExitReason{Term: parse(t, term)}
		for _, err := range known {
			require.Equal(t, err == want, errors.Is(reason, err), "%s %v", term, err)
		}
	}
	oops := &erlerr.ExitReason{Term: parse(t, "{oops, 1}")}
	require.ErrorIs(t, oops, &erlerr.ExitReason{Term: parse(t, "{oops, 1}")})
	require.NotErrorIs(t, oops, &erlerr.ExitReason{Term: parse(t, "{oops, 2}")})
	require.NotErrorIs(t, oops, (*erlerr.ExitReason)(nil))
}

func TestErrorReplyEncodesNilPointerAsError(t *testing.T) {
	for _, err := range []error{errors.New("faulty"), (*faulty)(nil), &faulty{}} {
		data, marshalErr := etf.Marshal(ErrorReply(err))
		require.NoError(t, marshalErr)
		var reply any
		require.NoError(t, etf.Unmarshal(data, &reply))
		requireTerm(t, `{error, <<"faulty">>}`, reply)
	}
}

// A caller must be able to tell a failure of the service from the failure of a call that the service has made.
func TestErrorReplyMarksDownstreamFailures(t *testing.T) {
	noproc, soldOut := &erlerr.ExitReason{Term: gen.Atom("noproc")}, &etf.Error{Reason: gen.Atom("sold_out")}
	for _, c := range []struct {
		err  error
		want string
	}{
		{noproc, "{error, noproc}"},
		{fmt.Errorf("call stock: %w", noproc), `{error, {noproc, <<"call stock: noproc">>}}`},
		{Overloaded, "{error, overloaded}"},
		{fmt.Errorf("call stock: %w", Overloaded), `{error, {overloaded, <<"call stock: error overloaded">>}}`},
		{fmt.Errorf("call stock: %w", soldOut), "{error, sold_out}"},
	} {
		var reply any
		require.NoError(t, etf.Convert(ErrorReply(c.err), &reply))
		requireTerm(t, c.want, reply)
		require.ErrorIs(t, etf.Convert(ErrorReply(c.err), etf.OK(nil)), &etf.Error{Reason: reasonAtom(reply)})
	}
}

// reasonAtom returns the atom in {error, Atom} or {error, {Atom, Text}}.
func reasonAtom(reply any) any {
	reason := reply.(etf.Tuple)[1]
	if t, ok := reason.(etf.Tuple); ok {
		return t[0]
	}
	return reason
}

func TestExceptionsAreFormattedAsInElixir(t *testing.T) {
	for reason, want := range map[string]string{
		`#{'__struct__' => 'Elixir.ArgumentError', '__exception__' => true, message => <<"no such user">>}`: "(ArgumentError) no such user",
		`#{'__struct__' => 'Elixir.KeyError', '__exception__' => true, message => nil, key => a}`:           "(KeyError) %{key: :a}",
		`#{'__struct__' => 'Elixir.Ecto.InvalidChangesetError', '__exception__' => true, changeset => #{params => secret,
			'__struct__' => 'Elixir.Ecto.Changeset', errors => [{name, {<<"is taken">>, []}}]}}`: "(Ecto.InvalidChangesetError) invalid changeset: name is taken",
		`#{message => <<"x">>}`: `exception error: #{message => <<"x">>}`,
	} {
		e := &erlerr.Exception{Class: erlerr.ClassError, Reason: parse(t, reason)}
		require.Equal(t, want, e.Error())
	}
	exit := parse(t, `{#{'__struct__' => 'Elixir.RuntimeError', '__exception__' => true, message => <<"oops">>}, []}`)
	require.Equal(t, "(RuntimeError) oops", (&erlerr.ExitReason{Term: exit}).Error())
}
