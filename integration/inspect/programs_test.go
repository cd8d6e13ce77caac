package inspect

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/internal/otp/evaluate"
)

// lintFunction is an Erlang expression that returns erl_lint's errors and warnings for the function check/1.
const lintFunction = `
	{ok, Tokens, _} = erl_scan:string(%q),
	{ok, Function} = erl_parse:parse_form(Tokens),
	Forms = [{attribute, 1, module, check}, {attribute, 1, export, [{check, 1}]}, Function],
	case erl_lint:module(Forms, "", [warn_export_vars]) of
		{ok, Warnings} -> Warnings;
		{error, Errors, Warnings} -> Errors ++ Warnings
	end`

// Each file becomes the body of a function whose arguments are the variables that its header declares. So erl_lint reports
// both a variable that isn't declared and a declaration that isn't used. Program.Run checks that Go supplies the inputs.
func TestEmbeddedProgramsMatchTheirHeaders(t *testing.T) {
	programs := embeddedPrograms(t)
	require.Contains(t, programs, "events/relay.erl")
	for name, text := range programs {
		assert.Contains(t, text, "\n%% Cost: ", name)
		if strings.HasSuffix(text, ".\n") {
			assert.Contains(t, text, "\n%% Result: ", name)
		}
		for _, use := range evaluate.ParseHeader([]byte(text)).Uses {
			used, ok := programs[path.Join(path.Dir(name), use.File)]
			if !ok {
				used = programs["internal/otp/evaluate/"+use.File]
			}
			assert.Subset(t, evaluate.ParseHeader([]byte(used)).Defines, use.Names, "%s uses %s", name, use.File)
		}
	}
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("lint")
		for name, text := range programs {
			assert.Equal(t, "[]", b.Eval(t, fmt.Sprintf(lintFunction, asFunction(text))), name)
		}
	})
}

// asFunction returns a file as the function check/1, with the same line numbers.
func asFunction(text string) string {
	header := evaluate.ParseHeader([]byte(text))
	body := strings.TrimRight(text, ",.\n")
	return fmt.Sprintf("check({%s}) -> %s, {%s}.", strings.Join(header.Needs(), ", "), body, strings.Join(header.Defines, ", "))
}

// embeddedPrograms returns the text of each Erlang file of the product that nodes interpret, by its path. That leaves out only
// the modules of the Erlang library, which users compile.
func embeddedPrograms(t *testing.T) map[string]string {
	programs := productFiles(t, ".erl")
	maps.DeleteFunc(programs, func(name, text string) bool {
		return path.Dir(name) == harness.ErlangLibrary && strings.Contains(text, "\n-module(")
	})
	return programs
}

// productFiles returns the text of each file of the product that has the given extension, by its path.
func productFiles(t *testing.T, extension string) map[string]string {
	files := make(map[string]string)
	notProduct := []string{"_build", "bin", "deps", "examples", "integration", "testdata"}
	err := fs.WalkDir(os.DirFS(harness.Root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !entry.IsDir():
			if path.Ext(name) == extension && !strings.HasSuffix(name, "_test.go") {
				files[name] = harness.ReadFile(t, name)
			}
		case name != "." && strings.HasPrefix(entry.Name(), "."), slices.Contains(notProduct, entry.Name()):
			return fs.SkipDir
		}
		return nil
	})
	require.NoError(t, err)
	return files
}

// findTimeouts is an Erlang expression that parses expressions, and returns the line of each receive whose timeout is
// neither a literal 0 nor infinity. It also finds such a receive in a syntax tree that is written as a term.
const findTimeouts = `
	{ok, Tokens, _} = erl_scan:string(%q),
	Find = fun
		Find({'receive', _, Clauses, {integer, _, 0}, Body}) -> Find([Clauses, Body]);
		Find({'receive', _, Clauses, {atom, _, infinity}, Body}) -> Find([Clauses, Body]);
		Find({'receive', Line, Clauses, Timeout, Body}) -> [{line, Line} | Find([Clauses, Timeout, Body])];
		Find({tuple, Line, [{atom, _, 'receive'}, _, _, _, _]}) -> [{line, Line}];
		Find(Form) when is_tuple(Form) -> Find(tuple_to_list(Form));
		Find(Forms) when is_list(Forms) -> lists:flatmap(Find, Forms);
		Find(_) -> []
	end,
	case erl_parse:parse_exprs(Tokens) of
		{ok, Expressions} -> Find(Expressions);
		{error, _} -> not_erlang_expressions
	end`

// The timeout of an interpreted receive can crash the VM; see internal/otp/evaluate/await.erl.
func TestInterpretedCodeHasNoReceiveTimeouts(t *testing.T) {
	sources := embeddedPrograms(t)
	maps.Copy(sources, receivesInGoStrings(t))
	maps.Copy(sources, receivesInManual(t))
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("lint")
		timeoutsIn := func(text string) string {
			return b.Eval(t, fmt.Sprintf(findTimeouts, strings.TrimRight(text, ",.\n")+"\n."))
		}
		for text, want := range map[string]string{
			"receive a -> ok end, receive after 0 -> ok end, receive after infinity -> ok end": "[]",
			"try ok after 5 end":                                   "[]",
			"receive after 5 -> ok end":                            "[{line,1}]",
			"fun(T) -> [receive a -> ok after T -> ok end] end":    "[{line,1}]",
			"receive after 0 ->\nreceive after 5 -> ok end end":    "[{line,2}]",
			"{'receive', 1, [], {integer, 1, 5}, [{atom, 1, ok}]}": "[{line,1}]",
			"after 5 -> ok end":                                    "not_erlang_expressions",
		} {
			require.Equal(t, want, timeoutsIn(text), text)
		}
		for name, text := range sources {
			assert.Equal(t, "[]", timeoutsIn(text), "%s must be complete expressions that use Await for timeouts", name)
		}
	})
}

// mayReceive matches text that may be a part of a receive expression, or its syntax tree.
var mayReceive = regexp.MustCompile(`(?s)\b(receive|after)\b.*->|'receive'`)

// receivesInGoStrings returns the product's string literals that match mayReceive, by their positions.
func receivesInGoStrings(t *testing.T) map[string]string {
	found := make(map[string]string)
	positions := token.NewFileSet()
	files := productFiles(t, ".go")
	require.NotEmpty(t, files)
	for name, source := range files {
		file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			text, err := strconv.Unquote(literal.Value)
			require.NoError(t, err)
			if mayReceive.MatchString(text) {
				found[positions.Position(literal.Pos()).String()] = text
			}
		}
	}
	return found
}

// receivesInManual returns the manual's snippets that match mayReceive. Users run them in a shell, unless they are modules.
func receivesInManual(t *testing.T) map[string]string {
	found := make(map[string]string)
	for name, page := range productFiles(t, ".md") {
		for i, snippet := range manual.Snippets(page) {
			isModule := strings.Contains(snippet.Text, "-module(") || strings.Contains(snippet.Text, "defmodule ")
			if !isModule && mayReceive.MatchString(snippet.Text) {
				found[fmt.Sprintf("snippet %d of %s", i+1, name)] = snippet.Text
			}
		}
	}
	return found
}

// An exit reason may be any term. This one has no atom that could be shown.
func TestCrashLoopWithTextAsReasonIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("shop"), "ok", `Start = fun() -> {ok, spawn_link(fun() -> timer:sleep(100), exit(<<"s3cret">>) end)} end,
			gonode_crashes:run(#{intensity => 1000, period => 5}, [#{id => importer, start => {erlang, apply, [Start, []]}}])`)
		require.Equal(t, "The last exit reason was _.", requireFinding(c, "shop", "importer on shop has restarted ").Why)
	})
}
