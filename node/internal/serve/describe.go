package serve

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/format/contract"
	"gonode/internal/util/nearest"
)

// Describe returns the description from which the "gonode client" command generates a module. It fails unless the service
// was started with Methods.
func (r *Registry) Describe(name gen.Atom) (etf.Tuple, error) {
	s := r.find(name)
	switch {
	case s == nil:
		return nil, fmt.Errorf("there is no service %s%s", string(name), r.suggest(name))
	case s.methods == nil:
		return nil, fmt.Errorf("the service %s has a single unnamed function, so it has no description", string(name))
	}
	return etf.Tuple{gen.Atom("ok"), s.describe()}, nil
}

// suggest returns a "did you mean" hint if a service started with Methods has a similar name, and "" otherwise.
func (r *Registry) suggest(name gen.Atom) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for s := range r.all {
		if s.methods != nil {
			names = append(names, string(s.name))
		}
	}
	slices.Sort(names)
	if near := nearest.Word(string(name), names); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

func (s *service) describe() contract.Service {
	d := contract.Service{Name: string(s.name)}
	names := slices.Sorted(maps.Keys(s.methods))
	var specs etf.Specs
	for _, name := range names {
		d.Functions = append(d.Functions, s.methods[name].describe(&specs))
	}
	sent := len(specs.Named)
	d.Accepted.Params = make(map[string][]etf.TypeSpec)
	for _, name := range names {
		d.Accepted.Params[name] = s.methods[name].accepted(&specs)
	}
	d.Types, d.Accepted.Types = specs.Named[:sent], specs.Named[sent:]
	return d
}

// accepted returns the type specs of the arguments that the function accepts.
func (m *method) accepted(specs *etf.Specs) []etf.TypeSpec {
	params := specs.Accepted(m.requests[len(m.Params)]).Args[1:] // the first element is the name of the function
	if u := m.upload; u != nil && !u.isBytes {
		params[u.index] = specs.Accepted(m.Params[u.index].Elem())
	}
	return params
}

func (m *method) describe(specs *etf.Specs) contract.Function {
	f := contract.Function{
		Name:       m.name,
		Optional:   len(m.Params) - m.required,
		Doc:        strings.TrimSpace(m.Doc),
		Deprecated: m.Deprecated,
		Stream:     m.isStream,
		Timeout:    m.Timeout.Milliseconds(),
		Repeatable: m.Repeatable,
	}
	for i, t := range m.Params {
		p := contract.Param{Name: m.names[i]}
		if i >= m.required {
			t = t.Elem() // describe T rather than *T, because callers omit an optional argument instead of sending nil
		}
		p.Type = specs.Of(t)
		if u := m.upload; u != nil && u.index == i {
			p.Upload = contract.UploadItems
			if u.isBytes {
				p.Upload = contract.UploadBytes
			}
		}
		f.Params = append(f.Params, p)
	}
	for _, t := range m.Results { // there is at most one result
		spec := specs.Of(t)
		f.Result = &spec
	}
	return f
}
