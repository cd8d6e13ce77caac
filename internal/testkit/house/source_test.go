package house

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// TestPackagesAndExportedNamesHaveDocComments requires comments on packages and exported names. A group of constants or
// variables can share a comment.
func TestPackagesAndExportedNamesHaveDocComments(t *testing.T) {
	var bad []string
	hasComment := map[string]bool{} // by package
	for _, f := range goFiles(t) {
		if f.test {
			continue
		}
		hasComment[f.pkg] = hasComment[f.pkg] || f.ast.Doc != nil
		if f.ast.Name.Name == "main" {
			continue
		}
		for _, d := range f.ast.Decls {
			for _, name := range undocumented(d) {
				bad = append(bad, f.at(name)+": "+name.Name)
			}
		}
	}
	for pkg, ok := range hasComment {
		if !ok {
			bad = append(bad, "package "+pkg)
		}
	}
	slices.Sort(bad)
	report(t, bad, "missing doc comments")
}

// undocumented returns the exported names in a declaration that have no comment.
func undocumented(d ast.Decl) []*ast.Ident {
	var names []*ast.Ident
	switch d := d.(type) {
	case *ast.FuncDecl:
		standard := d.Recv != nil && slices.Contains([]string{"Error", "Unwrap", "Is", "String"}, d.Name.Name)
		if d.Doc == nil && !standard && hasExportedReceiver(d) {
			names = append(names, d.Name)
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if d.Doc == nil && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Name)
				}
			case *ast.ValueSpec:
				if d.Doc == nil && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Names...)
				}
			}
		}
	}
	return slices.DeleteFunc(names, func(name *ast.Ident) bool { return !name.IsExported() })
}

// hasExportedReceiver reports whether fn is a plain function or a method of an exported type.
func hasExportedReceiver(fn *ast.FuncDecl) bool {
	if fn.Recv == nil {
		return true
	}
	receiver := fn.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	if generic, ok := receiver.(*ast.IndexExpr); ok {
		receiver = generic.X
	}
	name, ok := receiver.(*ast.Ident)
	return !ok || name.IsExported()
}

// TestOnlyDesignatedPackagesSkipTests ensures that tests are skipped only by integration/needs, so that GONODE_TEST=all runs
// every test. Package nodetest is exempt, because it skips tests on behalf of the library's users.
func TestOnlyDesignatedPackagesSkipTests(t *testing.T) {
	skip := regexp.MustCompile(`\.(Skip|Skipf|SkipNow)$|^testing\.Short$`)
	var bad []string
	for _, f := range goFiles(t) {
		isTest := f.test || slices.Contains(f.imports(), "testing") && f.pkg != "node/nodetest"
		if f.pkg == "integration/needs" || !isTest {
			continue
		}
		for name, call := range calls(f.ast) {
			if skip.MatchString(name) {
				bad = append(bad, f.at(call)+": "+name)
			}
		}
	}
	report(t, bad, "only package integration/needs may skip tests")
}

// TestEveryTestMainCleansEnvironment ensures that tests don't depend on the user's environment variables: TestMain must
// use package testenv, directly or through harness.Main.
func TestEveryTestMainCleansEnvironment(t *testing.T) {
	var bad []string
	for _, f := range goFiles(t) {
		cleans := slices.Contains(f.imports(), module+"internal/testkit/testenv")
		for name := range calls(f.ast) {
			cleans = cleans || name == "harness.Main"
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && fn.Name.Name == "TestMain" && !cleans {
				bad = append(bad, f.at(fn))
			}
		}
	}
	report(t, bad, "call testenv.Main, testenv.Clean or harness.Main in TestMain")
}

// TestUnitTestsDoNotSleepInRealTime ensures that unit tests don't wait for real time to pass. A function may sleep only
// if it calls synctest.Test, either directly or through a helper in the same package.
func TestUnitTestsDoNotSleepInRealTime(t *testing.T) {
	type function struct{ pkg, name string }
	called := map[function][]string{} // what each function of the unit tests calls
	for _, f := range goFiles(t) {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || !f.test || in(f.pkg, "integration") {
				continue
			}
			for name := range calls(fn) {
				caller := function{f.pkg, fn.Name.Name}
				called[caller] = append(called[caller], name)
			}
		}
	}
	fakesTime := func(fn function) bool { return slices.Contains(called[fn], "synctest.Test") }
	var bad []string
	for fn, names := range called {
		faked := fakesTime(fn) || slices.ContainsFunc(names, func(name string) bool { return fakesTime(function{fn.pkg, name}) })
		if slices.Contains(names, "time.Sleep") && !faked {
			bad = append(bad, fn.pkg+": "+fn.name)
		}
	}
	report(t, bad, "unit tests call time.Sleep without testing/synctest")
}

// TestNoPackageHasInitFunction ensures that importing a package has no side effects.
func TestNoPackageHasInitFunction(t *testing.T) {
	var bad []string
	for _, f := range goFiles(t) {
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "init" {
				bad = append(bad, f.at(fn))
			}
		}
	}
	report(t, bad, "init functions")
}

// TestNoMutableGlobals finds assignments to package-level variables. It doesn't find changes to the contents of maps
// and pointers.
func TestNoMutableGlobals(t *testing.T) {
	globals := map[string]bool{} // package.name
	for _, f := range goFiles(t) {
		for _, d := range f.ast.Decls {
			if g, ok := d.(*ast.GenDecl); ok && g.Tok == token.VAR && !f.test {
				for _, s := range g.Specs {
					for _, name := range s.(*ast.ValueSpec).Names {
						globals[f.pkg+"."+name.Name] = name.Name != "_"
					}
				}
			}
		}
	}
	var bad []string
	for _, f := range goFiles(t) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			var assigned []ast.Expr
			switch n := n.(type) {
			case *ast.AssignStmt:
				if n.Tok != token.DEFINE {
					assigned = n.Lhs
				}
			case *ast.IncDecStmt:
				assigned = []ast.Expr{n.X}
			}
			for _, expr := range assigned {
				name, ok := expr.(*ast.Ident)
				if ok && globals[f.pkg+"."+name.Name] && !f.isLocal(name) {
					bad = append(bad, f.at(name)+": "+name.Name)
				}
			}
			return true
		})
	}
	report(t, bad, "assignments to global variables")
}

// Outside tests, constants such as syscall.ECONNREFUSED may be used only as arguments to syserr.Is. Any other
// comparison is always false on Windows.
func TestErrnosAreComparedWithSyserr(t *testing.T) {
	constant := regexp.MustCompile(`^(syscall|unix)\.E[A-Z0-9]+$`)
	var bad []string
	for _, f := range goFiles(t) {
		if f.test || inAny(f.pkg, testPackages) || in(f.pkg, "integration") || f.pkg == "internal/util/syserr" {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				return types.ExprString(n.Fun) != "syserr.Is"
			case *ast.SelectorExpr:
				if name := types.ExprString(n); constant.MatchString(name) {
					bad = append(bad, f.at(n)+": "+name)
				}
			}
			return true
		})
	}
	report(t, bad, "compare system errors with syserr.Is")
}
