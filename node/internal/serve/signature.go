package serve

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/internal/process"
)

// method is one function of a service that was started with Methods.
type method struct {
	Method
	*process.Function
	name     string
	names    []string // parameter names
	required int      // number of required parameters
	label    string   // service:name
	meter    *process.Meter
	backoff  *dist.Backoff // nil unless the function is inline

	isStream   bool         // the function returns a stream; Results holds the item type
	readsBytes bool         // the returned stream is an io.Reader
	upload     *uploadParam // nil unless the function takes a stream

	// requests[n] is the struct type for a request with n arguments. Decoding into it validates the arguments.
	requests []reflect.Type
}

// signature matches the keys of node.Methods. The names that it allows are valid function names in Elixir.
var signature = regexp.MustCompile(`^\s*([a-z][a-zA-Z0-9_]*[?!]?)\s*(?:\((.*)\))?\s*$`)

var paramName = regexp.MustCompile(`^[a-z][a-zA-Z0-9_]*$`)

// reserved lists the functions that every Elixir module already defines.
var reserved = []string{"behaviour_info", "module_info"}

// newMethod returns the method for an entry in node.Methods.
func newMethod(key string, value Method) (*method, error) {
	parts := signature.FindStringSubmatch(key)
	if parts == nil {
		return nil, fmt.Errorf(`%q is not a name with parameters, such as "reserve(sku, count)"`, key)
	}
	m := &method{Method: value, name: parts[1]}
	if slices.Contains(reserved, parts[1]) {
		return nil, fmt.Errorf("%s: Elixir reserves this name", parts[1])
	}
	if err := m.setNames(parts[2]); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	if err := m.setFunc(); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	if m.Timeout < 0 || m.Workers < 0 {
		return nil, fmt.Errorf("%s: the fields Timeout and Workers can't be negative", key)
	}
	return m, nil
}

// setNames parses a comma-separated list of parameter names.
func (m *method) setNames(list string) error {
	if strings.TrimSpace(list) == "" {
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		if !paramName.MatchString(name) || slices.Contains(m.names, name) {
			return fmt.Errorf("%q can't be the name of a parameter", name)
		}
		m.names = append(m.names, name)
	}
	return nil
}

// setFunc validates m.Func and derives the method's parameter, result and request types from it.
func (m *method) setFunc() (err error) {
	m.Function, err = process.NewFunction(m.Func)
	if err != nil {
		return err
	}
	if len(m.Params) != len(m.names) {
		return m.paramCountError()
	}
	if len(m.Results) > 1 {
		return withStreamHint(fmt.Errorf("%T returns %d values; return a struct", m.Func, len(m.Results)), m.Results...)
	}
	if err := m.setStreams(); err != nil {
		return err
	}
	for _, t := range m.Results {
		if err := etf.CheckType(t); err != nil {
			return withStreamHint(err, t)
		}
	}
	return withStreamHint(m.setRequests(), m.Params...)
}

// usesStream reports whether the function takes or returns a stream.
func (m *method) usesStream() bool { return m.isStream || m.upload != nil }

// checkSingleWorker returns an error if the function would run concurrently with others, which Workers(1) forbids.
func (m *method) checkSingleWorker() error {
	switch {
	case m.isStream:
		return fmt.Errorf("%s: an iterator runs concurrently with other calls, but Workers(1) forbids that; return a slice", m.name)
	case m.Workers > 0:
		return fmt.Errorf("%s: it can't have workers of its own, because the service has Workers(1)", m.name)
	}
	return nil
}

// queue returns the queue length for the function's dedicated workers, given the service's limit. Functions that return
// a stream have no queue, because a stream may stay open for a long time.
func (m *method) queue(limit int) int {
	if m.isStream {
		return 0
	}
	return limit
}

// paramCountError returns the error for a key that names too few or too many parameters.
func (m *method) paramCountError() error {
	named := "1 parameter is"
	if len(m.names) != 1 {
		named = fmt.Sprintf("%d parameters are", len(m.names))
	}
	context := ""
	if reflect.TypeOf(m.Func).NumIn() > len(m.Params) {
		context = ", besides the context"
	}
	return fmt.Errorf("%s named, but %T has %d%s", named, m.Func, len(m.Params), context)
}

// setRequests builds the request types. Trailing pointer parameters are optional.
func (m *method) setRequests() error {
	for i, t := range m.Params {
		if t.Kind() != reflect.Pointer {
			m.required = i + 1
		}
	}
	fields := []reflect.StructField{{
		Name: "_", PkgPath: "gonode/node", Type: reflect.TypeFor[struct{}](),
		Tag: reflect.StructTag(`etf:"tuple=` + m.name + `"`),
	}}
	m.requests = append(m.requests, reflect.StructOf(fields))
	for i, t := range m.Params {
		tag := `etf:"` + m.names[i] + `"`
		if m.takesOptions(i) {
			tag += ` gonode:"options"`
		}
		if m.upload != nil && m.upload.index == i {
			t = reflect.TypeFor[etf.Raw]() // see newUploadCall
		}
		fields = append(fields, reflect.StructField{
			Name: fmt.Sprintf("P%d", i), Type: t, Tag: reflect.StructTag(tag),
		})
		m.requests = append(m.requests, reflect.StructOf(fields))
	}
	return etf.CheckType(m.requests[len(m.Params)])
}

// takesOptions reports whether parameter i is an optional struct. Unknown keys in a map or keyword list are then rejected,
// because a caller that misspells an option would otherwise silently get its default value.
func (m *method) takesOptions(i int) bool {
	t := m.Params[i]
	return i >= m.required && t.Elem().Kind() == reflect.Struct
}

// String returns the signature, such as reserve(sku, count, opts).
func (m *method) String() string { return m.name + "(" + strings.Join(m.names, ", ") + ")" }
