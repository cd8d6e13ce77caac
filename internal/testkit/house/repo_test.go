package house

import (
	"fmt"
	"go/ast"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScriptsAreExecutable(t *testing.T) {
	for _, p := range paths(t) {
		if path.Ext(p) != ".sh" && p != ".ci/run" {
			continue
		}
		info, err := os.Stat(filepath.Join(root, p))
		require.NoError(t, err)
		require.NotZero(t, info.Mode()&fs.FileMode(0o111), "%s is not executable", p)
	}
}

// Relative links in Markdown files must lead to existing files and headings.
func TestMarkdownLinksResolve(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#\s]*)(#[^)\s]*)?\)`)
	for _, p := range paths(t) {
		if path.Ext(p) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(read(t, p), -1) {
			target := path.Join(path.Dir(p), m[1])
			if m[1] == "" {
				target = p
			}
			if strings.Contains(m[1], ":") { // a URL
				continue
			}
			_, err := os.Stat(filepath.Join(root, target))
			require.NoError(t, err, "%s links to %s", p, m[1])
			if m[2] != "" {
				require.Contains(t, anchors(read(t, target)), m[2], "%s links to %s", p, target)
			}
		}
	}
}

// anchors returns the link fragments for the headings of a Markdown page.
func anchors(page string) []string {
	var list []string
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(page, -1) {
		words := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		list = append(list, "#"+strings.ReplaceAll(words, " ", "-"))
	}
	return list
}

// TestNoFileContainsMachineSpecificPaths ensures that no file contains a path that exists only on the author's machine.
func TestNoFileContainsMachineSpecificPaths(t *testing.T) {
	local := regexp.MustCompile(`\.\./shared\b|(^|[\s"'=(])/(root|home)/`)
	for _, p := range paths(t) {
		if strings.Contains("/"+p, "/testdata/") || in(p, "internal/testkit/house") {
			continue
		}
		require.Empty(t, local.FindString(read(t, p)), "%s contains a local path", p)
	}
}

// If a Markdown file tells the reader to run a make target or a test, that target or test must exist.
func TestTargetsAndTestsInMarkdownExist(t *testing.T) {
	tests := ""
	for _, f := range goFiles(t) {
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.test {
				tests += " " + fn.Name.Name
			}
		}
	}
	for _, p := range paths(t) {
		if path.Ext(p) != ".md" {
			continue
		}
		command := regexp.MustCompile("(?m)(?:`|^)make ([a-z-]+)| -run '?\\^?(Test\\w+)")
		for _, m := range command.FindAllStringSubmatch(read(t, p), -1) {
			if m[1] != "" {
				require.Contains(t, read(t, "Makefile"), "\n"+m[1]+": ", p)
			} else {
				require.Contains(t, tests, " "+m[2], p)
			}
		}
	}
}

// The tests that scripts select by name must exist, because `go test -run` would ignore one that was renamed.
func TestTestsInScriptsExist(t *testing.T) {
	exists := map[string]bool{} // directory:function
	for _, f := range goFiles(t) {
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.test {
				exists[f.pkg+":"+fn.Name.Name] = true
			}
		}
	}
	for _, script := range []string{"integration/selection.sh", "integration/test-docs.sh"} {
		selected := regexp.MustCompile(`\./(\S+:Test\w+)`).FindAllStringSubmatch(read(t, script), -1)
		require.NotEmpty(t, selected, script)
		for _, m := range selected {
			require.True(t, exists[m[1]], "%s: there is no %s", script, m[1])
		}
	}
}

// The files, functions and fields mentioned in docs/design.md must exist. If you rename one, update the page.
func TestNamesInDesignDocExist(t *testing.T) {
	there := map[string]bool{}
	for _, p := range paths(t) {
		there[p] = true
		there[path.Base(p)] = true
	}
	for _, f := range goFiles(t) {
		for _, name := range declared(f) {
			there[name] = true
		}
	}
	names := regexp.MustCompile("`([\\w./]+\\.\\w+)`").FindAllStringSubmatch(read(t, "docs/design.md"), -1)
	require.NotEmpty(t, names)
	for _, m := range names {
		words := strings.Split(m[1], ".")
		last := strings.Join(words[len(words)-2:], ".") // reduce package.Type.Name to Type.Name
		require.True(t, there[m[1]] || there[last], "docs/design.md: there is no %s", m[1])
	}
}

// declared returns the functions and types of a file as package.Name, and methods and fields as Type.Name.
func declared(f *file) []string {
	var names []string
	pkg, inType := f.ast.Name.Name, ""
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			owner := pkg
			if n.Recv != nil {
				owner = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*")
			}
			names = append(names, owner+"."+n.Name.Name)
			return false
		case *ast.TypeSpec:
			inType = n.Name.Name
			names = append(names, pkg+"."+inType)
		case *ast.Field:
			for _, name := range n.Names {
				names = append(names, inType+"."+name.Name)
			}
		}
		return true
	})
	return names
}

// The integration module must require the same dependency versions as the main module. Otherwise, go.work would select
// the newer version for both, and the tests wouldn't run with the versions that users get.
func TestModulesRequireSameVersions(t *testing.T) {
	requirement := regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`)
	tests := map[string]string{}
	for _, m := range requirement.FindAllStringSubmatch(read(t, "integration/go.mod"), -1) {
		tests[m[1]] = m[2]
	}
	var bad []string
	for _, m := range requirement.FindAllStringSubmatch(read(t, "go.mod"), -1) {
		if version := tests[m[1]]; version != "" && version != m[2] {
			bad = append(bad, fmt.Sprintf("%s is %s, and %s in integration", m[1], m[2], version))
		}
	}
	report(t, bad, "go.mod and integration/go.mod have other versions of a module")
}
