package exception

import (
	"strconv"

	"gonode/etf"
)

// Function identifies an Erlang function.
type Function struct {
	Module, Name etf.Atom
	Arity        int
}

// String returns Module:Function/Arity.
func (f Function) String() string {
	return string(f.Module) + ":" + string(f.Name) + "/" + strconv.Itoa(f.Arity)
}

// FunctionOf returns the function in a frame of a stack trace.
func FunctionOf(term any) (Function, bool) {
	frame, _ := term.(etf.Tuple)
	if len(frame) < 3 {
		return Function{}, false
	}
	module, _ := frame[0].(etf.Atom)
	function, _ := frame[1].(etf.Atom)
	switch args := frame[2].(type) { // the arguments, or the arity
	case int64:
		return Function{module, function, int(args)}, true
	case etf.List:
		return Function{module, function, len(args)}, true
	}
	return Function{}, false
}
