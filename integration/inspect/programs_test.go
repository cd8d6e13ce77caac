package inspect

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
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

// embeddedPrograms returns the text of each Erlang file of the product, by its path.
func embeddedPrograms(t *testing.T) map[string]string {
	programs := make(map[string]string)
	notProduct := []string{"_build", "bin", "deps", "examples", "integration", "testdata"}
	err := fs.WalkDir(os.DirFS(harness.Root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !entry.IsDir():
			if path.Ext(name) == ".erl" {
				programs[name] = harness.ReadFile(t, name)
			}
		case name != "." && strings.HasPrefix(entry.Name(), "."), slices.Contains(notProduct, entry.Name()):
			return fs.SkipDir
		}
		return nil
	})
	require.NoError(t, err)
	return programs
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
