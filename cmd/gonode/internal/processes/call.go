package processes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"ergo.services/ergo/gen"
	"github.com/spf13/cobra"

	"gonode/cmd/gonode/internal/remote"
	"gonode/etf"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/util/input"
	"gonode/node"
)

// callFlags are the flags shared by the commands in this package.
type callFlags struct {
	remote.Flags
	terms   termFlags
	out     cli.OutputFlags
	timeout time.Duration

	inElixir bool // print text results in Elixir syntax
}

func (f *callFlags) add(cmd *cobra.Command, takesTerms bool) {
	fs := cmd.Flags()
	f.terms.add(fs, takesTerms)
	cli.AddPeriod(fs, &f.timeout, "timeout", 5*time.Second, "timeout, including the time to connect")
	f.out.Add(fs)
	f.Add(fs, "node name to connect as (default assigned by NODE)")
}

// Call returns the command that calls a function.
func Call(a *cli.App) *cobra.Command {
	f := &callFlags{}
	var cast bool
	var expect string
	cmd := &cobra.Command{
		Use:   "call NODE MODULE FUNCTION [ARGS]",
		Short: "Call a function on a node",
		Long: "Call a function on a node and print the result. ARGS is a list of terms in Erlang or\n" +
			"Elixir syntax, or a JSON array with -i json. If ARGS is -, the list is read from standard\n" +
			"input. The exit code is 7 if the function raises an exception.\n\n" +
			"Elixir functions can be written as Module.function. Double-quoted strings are then binaries,\n" +
			"as in Elixir. The function's output and log messages go to standard error.\n\n" +
			"With --cast, they go to the node's console and log as soon as the command has the pid. A line from\n" +
			"that moment may appear in both places.\n\n" +
			"In JSON, null stands for the atom null: -i json sends null as :null, and -o json prints Elixir's\n" +
			"nil as \"nil\".\n\n" +
			"With --expect, the exit code is 6 if the result is different, which makes any function a health\n" +
			"check.",
		Example: "  gonode call a@127.0.0.1 lists seq '[1, 10]'\n  gonode call app@127.0.0.1 String.upcase '[\"abc\"]'\n" +
			"  gonode call app@127.0.0.1 Supervisor.which_children '[Shop.Jobs]'\n" +
			"  gonode call rabbit@db1 rabbit_alarm get_alarms --expect '[]'\n" +
			"  gonode call a@127.0.0.1 erlang nodes -o json | jq .result",
		Args: cli.Takes("NODE MODULE FUNCTION", 2, 4),
		RunE: func(cmd *cobra.Command, args []string) error {
			fun, text, err := parseFunction(args[1:])
			if err != nil {
				return err
			}
			if text, err = readText(a, text); err != nil {
				return err
			}
			list, err := f.terms.list(fun, text)
			if err != nil {
				return err
			}
			var want any
			if cmd.Flags().Changed("expect") {
				if expect, err = readText(a, expect); err != nil {
					return err
				}
				if want, err = f.terms.parse("--expect", fun, expect); err != nil {
					return err
				}
			}
			return f.run(cmd.Context(), a, "call", args[0], want, func(ctx context.Context, t remote.Target) (any, error) {
				if cast {
					return t.Apply(ctx, "erlang", "spawn", gen.Atom(fun.module), gen.Atom(fun.name), append(etf.List{}, list...))
				}
				result, err := t.Apply(ctx, fun.module, fun.name, list...)
				return result, fun.explain(formatException(ctx, t, err, strings.HasPrefix(fun.module, "Elixir.")))
			})
		},
	}
	cli.AddBool(
		cmd.Flags(), &cast, "cast", "",
		"don't wait for the result: print the pid of the process that runs the function (Erlang nodes only)",
	)
	cli.AddValue(cmd.Flags(), &expect, input.Raw, cli.Flag{
		Name: "expect", Type: "term", Help: "check that the result equals this term",
	})
	f.add(cmd, true)
	return cmd
}

type function struct {
	module, name string
	elixir       bool // written in Elixir syntax
}

// isInElixir reports whether f was written in Elixir syntax, or belongs to an Elixir module.
func (f function) isInElixir() bool { return f.elixir || strings.HasPrefix(f.module, "Elixir.") }

// wholeCall matches a function with its arguments in parentheses: lists:seq(1, 10).
var wholeCall = regexp.MustCompile(`(?s)^([^("]+)\((.*)\)$`)

// parseFunction parses MODULE FUNCTION [ARGS], module:function [ARGS] or Module.function [ARGS].
func parseFunction(args []string) (f function, rest string, err error) {
	if m := wholeCall.FindStringSubmatch(args[0]); m != nil && len(args) == 1 {
		args = []string{m[1], "[" + m[2] + "]"}
	}
	f, isQualified := parseQualified(args[0])
	switch {
	case isQualified:
		args = args[1:]
	case len(args) < 2:
		return f, "", cli.Usagef("no FUNCTION given")
	default:
		f = function{module: input.Bare(args[0]), name: input.Bare(args[1])}
		args = args[2:]
	}
	if len(args) > 1 {
		return f, "", cli.Usagef("unexpected argument %q", args[1])
	}
	return f, strings.Join(args, ""), nil
}

// parseQualified parses module:function, Module.function or :module.function.
func parseQualified(text string) (f function, ok bool) {
	if module, name, _ := strings.Cut(text, ":"); module != "" && name != "" {
		return function{module: input.Bare(module), name: input.Bare(name)}, true
	}
	module, name, found := strings.CutLast(text, ".")
	if !found || module == "" {
		return function{}, false
	}
	if name == "" || isCapitalized(name) { // all of it is a module name, as in Elixir.String
		return function{}, false
	}
	module, isErlang := strings.CutPrefix(module, ":")
	if !isErlang {
		module = "Elixir." + strings.TrimPrefix(module, "Elixir.")
	}
	return function{module: module, name: name, elixir: true}, true
}

func isCapitalized(name string) bool { return name != "" && unicode.IsUpper(rune(name[0])) }

// quoted returns terms with each double-quoted string rewritten as a binary, if fun was written in Elixir syntax.
func (f *termFlags) quoted(fun function, terms string) string {
	if !fun.elixir || f.input != "erl" {
		return terms
	}
	literals := regexp.MustCompile(`<<[^>]*>>|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`)
	return literals.ReplaceAllStringFunc(terms, func(literal string) string {
		if literal[0] != '"' {
			return literal
		}
		return "<<" + stringEscape.ReplaceAllStringFunc(literal, byteSegment) + "/utf8>>"
	})
}

// stringEscape matches an escape sequence such as \x89, or the start of any other one.
var stringEscape = regexp.MustCompile(`\\(?:x[[:xdigit:]]{2}|.)`)

// byteSegment moves an escape sequence such as \x89 out of a /utf8 segment, because it is a single byte in Elixir.
func byteSegment(escape string) string {
	if !strings.HasPrefix(escape, `\x`) || escape == `\x` {
		return escape
	}
	return `"/utf8,"` + escape + `","`
}

// explain adds a hint to err if f itself is undefined on the node. It adds none if f called an undefined function.
func (f function) explain(err error) error {
	e, ok := errors.AsType[*node.Exception](err)
	if !ok || !errors.Is(e, node.ErrUndef) || len(e.Stack) == 0 {
		return err
	}
	if !f.isIn(e.Stack[0]) {
		return err
	}
	if isCapitalized(f.module) && !strings.HasPrefix(f.module, "Elixir.") {
		return cli.WithHint(err, "the Elixir module is named Elixir.%s; you can also write %[1]s.%s", f.module, f.name)
	}
	return cli.WithHint(err, "the node exports no function with this name and number of arguments")
}

// isIn reports whether a frame of a stack trace is a call of f.
func (f function) isIn(frame any) bool {
	call, _ := frame.(etf.Tuple)
	if len(call) < 2 {
		return false
	}
	return call[0] == gen.Atom(f.module) && call[1] == gen.Atom(f.name)
}

// formattedException is an exception with the text that a shell prints for it.
type formattedException struct {
	error
	text string
}

func (e *formattedException) Error() string { return e.text }
func (e *formattedException) Unwrap() error { return e.error }

// formatException asks the node to format an exception the way the Erlang or Elixir shell does. If the node can't, as on
// OTP 23, err is returned unchanged.
func formatException(ctx context.Context, t remote.Target, err error, elixir bool) error {
	e, ok := errors.AsType[*node.Exception](err)
	if !ok {
		return err
	}
	module, function := "erl_error", "format_exception"
	if elixir {
		module, function = "Elixir.Exception", "format"
	}
	text, failed := t.Call(ctx, module, function, gen.Atom(e.Class), e.Reason, e.Stack)
	if failed == nil {
		text, failed = t.Call(ctx, "unicode", "characters_to_binary", text)
	}
	if b, ok := text.([]byte); ok && failed == nil {
		return &formattedException{err, strings.TrimRight(string(b), "\n")}
	}
	return err
}

type result struct {
	Node      string          `json:"node"`
	Result    json.RawMessage `json:"result,omitempty"`
	Exception *exception      `json:"exception,omitempty"`
	Millis    float64         `json:"ms"`
	Exit      int             `json:"exit"`
}

type exception struct {
	Class  string          `json:"class"` // error, exit or throw
	Reason json.RawMessage `json:"reason"`
	Stack  json.RawMessage `json:"stack"`
	Text   string          `json:"text"`
}

// run connects to target, calls do, and prints the resulting term or exception. If want isn't nil, a result that differs
// from want is an error.
func (f *callFlags) run(ctx context.Context, a *cli.App, verb, target string, want any, do func(context.Context, remote.Target) (any, error)) error {
	line := result{Node: target}
	var term any
	err := f.With(ctx, a, target, f.timeout, func(ctx context.Context, t remote.Target) error {
		line.Node = t.Name
		began := time.Now()
		var err error
		term, err = do(ctx, t)
		line.Millis = float64(time.Since(began).Microseconds()) / 1000
		return err
	})
	p := f.out.Printer(a).IgnoringClosedPipe()
	if e, ok := errors.AsType[*node.Exception](err); ok {
		line.Exit = cli.ExitException
		line.Exception = &exception{
			Class:  string(e.Class),
			Reason: f.terms.json(e.Reason),
			Stack:  f.terms.json(e.Stack),
			Text:   string(e.Class) + ": " + etf.Format(e.Reason),
		}
		if !p.Text() && p.Format != output.Name && p.Format != output.Erl {
			if err := (output.View[result]{}).One(p, line); err != nil {
				return err
			}
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	var unexpected error
	if want != nil && !etf.Equal(term, want) {
		unexpected = cli.WithCode(cli.ExitCondition, fmt.Errorf("%s: the result is not %s", verb, etf.FormatLimit(want, 200)))
		line.Exit = cli.ExitCondition
	}
	printed, err := writeTerm(p, term, f.inElixir)
	if !printed {
		line.Result = f.terms.json(term)
		err = output.View[result]{}.One(p, line)
	}
	return errors.Join(err, unexpected)
}

// Eval returns the command that evaluates expressions.
func Eval(a *cli.App) *cobra.Command {
	f := &callFlags{}
	cmd := &cobra.Command{
		Use:   "eval NODE EXPRESSION",
		Short: "Evaluate Erlang or Elixir expressions on a node",
		Long: "Evaluate Erlang expressions on a node and print the value of the last one. Separate them with\n" +
			"commas or periods. Input that isn't valid Erlang is evaluated as Elixir if the node has Elixir. If\n" +
			"EXPRESSION is -, it is read from standard input. The expressions' output and log messages go to\n" +
			"standard error. The exit code is 7 if they raise an exception. They keep running on the node after\n" +
			"--timeout has expired. If they start a process, a line that it prints as the command ends may also\n" +
			"appear on the node's console.\n\n" +
			"On a terminal, the value of Elixir code is printed in Elixir's syntax.",
		Example: "  gonode eval a@127.0.0.1 'X = 6, X * 7'\n" +
			"  gonode eval a@127.0.0.1 '[{N, erpc:call(N, os, getpid, [])} || N <- nodes()]'\n" +
			"  gonode eval app@127.0.0.1 'Node.list()'",
		Args: cli.Takes("NODE EXPRESSION", 2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := readText(a, args[1])
			if err != nil {
				return err
			}
			if strings.TrimSpace(text) == "" {
				return cli.Usagef("the expression is empty")
			}
			return f.run(cmd.Context(), a, "eval", args[0], nil, func(ctx context.Context, t remote.Target) (any, error) {
				value, isElixir, err := t.Eval(ctx, text)
				f.inElixir = isElixir && cli.IsTerminal(a.Stdout) // piped output stays in Erlang syntax, for scripts
				return value, formatException(ctx, t, err, isElixir)
			})
		},
	}
	f.add(cmd, false)
	return cmd
}
