package client

import (
	"fmt"
	"slices"
	"strings"

	"gonode/etf"
	"gonode/internal/format/contract"
)

// call describes one generated Elixir function. A service function with optional parameters gets one call per arity.
type call struct {
	contract.Function
	name      string   // as written after def
	variables []string // the names of all parameters, including those that this arity omits
	types     []string // the types of the parameters that this arity takes
	results   []string
}

// newCall returns the variant of f that takes all parameters. The parameter types come from accepted, or from f.Params if
// accepted is empty.
func newCall(f contract.Function, accepted []etf.TypeSpec, types *types) call {
	c := call{Function: f, name: f.Name, variables: variables(f.Params), results: []string{":ok", "{:error, term()}"}}
	if slices.Contains(reserved, f.Name) {
		c.name = "unquote(" + atom(f.Name) + ")"
	}
	for i, p := range f.Params {
		spec := p.Type
		switch {
		case i < len(accepted):
			spec = accepted[i]
		case isUpload(p) && p.Upload == contract.UploadItems:
			spec = spec.Args[0]
		}
		c.types = append(c.types, types.ofParam(p, spec, f.Name+"_"+p.Name))
	}
	switch {
	case f.Stream && f.Result != nil:
		c.results = []string{"Enumerable.t(" + types.of(*f.Result, f.Name+"_item") + ")"}
	case f.Result != nil:
		c.results[0] = "{:ok, " + types.of(*f.Result, f.Name+"_result") + "}"
	}
	return c
}

// ofParam formats the type of a parameter. For an upload, spec is the type of its items.
func (t *types) ofParam(p contract.Param, spec etf.TypeSpec, context string) string {
	switch {
	case !isUpload(p):
		return t.of(spec, context)
	case p.Upload == contract.UploadBytes:
		return "binary() | Enumerable.t(iodata() | byte())"
	}
	return "Enumerable.t(" + t.of(spec, context) + ")"
}

// variables returns a distinct variable name for each parameter.
func variables(params []contract.Param) []string {
	names := make([]string, len(params))
	for i, p := range params {
		names[i] = p.Name
	}
	for i, name := range names {
		if !slices.Contains(reserved, name) {
			continue
		}
		for slices.Contains(names, name) {
			name += "_"
		}
		names[i] = name
	}
	return names
}

// withArity returns the variant that takes only the first n parameters.
func (c call) withArity(n int) call {
	c.types = c.types[:n]
	return c
}

func (c call) callback() string {
	params := items(c.types)
	for i := range params {
		params[i].label = c.variables[i] + " ::"
	}
	return typespec("@callback", c.name, params, c.results)
}

// attributes returns the @doc, @deprecated and @spec attributes of the function.
func (c call) attributes() string {
	text := heredoc("@doc", c.doc())
	if c.Deprecated != "" {
		text += "  @deprecated " + quote(c.Deprecated) + "\n"
	}
	return text + typespec("@spec", c.name, items(c.types), c.results)
}

func (c call) doc() string {
	switch missing := c.variables[len(c.types):]; {
	case len(missing) > 0:
		return fmt.Sprintf("Like `%s/%d`, without `%s`.", c.Name, len(c.Params), strings.Join(missing, "` and `"))
	case c.Doc == "":
		return "Calls the function `" + c.Name + "`."
	}
	return c.Doc
}

func (c call) definition() string {
	var options []string
	if upload := uploadOption(c.Function); upload != "" {
		options = append(options, upload)
	}
	if c.Timeout > 0 {
		options = append(options, "timeout: "+number(c.Timeout))
	}
	if c.Repeatable {
		options = append(options, "repeat: true")
	}
	params := c.variables[:len(c.types)]
	return definition(c.name, params, entryPoint(c.Function), append([]string{atom(c.Name)}, params...), options)
}

// entryPoint returns the library function that sends the requests for f.
func entryPoint(f contract.Function) string {
	if f.Stream {
		return "Gonode.Download.stream"
	}
	if uploadOption(f) != "" {
		return "Gonode.Upload.call"
	}
	return "Gonode.Transport.call"
}
