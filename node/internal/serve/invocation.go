package serve

import (
	"context"
	"reflect"

	"ergo.services/ergo/gen"

	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// CallInfo describes a call or a message for Config.Invoke.
type CallInfo struct {
	Name      string // "service" or "service:function"
	From      gen.PID
	Conn      *peers.Conn // the connection on which it arrived; nil if it came from a local actor
	IsMessage bool        // a cast or a plain message, which gets no reply

	Unrestricted bool // it needs no permission
}

// Invocation is a user function together with the decoded arguments for one call.
type Invocation interface {
	// Request returns the value for node.CallInfo.Request.
	Request() any

	// Call calls the function.
	Call(context.Context) (any, error)
}

// typedCall is the Invocation of a function passed to Func or OnMessage.
type typedCall[Req, Resp any] struct {
	handle func(context.Context, Req) (Resp, error)
	arg    Req
}

// Request implements Invocation.
func (f *typedCall[Req, Resp]) Request() any { return f.arg }

// Call implements Invocation.
func (f *typedCall[Req, Resp]) Call(ctx context.Context) (any, error) { return f.handle(ctx, f.arg) }

// ReflectCall is the Invocation of a Method or an exported function.
type ReflectCall struct {
	Function *process.Function
	Args     []reflect.Value // the first one is reserved for the context
}

// Request implements Invocation.
func (f *ReflectCall) Request() any {
	values := make([]any, len(f.Args)-1)
	for i, arg := range f.Args[1:] {
		values[i] = arg.Interface()
	}
	return values
}

// Call implements Invocation.
func (f *ReflectCall) Call(ctx context.Context) (any, error) { return f.Function.Call(ctx, f.Args) }
