package serve

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/nearest"
	"gonode/node/internal/process"
)

// Method mirrors node.Method, where the fields are documented.
type Method struct {
	Func       any
	Doc        string
	Deprecated string
	Timeout    time.Duration
	Workers    int
	Repeatable bool
	Inline     bool
}

// Methods starts a service with several functions, keyed by their signatures. It implements node.ServeMethods.
func Methods(r *Registry, name string, methods map[string]Method, opts Options) error {
	s, err := newMethodService(r, name, methods, opts)
	if err != nil {
		return fmt.Errorf("serve %s: %w", name, err)
	}
	return s.start()
}

func newMethodService(r *Registry, name string, methods map[string]Method, opts Options) (*service, error) {
	if len(methods) == 0 {
		return nil, errors.New("there are no functions")
	}
	s := newService(r, name, opts)
	s.methods = make(map[string]*method, len(methods))
	for key, value := range methods {
		if err := s.addMethod(key, value); err != nil {
			return nil, err
		}
	}
	s.handle = func(ctx context.Context, t *task) (any, error) {
		return s.callMethod(ctx, t.call, t.call.Request, CallInfo{From: t.call.From, Conn: t.call.Conn}, t)
	}
	other := s.message
	s.castsOnly = other == nil
	s.message = func(ctx context.Context, m *process.Message) error {
		if m.Cast {
			_, err := s.callMethod(ctx, m, m.Body, CallInfo{From: m.From, Conn: m.Conn, IsMessage: true}, nil)
			return err
		}
		return other(ctx, m)
	}
	return s, nil
}

// addMethod adds an entry of node.Methods to the service.
func (s *service) addMethod(key string, value Method) error {
	m, err := newMethod(key, value)
	if err != nil {
		return err
	}
	if s.methods[m.name] != nil {
		return fmt.Errorf("there are two functions named %s; use pointers for parameters that callers can leave out", m.name)
	}
	if s.workers == 1 {
		if err := m.checkSingleWorker(); err != nil {
			return err
		}
	}
	if err := m.setInline(s.options.Inline); err != nil {
		return err
	}
	m.label = string(s.name) + ":" + m.name
	m.meter = s.registry.cfg.Processes.Services.Of(m.label)
	s.methods[m.name] = m
	return nil
}

// callMethod calls the function named in a request or a cast. For a cast, t is nil.
func (s *service) callMethod(ctx context.Context, request body, term any, info CallInfo, t *task) (any, error) {
	m, n, invalid := s.methodOf(request, term)
	info.Name = string(s.name)
	call := ReflectCall{}
	if invalid == nil {
		info.Name = m.label
		call.Function = m.Function
		call.Args, invalid = s.arguments(m, request, n)
	}
	var f Invocation = &call
	if invalid == nil && m.usesStream() {
		f, invalid = s.streamCall(call, m, t)
	}
	value, err := s.registry.cfg.Invoke(ctx, info, f, invalid)
	if err != nil || value != nil {
		return value, err
	}
	if m != nil && len(m.Results) == 0 {
		return noValue{}, nil
	}
	return nil, nil
}

// streamCall returns the Invocation of a function that takes or returns a stream. t is nil for a cast.
func (s *service) streamCall(call ReflectCall, m *method, t *task) (Invocation, error) {
	var st *stream
	if t != nil {
		st = t.stream
	}
	switch {
	case m.upload != nil:
		return s.newUploadCall(call, m, st)
	case st == nil:
		return nil, Refuse("badarg", "%s returns a stream, so it can't be called with a cast", m.name)
	}
	return newDownloadCall(call, st), nil
}

// arguments decodes the n arguments of a request, and sets omitted ones to nil. Index 0 is reserved for the context.
func (s *service) arguments(m *method, request body, n int) ([]reflect.Value, error) {
	args := make([]reflect.Value, 1, len(m.Params)+1)
	if n > 0 {
		v := reflect.New(m.requests[n])
		err := s.decode(request, v.Interface())
		if _, crashed := err.(*process.Crash); crashed {
			return nil, err
		}
		if err != nil {
			return nil, Refuse("badarg", "%s: %s", m.name, strings.TrimPrefix(err.Error(), "etf: "))
		}
		for i := range n {
			args = append(args, v.Elem().Field(i+1))
		}
	}
	for _, t := range m.Params[n:] {
		args = append(args, reflect.Zero(t))
	}
	return args, nil
}

// noValue is the result of a function that returns no value. Its callers receive ok instead of {ok, Value}.
type noValue struct{}

// meterOf returns the Meter that counts calls to m, or the service's Meter if m is nil.
func (s *service) meterOf(m *method) *process.Meter {
	if m != nil {
		return m.meter
	}
	return s.meter
}

// label returns "service:function" if the request names a method, and the name of the service otherwise.
func (s *service) label(request any) string {
	if m := s.lookupMethod(request); m != nil {
		return m.label
	}
	return string(s.name)
}

// lookupMethod returns the method that a request calls, or nil.
func (s *service) lookupMethod(request any) *method {
	raw, ok := request.(etf.Raw)
	if !ok || s.methods == nil {
		return nil
	}
	name, _ := functionOf(raw)
	return s.methods[string(name)]
}

// functionOf returns the name of the function that a request calls, and the number of arguments. The name is empty unless the
// request is an atom or a tuple that starts with one.
func functionOf(request etf.Raw) (name gen.Atom, n int) {
	if name, ok := request.Atom(); ok {
		return name, 0
	}
	name, size := request.Head()
	return name, size - 1
}

// methodOf returns the function that a request calls, and the number of arguments.
func (s *service) methodOf(request body, term any) (m *method, n int, err error) {
	raw, ok := term.(etf.Raw)
	if !ok {
		if err := request.Decode(&raw); err != nil {
			return nil, 0, &requestError{err}
		}
	}
	name, n := functionOf(raw)
	m = s.methods[string(name)]
	switch {
	case name == "":
		var term any
		if err := request.Decode(&term); err != nil {
			return nil, 0, &requestError{err}
		}
		return nil, 0, Refuse("badarg", "%s doesn't name a function of %s; call {Function, Argument, ...}",
			etf.FormatLimit(term, 80), string(s.name))
	case m == nil:
		return nil, 0, s.undefined(name, n)
	case n < m.required || n > len(m.Params):
		return nil, 0, Refuse("undef", "%s has no function %s/%d; it has %s", string(s.name), string(name), n, m)
	}
	return m, n, nil
}

// undefined returns the error for a function that doesn't exist.
func (s *service) undefined(name gen.Atom, n int) error {
	names := slices.Sorted(maps.Keys(s.methods))
	hint := ""
	if near := nearest.Word(string(name), names); near != "" {
		hint = "; did you mean " + s.methods[near].String() + "?"
	}
	return Refuse("undef", "%s has no function %s/%d%s", string(s.name), etf.FormatLimit(name, 80), n, hint)
}

// refusal is the reply to an invalid call: {error, {undef | badarg, Text}}.
type refusal struct {
	reason gen.Atom
	text   string
}

// Refuse returns an error that the caller receives as {error, {Reason, Text}}.
func Refuse(reason gen.Atom, format string, args ...any) error {
	return &refusal{reason, fmt.Sprintf(format, args...)}
}

func (r *refusal) Error() string { return r.text }

// MarshalETF implements etf.Marshaler.
func (r *refusal) MarshalETF() (any, error) {
	return etf.Tuple{gen.Atom("error"), etf.Tuple{r.reason, r.text}}, nil
}
