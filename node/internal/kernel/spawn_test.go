package kernel

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
)

func TestSpawnOfUnknownFunctionFailsAsInErlang(t *testing.T) {
	for name, test := range map[string]struct {
		module, function gen.Atom
		args, options    string
		link, monitor    bool
		exit             string
	}{
		"plain":     {module: "m", function: "f", args: "[1, 2]", options: "[]", exit: "{undef, [{m, f, [1, 2], []}]}"},
		"monitored": {module: "m", function: "f", args: "[]", options: "[monitor, {priority, high}]", monitor: true, exit: "{undef, [{m, f, [], []}]}"},
		"linked":    {module: "m", function: "f", args: "[]", options: "[link]", link: true, exit: "{undef, [{m, f, [], []}]}"},
		"erpc call": {module: "erpc", function: "execute_call", args: "[res, lists, seq, [1, 3]]", options: "[monitor]", monitor: true,
			exit: "{res, error, undef, [{lists, seq, [1, 3], []}]}"},
		"erpc cast": {module: "erpc", function: "execute_cast", args: "[lists, seq, [1, 3]]", options: "[]",
			exit: "{undef, [{lists, seq, [1, 3], []}]}"},
		"erpc fun": {module: "erpc", function: "execute_call", args: "[res, 1, 2, []]", options: "[monitor]", monitor: true,
			exit: "{res, error, {erpc, badarg}}"},
		"erpc call, improper": {module: "erpc", function: "execute_call", args: "[res, lists, seq, [1|3]]", options: "[monitor]", monitor: true,
			exit: "{res, error, badarg, [{erlang, apply, [lists, seq, [1|3]], []}]}"},
		"erpc cast, improper": {module: "erpc", function: "execute_cast", args: "[lists, seq, [1|3]]", options: "[]",
			exit: "{badarg, [{erlang, apply, [lists, seq, [1|3]], []}]}"},
		"proc_lib": {module: "proc_lib", function: "init_p", args: "[parent, [], m, f, [1]]", options: "[link]", link: true,
			exit: "{undef, [{m, f, [1], []}]}"},
		"other erpc": {module: "erpc", function: "execute_other", args: "[]", options: "[]",
			exit: "{undef, [{erpc, execute_other, [], []}]}"},
	} {
		t.Run(name, func(t *testing.T) {
			args := parse(t, test.args)
			s := parseSpawn(&dist.Signal{
				Module: test.module, Function: test.function, Arity: len(args.(etf.List)), Message: args,
				Options: parse(t, test.options),
			})
			require.Empty(t, s.refused)
			require.Equal(t, test.link, s.link)
			require.Equal(t, test.monitor, s.monitor)
			invalid := s.parseArgs()
			if invalid == nil {
				o := s.target.Undefined()
				invalid = &o
			}
			requireTerm(t, test.exit, invalid.reason(s.tag))
		})
	}
}

func TestSpawnRefusesInvalidOptions(t *testing.T) {
	for _, option := range []string{"nonsense", "{nonsense, 1}", "{1, 2}", "{priority}"} {
		s := parseSpawn(&dist.Signal{Module: "m", Function: "f", Options: etf.List{parse(t, option)}})
		require.Equal(t, gen.Atom("badopt"), s.refused, option)
	}
	require.Equal(t, gen.Atom("badopt"), parseSpawn(&dist.Signal{Options: gen.Atom("link")}).refused)
	require.Empty(t, parseSpawn(&dist.Signal{}).refused, "there are no options")
}

func TestSpawnWithInvalidArgumentsExitsWithBadarg(t *testing.T) {
	for _, args := range []any{etf.List{}, gen.Atom("x")} {
		s := parseSpawn(&dist.Signal{Module: "m", Function: "f", Arity: 2, Message: args})
		require.Equal(t, gen.Atom("badarg"), s.parseArgs().reason(nil), args)
	}
}
