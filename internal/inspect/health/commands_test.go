package health

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// harmless has the commands that a problem may print without a #. Add one only if running it unread, at any time and more than once,
// can't lose data or kill a process.
var harmless = []string{
	// These only read.
	"gonode doctor %s",
	"gonode doctor %s %s",
	"gonode open NODE",
	"gonode top %s",
	"gonode top %s --sort memory",
	"gonode top %s --sort messages",
	"rabbitmqctl -n %s status",
	// These write a new file.
	mnesiaBackup,
	"rabbitmqctl -n %[1]s export_definitions %[1]s-$(date +%%s).json",
	// These start what has stopped, as a restart of the node would.
	`gonode call %s application ensure_all_started "['%s']"`,
	`gonode call %s application start "['%s']"`,
	"rabbitmq-upgrade -n %s revive",
	"rabbitmqctl -n %s start_app",
	// This one lets Mnesia find the newest copy by itself again.
	`gonode call %s mnesia set_master_nodes "[[]]"`,
}

// The test reads the source, so that it also covers problems that no other test provokes. A line can only get into Problem.Run from
// command, from option, or as a literal.
func TestOnlyHarmlessCommandsAreNotComments(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	isCommand := regexp.MustCompile(`^(gonode (call|eval|doctor|top|open)|rabbitmq[a-z-]+|ejabberdctl) `).MatchString
	used := map[string]bool{}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.ValueSpec:
				return node.Names[0].Name != "mnesiaBackup"
			case *ast.CallExpr:
				function, _ := node.Fun.(*ast.Ident)
				if function != nil && function.Name == "command" {
					used[textOf(node.Args[0])] = true
				}
				return function == nil || !strings.HasPrefix(function.Name, "risky")
			case *ast.BasicLit:
				if text := textOf(node); isCommand(text) {
					used[text] = true
				}
			}
			return true
		})
	}
	for format := range used {
		require.Contains(t, harmless, format)
	}
	require.Len(t, used, len(harmless), "some of the harmless commands are no longer used")
}

// textOf returns the value of a string literal or of mnesiaBackup, and otherwise "".
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.Ident:
		if e.Name == "mnesiaBackup" {
			return mnesiaBackup
		}
	}
	return ""
}

func TestPastingAllCommandsOfProblemDestroysNothing(t *testing.T) {
	stranger := func(application string) Cluster {
		return Cluster{Nodes: changed(shape(application, "a / a b", "b / b"), 1, func(n *Node) { n.Scan.Database.Origin = "2" })}
	}
	var found []Problem
	for _, c := range []Cluster{
		recorded(t, "testdata/sick.json"),
		{Nodes: shape("shop", "b / a b", "c d / a b c d")},
		{Nodes: shape("ejabberd", "a / a b", "b / a b")},
		{Nodes: shape("rabbit", "a / a b", "b / a b")},
		stranger("shop"), stranger("ejabberd"), stranger("rabbit"),
		compared(DifferenceTime, times(4, "a:a1 b:b1")...),
		compared(DifferenceTime, times(4, "a:a1 b:")...),
		compared(DifferenceTime, times(4, "a:a1 b:!a1")...),
	} {
		problems := Find(c)
		require.True(t, slices.ContainsFunc(problems, func(p Problem) bool { return p.Run != nil }))
		found = append(found, problems...)
	}
	placeholders := strings.NewReplacer("%%", "%", "%s", `[\w.@:-]+`, `%\[1\]s`, `[\w.@:-]+`)
	var patterns []string
	for _, format := range harmless {
		patterns = append(patterns, placeholders.Replace(regexp.QuoteMeta(format)))
	}
	isHarmless := regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$").MatchString
	for _, p := range found {
		for _, line := range p.Run {
			if !strings.HasPrefix(line, "# ") {
				require.True(t, isHarmless(line), line)
				continue
			}
			// An interactive zsh takes # for a command that it can't find, but still interprets the rest of the line.
			require.False(t, strings.ContainsAny(line, ";&|$`<>()\n"), line)
			require.Zero(t, strings.Count(line, "'")%2, line)
		}
	}
}

func TestNoRemedyRestartsNodeOfSplitDatabase(t *testing.T) {
	with := func(change func(*Node)) Cluster {
		return Cluster{Nodes: []Node{healthyNode("a@h", runs("shop", "1")), healthyNode("b@h", change)}}
	}
	restarts := regexp.MustCompile(`(?i)\b(re)?start (it|the)|init restart|start_app|ensure_all_started`)
	for name, c := range map[string]Cluster{
		"two singletons":       compared(DifferenceTime, times(4, "a:a1 b:b1")...),
		"a missing name":       compared(DifferenceTime, times(4, "a:a1 b:")...),
		"a stale lock":         compared(DifferenceTime, times(4, "a:a1 b:!a1")...),
		"silent":               with(eachPulse(func(i int, p *Pulse) { p.Silent = i > 0 })),
		"at the process limit": with(eachPulse(func(i int, p *Pulse) { p.Silent, p.AtLimit = i > 0, i > 0 })),
		"atoms":                with(eachPulse(func(_ int, p *Pulse) { p.Atoms.Used = p.Atoms.Limit })),
		"clock":                with(eachPulse(func(_ int, p *Pulse) { p.Own = time.Hour })),
		"a failed application": with(func(n *Node) { n.Scan.Applications = []Application{{Name: "shop"}} }),
		"stopped RabbitMQ":     with(lacks("rabbit")),
		"a member that is down": {
			Nodes: with(runs("shop", "1")).Nodes, Gone: []Gone{{Node: "c@h", Ending: Stopped, Overdue: true}},
		},
	} {
		remedy := func(p Problem) string { return p.Fix + strings.Join(p.Run, "\n") }
		before := Find(c)[0]
		require.Regexp(t, restarts, remedy(before), name)

		for i, n := range c.Nodes {
			if n.Scan == nil {
				c.Nodes[i].Scan = &Scan{}
			}
			shares(n.Name, "a@h b@h c@h")(&c.Nodes[i])
		}
		require.NotEmpty(t, ofKind(KindSplit, c)[0].Run, name)
		after := ofKind(before.Kind, c)[0]
		require.Contains(t, after.Fix, "as the problem split describes", name)
		require.NotRegexp(t, restarts, remedy(after), name)
	}
}

// A restart in Fix would escape completeRemedy. The remedies for databases are the exception, because they are the repairs.
func TestRemediesDeclareTheirRestarts(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	fix := regexp.MustCompile(`(?i)\bfix(:| \+?=) +(.*\+\n)*.*`)
	for _, name := range files {
		if strings.HasPrefix(name, "databases") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, text := range fix.FindAllString(string(source), -1) {
			require.NotRegexp(t, `(?i)restart (it|the|that|them|" \+ (short|v\.short))`, text, name)
		}
	}
}
