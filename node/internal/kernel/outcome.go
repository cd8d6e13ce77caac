package kernel

import (
	"errors"
	"reflect"
	"strconv"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/erlerr"
	"gonode/node/internal/process"
)

// Call is an incoming function call, from a process on any node.
type Call struct {
	From             gen.PID
	Peer             gen.Atom // the node that sent the request; it differs from From.Node if that node has forwarded the call
	Module, Function gen.Atom
	Args             etf.List
}

// String returns module:function/arity.
func (c *Call) String() string {
	return string(c.Module) + ":" + string(c.Function) + "/" + strconv.Itoa(len(c.Args))
}

// Arguments decodes the arguments for f.Call. If they have the wrong types, the error is a *erlerr.Exception, whose
// text shows the terms in Erlang's syntax if erlangSyntax is set.
func (c Call) Arguments(f *Func, erlangSyntax bool) ([]reflect.Value, error) {
	args := make([]reflect.Value, 1, len(c.Args)+1)
	err := process.Recover(func() error {
		for i, arg := range c.Args {
			v := reflect.New(f.Params[i])
			target := etf.DisallowMisspelledFields(v.Interface())
			if erlangSyntax {
				target = etf.WithErlangSyntax(target)
			}
			if err := etf.Convert(arg, target); err != nil {
				return c.badarg(err)
			}
			args = append(args, v.Elem())
		}
		return nil
	})
	return args, err
}

// badargError is the exception of a Go function whose arguments could not be decoded.
type badargError struct {
	*erlerr.Exception
	cause error // the decoding error
}

// Unwrap returns the exception.
func (b *badargError) Unwrap() error { return b.Exception }

// badarg returns the exception for invalid arguments. The text of err goes into the stack frame, like Erlang's error_info.
func (c Call) badarg(err error) *badargError {
	why := etf.Tuple{gen.Atom("cause"), []byte(err.Error())}
	stack := etf.List{etf.Tuple{c.Module, c.Function, c.Args, etf.List{why}}}
	return &badargError{&erlerr.Exception{Class: erlerr.ClassError, Reason: gen.Atom("badarg"), Stack: stack}, err}
}

// Outcome converts the results of the function, or the error from Arguments, to an Outcome.
func (c Call) Outcome(value any, err error) Outcome {
	if err == nil {
		return Outcome{Result: value}
	}
	if badarg, ok := errors.AsType[*badargError](err); ok {
		return Outcome{Exception: badarg.Exception, Err: badarg.cause}
	}
	if unsupported, ok := errors.AsType[Unsupported](err); ok {
		return c.unsupported(unsupported)
	}
	return Outcome{Result: process.ErrorReply(err), Err: err}
}

// Outcome is the result of a function call: a value or an exception.
type Outcome struct {
	Result    any
	Exception *erlerr.Exception // an error or an exit, never a throw; nil if the function returned
	Err       error             // the error from the function, or from decoding its arguments
}

// isUndefined reports whether the call has failed because the function is not exported.
func (o Outcome) isUndefined() bool {
	return o.Exception != nil && errors.Is(o.Exception, erlerr.ErrUndef)
}

// Unavailable is the outcome of a call that arrives before the program has exported its functions. To the caller, the
// node appears to be down.
var Unavailable = Outcome{Exception: &erlerr.Exception{Class: erlerr.ClassExit, Reason: gen.Atom("noconnection")}}

// Undefined returns the outcome of calling a function that is not exported. That is undef, or notsup for a call to a fun,
// which arrives as erlang:apply/2. The stack trace omits the fun, because funs can be large.
func (c Call) Undefined() Outcome {
	if c.Module == "erlang" && c.Function == "apply" && len(c.Args) == 2 {
		o := c.unsupported("a Go node runs only the functions that its program exports")
		o.Exception.Stack = etf.List{etf.Tuple{c.Module, c.Function, len(c.Args), etf.List{}}}
		return o
	}
	return c.failed("undef")
}

// Denied returns the outcome if the caller is not allowed to call the function.
func (c Call) Denied() Outcome { return c.failed("not_allowed") }

// Unsupported is the error that an exported function returns for a feature that only the BEAM has. The caller gets an
// exception, because tools that call all nodes of a cluster would mistake {error, Text} for a result.
type Unsupported string

// Error implements error.
func (u Unsupported) Error() string { return string(u) }

// NoSystemInfo returns the error for an erlang:system_info/1 item that a Go node doesn't have.
func NoSystemInfo(item any) Unsupported {
	return Unsupported("a Go node has no " + etf.FormatLimit(item, 100))
}

// VersionQuery reports whether the call asks for the Erlang version, and if so returns a notsup exception. Many
// programs send this query to every node, so it should not be counted as a failed call.
func (c Call) VersionQuery() (o Outcome, ok bool) {
	if c.Module != "erlang" || c.Function != "system_info" || len(c.Args) != 1 {
		return o, false
	}
	var item gen.Atom
	if err := etf.Convert(c.Args[0], &item); err != nil {
		return o, false
	}
	if item != "otp_release" && item != "version" {
		return o, false
	}
	return c.unsupported(NoSystemInfo(item)), true
}

func (c Call) unsupported(err Unsupported) Outcome {
	o := c.failed("notsup")
	o.Exception.Reason = etf.Tuple{gen.Atom("notsup"), []byte(err)}
	o.Err = err
	return o
}

func (c Call) failed(reason gen.Atom) Outcome {
	stack := etf.List{etf.Tuple{c.Module, c.Function, c.Args, etf.List{}}}
	return Outcome{Exception: &erlerr.Exception{Class: erlerr.ClassError, Reason: reason, Stack: stack}}
}

// reason returns the exit reason of the process that runs the function. tag is the reference of erpc:call/4, or nil.
func (o Outcome) reason(tag any) any {
	if tag != nil {
		return o.erpc(tag)
	}
	return o.exit()
}

// exit returns the exit reason of a process that was spawned directly rather than through erpc.
func (o Outcome) exit() any {
	e := o.Exception
	switch {
	case e == nil:
		return process.ReasonTerm(o.Err)
	case e.Class == erlerr.ClassExit:
		return e.Reason
	}
	return etf.Tuple{e.Reason, e.Stack}
}

// erpc returns the exit reason from which erpc:call/4 reads the result, as erpc:execute_call/4 would produce it. ref is
// the caller's reference.
func (o Outcome) erpc(ref any) any {
	e := o.Exception
	switch {
	case e == nil:
		return etf.Tuple{ref, gen.Atom("return"), o.Result}
	case e == Unavailable.Exception:
		return e.Reason
	case e.Class == erlerr.ClassError && e.Stack != nil:
		return etf.Tuple{ref, erlerr.ClassError, e.Reason, e.Stack}
	}
	return etf.Tuple{ref, e.Class, e.Reason}
}

// RPC returns the outcome as rpc:call/4 would.
func (o Outcome) RPC() any {
	switch o.Exception {
	case nil:
		return o.Result
	case Unavailable.Exception:
		return etf.Tuple{gen.Atom("badrpc"), gen.Atom("nodedown")}
	}
	return etf.Tuple{gen.Atom("badrpc"), etf.Tuple{gen.Atom("EXIT"), o.exit()}}
}
