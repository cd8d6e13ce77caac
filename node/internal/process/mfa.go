package process

import (
	"strconv"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// mfa identifies an Erlang function.
type mfa struct {
	module, function gen.Atom
	arity            int
}

// String returns Module:Function/Arity.
func (f mfa) String() string {
	return string(f.module) + ":" + string(f.function) + "/" + strconv.Itoa(f.arity)
}

// frameOf returns the function in a frame of a stack trace.
func frameOf(term any) (mfa, bool) {
	frame, _ := term.(etf.Tuple)
	if len(frame) < 3 {
		return mfa{}, false
	}
	module, _ := frame[0].(gen.Atom)
	function, _ := frame[1].(gen.Atom)
	switch args := frame[2].(type) { // the arguments, or the arity
	case int64:
		return mfa{module, function, int(args)}, true
	case etf.List:
		return mfa{module, function, len(args)}, true
	}
	return mfa{}, false
}
