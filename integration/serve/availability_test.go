package serve

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/util/pace"
	"gonode/node"
)

// TestOverloadedServiceRecovers runs testdata/overload.exs against a service with default settings.
func TestOverloadedServiceRecovers(t *testing.T) {
	needs.Long(t)
	needs.Elixir(t)
	c := harness.NewElixirCluster(t) // not parallel, because the load would slow down other tests
	n := c.GoNode("go")
	file := make([]byte, 32<<10)
	require.NoError(t, node.ServeMethods(n, "busy", node.Methods{
		"store(file)": func(file io.Reader) (int64, error) { return io.Copy(io.Discard, file) },
		"download":    func() io.Reader { return bytes.NewReader(file) },
		"work":        func(ctx context.Context) { pace.Sleep(ctx, 200*time.Millisecond) },
	}))
	script := c.Shell(fmt.Sprintf("exec elixir --name shop@127.0.0.1 --cookie %s -r %s testdata/overload.exs",
		harness.Cookie, generate(c, "busy@go@127.0.0.1", "Shop.Busy")))
	t.Log(script.Prints("^outcomes"))
	script.Prints("^nothing is left")
	script.Exits(0)
}

// TestGeneratedClientSupportsStreams runs the ExUnit tests in testdata/streams_test.exs.
func TestGeneratedClientSupportsStreams(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("go", harness.Quietly)
		require.NoError(t, node.ServeMethods(n, "data", node.Methods{
			"read(file)": io.ReadAll,
			"collect(items)": func(items iter.Seq2[any, error]) (all []any, _ error) {
				for item, err := range items {
					if err != nil {
						return nil, err
					}
					all = append(all, item)
				}
				return all, nil
			},
			"sum(rows)":    sumRows,
			"ignore(rows)": func(iter.Seq2[int, error]) {},
			"follow":       oneThenWait,
		}))
		runExUnit(c, generate(c, "data@go@127.0.0.1", "Shop.Data"), "testdata/streams_test.exs")
	})
}
