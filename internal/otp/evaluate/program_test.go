package evaluate

import (
	"context"
	"testing"
	"testing/fstest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

var example = Program{Name: "main.erl", Files: fstest.MapFS{
	"main.erl": {Data: []byte("%% Input:   B - a number: any\n%% Uses:    sum.erl - Sum\n%% Uses:    one.erl - One, Two\n\n" +
		"%% Input:   C - not in the header\nSum(\n    One,\n    %% a comment\n    B\n).\n")},
	"sum.erl": {Data: []byte("%% Input:   B - again\n%% Uses:    one.erl - Two\n%% Defines: Sum\n\nSum = \"100%\",\n")},
	"one.erl": {Data: []byte("%% Input:   A - a number\r\n%% Defines: One, Two\r\n\r\nOne = Two = A,\r\n")},
}}

func TestUsedFilesComeFirstAndOnceWithoutComments(t *testing.T) {
	linked, err := example.link()
	require.NoError(t, err)
	a, b, one, two, sum := gen.Atom("A"), gen.Atom("B"), gen.Atom("One"), gen.Atom("Two"), gen.Atom("Sum")
	require.Equal(t, etf.List{
		etf.Tuple{[]byte("One = Two = A."), etf.List{a}, etf.List{one, two}},
		etf.Tuple{[]byte(`Sum = "100%".`), etf.List{b, two}, etf.List{sum}},
		etf.Tuple{[]byte("Sum(\nOne,\nB\n)."), etf.List{b, sum, one, two}, etf.List{}},
	}, linked.files)
}

func TestRunRequiresExactlyTheDeclaredInputs(t *testing.T) {
	call := func(context.Context, string, string, any, ...any) error { return nil }
	run := func(variables map[string]any) error { return example.Run(t.Context(), call, variables, nil) }
	require.NoError(t, run(map[string]any{"A": 1, "B": 2}))
	require.EqualError(t, run(map[string]any{"A": 1}), "main.erl has the inputs [A B], but got [A]")
	require.EqualError(t, run(map[string]any{"A": 1, "B": 2, "C": 3}), "main.erl has the inputs [A B], but got [A B C]")
	require.ErrorContains(t, run(map[string]any{"A": 1, "B": Program{Files: example.Files, Name: "gone.erl"}}), "gone.erl")
}
