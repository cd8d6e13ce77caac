package docs

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
)

// preamble declares the imports, variables, types and functions that the Go snippets in the documentation assume.
const preamble = `package page

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"ergo.services/ergo/gen"
	"go.opentelemetry.io/otel/trace"

	"gonode/daemon"
	"gonode/etf"
	"gonode/events"
	"gonode/global"
	"gonode/node"
	"gonode/node/nodeotel"
	"gonode/pg"
	"gonode/phoenix"
	"gonode/strategy"
	"gonode/strategy/dns"
	"gonode/strategy/kubernetes"
)

var (
	ctx      context.Context
	err      error
	n        *node.Node
	cfg      node.Config
	pid      gen.PID
	stock    gen.ProcessID
	name     string
	uptime   string
	found    struct{ Count int }
	provider trace.TracerProvider
	s        warehouse
	app      *phoenix.App
	products []Product
	present  map[string]struct{ Metas []Meta }
)

type (
	Product struct{ Name, Status string }
	Item  struct{ Count int }
	Job   struct{ ID, Width int }
	Meta  struct{ Status string }
	Order struct {
		SKU   string
		Count int
	}
)

type warehouse struct{}

func (warehouse) add(sku string, count int) (int, error)
func (warehouse) reserve(sku string, count int, o *struct{ Partial bool }) (Item, error)
func (warehouse) status() map[string]int

func greet(context.Context, struct{ Name string }) (string, error)
func resize(context.Context, Job) ([]byte, error)
func locate(context.Context, struct{ IP string }) (string, error)
func queryRegistry(context.Context) ([]string, error)
func registeredNodes() ([]string, error)
`

// quotingPages lists the pages whose Go code is quoted from an example, or is run. TestGettingStartedQuotesExample,
// TestStepsInTestingDocWork, TestExamplesWithErlangNodesPass, TestErgoDocSnippetsMatchExample and TestErlangDocWorks cover them.
var quotingPages = []string{"docs/getting-started.md", "docs/testing.md", "docs/ergo.md", "docs/erlang.md"}

func TestGettingStartedQuotesExample(t *testing.T) {
	blocks := manual.Blocks(harness.ReadFile(t, "docs/getting-started.md"), "go")
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		require.Contains(t, harness.ReadFile(t, "examples/hello/main.go"), block)
	}
}

// TestGoSnippetsCompile checks all Go code in the documentation, except in quotingPages.
func TestGoSnippetsCompile(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	imports := importer.ForCompiler(files, "gc", exportData(t))
	for _, page := range append(pages(t), "etf/conversions.md") {
		for _, s := range manual.Snippets(harness.ReadFile(t, page)) {
			if s.Language != "go" || slices.Contains(quotingPages, page) {
				continue
			}
			source := s.Text
			switch {
			case strings.HasPrefix(source, "func "):
				source = preamble + source
			case !strings.HasPrefix(source, "package "):
				source = preamble + "func _() {\n" + source + "}\n"
			}
			file, err := parser.ParseFile(files, page, source, 0)
			require.NoError(t, err, s.Text)
			config := types.Config{Importer: imports, Error: func(err error) {
				if e := err.(types.Error); !e.Soft { // ignore soft errors, such as unused variables
					t.Errorf("%s: %s:\n%s", page, e.Msg, s.Text)
				}
			}}
			_, _ = config.Check("page", files, []*ast.File{file}, nil)
		}
	}
}

// exportData returns a function that opens the export data of the packages that preamble imports.
func exportData(t *testing.T) importer.Lookup {
	t.Helper()
	list := exec.Command(
		"go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "gonode/daemon", "gonode/phoenix",
		"gonode/global", "gonode/node/nodeotel", "gonode/strategy/dns", "gonode/strategy/kubernetes",
	)
	// Use the same flags as this test, so that the packages are already in the build cache.
	list.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false "+os.Getenv("GOFLAGS"))
	out, err := list.Output()
	require.NoError(t, err)
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, export, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = export
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
}
