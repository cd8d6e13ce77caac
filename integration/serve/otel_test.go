package serve

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/node"
	"gonode/node/nodeotel"
)

// An Erlang process that owns the root span calls Go. Go calls a process on another Erlang node, which calls Go again.
// The Erlang processes only forward the trace token.
func TestOpenTelemetryTraceCrossesThreeNodes(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		exporter := tracetest.NewInMemoryExporter()
		provider := trace.NewTracerProvider(trace.WithSyncer(exporter))
		a, b := c.Beam("a"), c.Beam("b")
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Middleware = []node.Middleware{nodeotel.Middleware(provider)} })
		harness.Connect(t, g, a, b)
		harness.Eval(t, b, "ok", `register(stock, spawn(fun() -> (fun Loop() -> receive
			{'$gen_call', From, Request} -> gen_server:reply(From, gen_server:call({price, 'go@127.0.0.1'}, Request)), Loop()
		end end)() end)), ok`)
		require.NoError(t, node.Serve(g, "price", func(context.Context, string) (int, error) { return 17, nil }))
		require.NoError(t, node.Serve(g, "order", func(ctx context.Context, item string) (price int, err error) {
			err = g.Call(ctx, gen.ProcessID{Name: "stock", Node: gen.Atom(b.Name())}, item, etf.OK(&price))
			return price, err
		}))
		const traceID, root = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
		const headers = `[{<<"traceparent">>, <<"00-` + traceID + "-" + root + `-01">>}]`
		harness.Eval(t, a, "{{ok,17},true}", "Headers = "+headers+", seq_trace:set_token(label, Headers), "+
			"{gen_server:call({order, 'go@127.0.0.1'}, <<\"nut\">>), {label, Headers} =:= seq_trace:get_token(label)}")

		harness.Eventually(t, "all spans have ended", func() bool { return len(exporter.GetSpans()) == 3 })
		var got []string
		parents := map[string]string{root: "the Erlang caller"}
		spans := exporter.GetSpans()
		slices.Reverse(spans) // put the outermost span first
		for _, s := range spans {
			require.Equal(t, traceID, s.SpanContext.TraceID().String())
			name := fmt.Sprint(s.SpanKind, " ", s.Name)
			got = append(got, parents[s.Parent.SpanID().String()]+" > "+name)
			parents[s.SpanContext.SpanID().String()] = name
		}
		require.Equal(t, []string{"the Erlang caller > server order", "server order > client stock", "client stock > server price"}, got)
		harness.RequireQuiet(t, a)
		harness.RequireQuiet(t, b)
	})
}
