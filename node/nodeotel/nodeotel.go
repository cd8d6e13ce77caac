// Package nodeotel traces a node's calls with OpenTelemetry:
//
//	cfg.Middleware = append(cfg.Middleware, nodeotel.Middleware(provider))
//
// Each call that the program handles or makes becomes a span that follows the semantic conventions for RPC.
//
// The trace context travels between nodes in Erlang's trace token (seq_trace). The token accompanies every
// message, so requests need no extra field. Its label holds the W3C Trace Context headers, in the format used
// by OpenTelemetry for Erlang and Elixir. To make a Go node's spans part of an Elixir caller's trace, set the
// token before the call:
//
//	:seq_trace.set_token(:label, :otel_propagator_text_map.inject([]))
//
// To continue the trace in an Elixir process that is called from Go, read the token:
//
//	{:label, headers} = :seq_trace.get_token(:label)
//	:otel_propagator_text_map.extract(headers)
//
// The label can also be a binary that contains just the traceparent value. Tokens with any other kind of
// label are passed on unchanged.
//
// Erlang processes that do not use OpenTelemetry still propagate the token to any message that they send
// while handling a traced message. In Go, the token is carried by a function's context, and a mailbox
// propagates the token of the last message that it received. Actors propagate it only in replies.
package nodeotel

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"gonode/etf"
	"gonode/node"
)

// Middleware returns a middleware that starts a span for each call. If provider is nil, the global provider
// (otel.GetTracerProvider) is used.
func Middleware(provider trace.TracerProvider) node.Middleware {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	t := tracer{provider.Tracer("gonode/node/nodeotel", trace.WithSchemaURL(semconv.SchemaURL))}
	return t.call
}

type tracer struct{ trace.Tracer }

// call implements node.Middleware.
func (t tracer) call(ctx context.Context, call *node.CallInfo, next func(context.Context) error) error {
	attributes := []attribute.KeyValue{
		semconv.RPCSystemNameKey.String("erlang"), semconv.RPCMethod(call.Name), semconv.ServerAddress(call.Node),
	}
	kind := trace.SpanKindClient
	foreign := false
	if call.Kind != node.KindOutgoing {
		kind = trace.SpanKindServer
		attributes = append(attributes, semconv.ClientAddress(string(call.From.Node)))
	}
	if label, ok := node.TraceLabel(ctx); ok {
		headers := headersOf(label)
		foreign = headers == nil
		if call.Kind != node.KindOutgoing {
			ctx = headerFormat.Extract(ctx, headers)
		}
	}
	ctx, span := t.Start(ctx, call.Name, trace.WithSpanKind(kind), trace.WithAttributes(attributes...))
	defer span.End()
	headers := propagation.MapCarrier{}
	headerFormat.Inject(ctx, headers)
	if len(headers) > 0 && !foreign {
		ctx = node.WithTraceLabel(ctx, labelOf(headers))
	}
	err := next(ctx)
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
		if errors.Is(err, node.ErrPanic) {
			span.SetAttributes(semconv.ErrorTypeKey.String("panic"))
		} else {
			span.SetAttributes(semconv.ErrorType(err))
		}
	}
	return err
}

// headerFormat converts between a span context and the headers in a trace token's label.
var headerFormat = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})

const traceparent = "traceparent"

// header is one {Name, Value} pair in a trace token's label.
type header struct {
	_           struct{} `etf:"tuple"`
	Name, Value string
}

// headersOf returns the headers in a label, or nil if it contains none.
func headersOf(label any) propagation.MapCarrier {
	var list []header
	if etf.Convert(label, &list) == nil && len(list) > 0 {
		headers := make(propagation.MapCarrier, len(list))
		for _, h := range list {
			headers[h.Name] = h.Value
		}
		return headers
	}
	const size = len("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	if text, _ := etf.Text(label); len(text) >= size {
		return propagation.MapCarrier{traceparent: text}
	}
	return nil
}

// labelOf converts headers to a trace token's label.
func labelOf(headers propagation.MapCarrier) []header {
	list := make([]header, 0, len(headers))
	for _, name := range headerFormat.Fields() {
		if value, ok := headers[name]; ok {
			list = append(list, header{Name: name, Value: value})
		}
	}
	return list
}
