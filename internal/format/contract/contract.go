// Package contract defines the format in which a service describes its functions. Nodes return this description, and the
// gonode client command generates an Elixir module from it.
package contract

import "gonode/etf"

// Module and Func name the function that takes a service's name and returns its description. Every Go node exports it.
const (
	Module = "gonode"
	Func   = "describe"
)

// Service describes a service.
type Service struct {
	Name      string
	Functions []Function // in alphabetical order
	Types     []etf.NamedSpec
	Accepted  Accepted
}

// Accepted describes the arguments that a service accepts. These types are wider than Param.Type, which describes only how
// the parameter's Go type is encoded.
type Accepted struct {
	Params map[string][]etf.TypeSpec // keyed by function name; an upload is described by the type of its items
	Types  []etf.NamedSpec           // named types, whose names don't clash with those in Service.Types
}

// AcceptedSuffix is appended to a name in Service.Types to form the name in Accepted.Types.
const AcceptedSuffix = "_arg"

// Function describes a function of a service.
type Function struct {
	Name       string
	Params     []Param
	Optional   int           // number of trailing parameters that may be omitted
	Result     *etf.TypeSpec // nil if the function replies with just the atom ok
	Stream     bool          // the reply is the pid of a stream, whose items have the type Result
	Doc        string
	Deprecated string // what to call instead; empty if the function isn't deprecated
	Timeout    int64  // milliseconds to wait for a reply or an item; 0 if the caller decides
	Repeatable bool   // a call may safely run twice
}

// Param is a parameter of a function.
type Param struct {
	Name string
	Type etf.TypeSpec

	// Upload is set if the argument can be sent as a stream. Type then describes the complete data: a binary or a list.
	Upload Upload `etf:",omitempty"`
}

// Upload is the kind of data that a function reads from an upload.
type Upload string

// The kinds of uploads.
const (
	UploadBytes Upload = "bytes" // for an io.Reader
	UploadItems Upload = "items" // for an iterator
)
