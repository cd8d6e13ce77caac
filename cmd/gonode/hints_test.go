package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/node"
)

// mention matches a gonode command, a flag or a GONODE_ variable.
var mention = regexp.MustCompile(`\bgonode( [a-z]+)+|(^|[ (])--[a-z][a-z-]*|GONODE_[A-Z_]+`)

// checkHint returns an error if a hint names a command that doesn't exist, or a flag or variable that cmd doesn't have. Once
// the hint has named another command, that command's flags and variables are allowed too.
func checkHint(cmd *cobra.Command, hint string) error {
	known := make(map[string]bool)
	learn := func(cmd *cobra.Command) {
		cmd.InitDefaultHelpFlag()
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			known["--"+f.Name] = true
			known[cli.EnvName(f.Name)] = cli.HasEnv(f)
		})
	}
	learn(cmd)
	for _, word := range mention.FindAllString(hint, -1) {
		word = strings.TrimLeft(word, " (")
		if path, ok := strings.CutPrefix(word, "gonode "); ok {
			other, _, _ := cmd.Root().Find(strings.Fields(path))
			known[word] = other != cmd.Root() || strings.HasPrefix(path, "help")
			learn(other)
		}
		if !known[word] {
			return fmt.Errorf("%s has no %s, but its hint says: %s", cmd.CommandPath(), word, hint)
		}
	}
	return nil
}

// checkHints calls checkHint for each hint that gonode printed when it was run with args. TestScripts calls it for
// every command that fails.
func checkHints(args []string, stderr string) error {
	cmd, _, _ := root(&cli.App{Strategies: strategies(), LookupEnv: vars{}.lookup}).Find(args)
	for line := range strings.Lines(stderr) {
		if hint, ok := strings.CutPrefix(line, "hint: "); ok {
			if err := checkHint(cmd, hint); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestHintCheckerRejectsUnknownFlagsAndCommands(t *testing.T) {
	for _, hint := range []string{"use --port", "set GONODE_PORT", "run gonode docter", "run gonode ping --demo-four"} {
		require.Error(t, checkHints([]string{"run"}, "hint: "+hint), hint)
	}
	require.NoError(t, checkHints([]string{"run"}, "hint: use --epmd none or GONODE_COOKIE, or run gonode ping --port 1"))
}

// The test combines every kind of connection error with every command that connects to nodes.
func TestConnectionErrorHintsMentionOnlyExistingFlags(t *testing.T) {
	causes := []error{
		syscall.ECONNREFUSED, syscall.EADDRINUSE, dist.CompareNames("a@127.0.0.1", "b@localhost"),
		&handshake.Error{Kind: handshake.ErrCookie}, &handshake.Error{Kind: handshake.ErrTimeout},
	}
	for reason := range epmd.ReasonCanceled {
		causes = append(causes, &epmd.Error{Op: "look up b", Reason: reason})
	}
	for cmd := range all(root(&cli.App{Strategies: strategies(), LookupEnv: vars{}.lookup})) {
		if cmd.Flags().Lookup("cookie") == nil {
			continue
		}
		args := strings.Fields(cmd.CommandPath())[1:]
		for _, cause := range causes {
			var stderr bytes.Buffer
			a := &cli.App{Strategies: strategies(), Stderr: &stderr, LookupEnv: vars{}.lookup}
			failing, _, err := root(a).Find(args)
			require.NoError(t, err)
			failing.Args = cobra.ArbitraryArgs
			failing.RunE = func(*cobra.Command, []string) error {
				return &node.ConnectError{Node: "b@h", Stage: node.StageConnect, Err: cause}
			}
			require.NotZero(t, a.Execute(t.Context(), failing.Root(), args))
			require.NoError(t, checkHints(args, stderr.String()))
		}
	}
}

func TestLibraryMessagesDoNotMentionFlagsOrCommands(t *testing.T) {
	for _, dir := range []string{
		"epmd", "dist", "node/internal/peers", "node/connect.go", "node/dial.go", "node/discovery.go", "node/config.go", "internal/cluster/engine",
	} {
		for _, text := range stringLiterals(t, dir) {
			require.NotRegexp(t, mention, text, dir)
		}
	}
}

func TestDoctorAdviceMentionsOnlyExistingFlags(t *testing.T) {
	doctor, _, err := root(&cli.App{Strategies: strategies(), LookupEnv: vars{}.lookup}).Find([]string{"doctor"})
	require.NoError(t, err)
	for _, text := range stringLiterals(t, "internal/inspect/doctor") {
		require.NoError(t, checkHint(doctor, text))
	}
}

// stringLiterals returns the string literals in the non-test Go files under a path in the repository.
func stringLiterals(t *testing.T, path string) (texts []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(filepath.Join("../..", path), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(file) {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, _ := strconv.Unquote(literal.Value) // the parser has already validated it
				texts = append(texts, text)
			}
		}
		return nil
	}))
	require.NotEmpty(t, texts)
	return texts
}
