package serve

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"

	"gonode/etf"
)

var (
	readerType = reflect.TypeFor[io.Reader]()
	bytesType  = reflect.TypeFor[[]byte]()
)

// itemOf returns the type T of an iter.Seq[T] or an iter.Seq2[T, error], and nil for other types.
func itemOf(t reflect.Type) reflect.Type {
	switch {
	case t.Kind() != reflect.Func:
		return nil
	case t.CanSeq():
		return t.In(0).In(0)
	case t.CanSeq2() && t.In(0).In(1) == reflect.TypeFor[error]():
		return t.In(0).In(0)
	}
	return nil
}

// isReader reports whether t is treated as a stream of bytes. A concrete type that etf can encode is treated as an
// ordinary value, even if it has a Read method.
func isReader(t reflect.Type) bool {
	if !t.Implements(readerType) {
		return false
	}
	return t.Kind() == reflect.Interface || etf.CheckType(t) != nil
}

// setStreams detects whether the function returns or takes a stream. A stream type in m.Results is replaced with its item
// type. A stream type in m.Params is replaced with a slice type, because callers may pass all the data at once.
func (m *method) setStreams() error {
	for i, t := range m.Results {
		item := itemOf(t)
		if isReader(t) {
			item = bytesType
			m.readsBytes = true
		}
		if item != nil {
			m.isStream = true
			m.Results[i] = item
		}
	}
	for i, t := range m.Params {
		p := &uploadParam{index: i, param: t, item: itemOf(t), isBytes: isReader(t)}
		switch {
		case p.item == nil && !p.isBytes:
			continue
		case m.upload != nil:
			return fmt.Errorf("%s and %s are both streams, but a function can take only one", m.names[m.upload.index], m.names[i])
		case m.isStream:
			return errors.New("a function can't both take and return a stream; use one function for the upload and one for the download")
		case p.isBytes && !reflect.TypeFor[*uploadSource]().AssignableTo(t):
			return fmt.Errorf("%s: an upload can't be a %v; use io.Reader", m.names[i], t)
		case p.isBytes:
			p.item = bytesType
			m.Params[i] = bytesType
		case !t.CanSeq2():
			return fmt.Errorf("%s: %v can't report that the upload has failed; use iter.Seq2[%v, error]", m.names[i], t, p.item)
		default:
			if err := etf.CheckType(p.item); err != nil {
				return fmt.Errorf("%s: %w", m.names[i], err)
			}
			m.Params[i] = reflect.SliceOf(p.item)
		}
		m.upload = p
	}
	return nil
}

// withStreamHint adds advice on streaming to err if one of the types resembles a stream, such as a channel.
func withStreamHint(err error, types ...reflect.Type) error {
	seen := make(map[reflect.Type]bool)
	if err == nil || !slices.ContainsFunc(types, func(t reflect.Type) bool { return resemblesStream(t, seen) }) {
		return err
	}
	return fmt.Errorf("%w\nto stream items, a function of ServeMethods takes or returns an iter.Seq2[T, error], or an io.Reader for bytes", err)
}

// resemblesStream reports whether a type is or contains a channel, an iterator, a reader, or a cursor with an Err method.
func resemblesStream(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if _, hasErr := t.MethodByName("Err"); hasErr || t.Implements(readerType) {
		return true
	}
	switch t.Kind() {
	case reflect.Chan:
		return true
	case reflect.Func:
		return t.CanSeq() || t.CanSeq2()
	case reflect.Pointer:
		return resemblesStream(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() && resemblesStream(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

// WarnOfStream checks the parameter and result types of a function that was passed to Serve or Export. If one of them is
// a stream, which only ServeMethods supports, it logs a warning and returns the error for the function's callers. The
// mistake isn't fatal, because the program's other functions may work.
func WarnOfStream(log *slog.Logger, function string, types ...reflect.Type) error {
	for _, t := range types {
		if isStream(t) {
			err := fmt.Errorf("%v is a stream, which only a function of ServeMethods can take or return", t)
			log.Warn("all calls of a function will fail", "function", function, "error", err)
			return err
		}
	}
	return nil
}

func isStream(t reflect.Type) bool { return itemOf(t) != nil || isReader(t) }
