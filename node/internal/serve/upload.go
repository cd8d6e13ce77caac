package serve

import (
	"context"
	"io"
	"reflect"
	"strings"
	"sync"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/process"
)

// uploadParam describes the parameter through which a function receives an upload.
type uploadParam struct {
	index   int
	param   reflect.Type // io.Reader, io.ReadCloser or iter.Seq2[T, error]
	item    reflect.Type // []byte or T
	isBytes bool         // param is a reader
}

// uploadCall is the Invocation of a function that takes an io.Reader or an iterator.
type uploadCall struct {
	ReflectCall
	service *service
	method  *method
	stream  *stream   // nil if the request contains all the data
	whole   []etf.Raw // the items, if the request contains all the data
}

// uploadMarker is the argument that a caller passes in place of the data to request a streamed upload.
const uploadMarker gen.Atom = "upload"

// newUploadCall returns the Invocation for a call whose upload argument is still an etf.Raw. For a cast, st is nil.
func (s *service) newUploadCall(call ReflectCall, m *method, st *stream) (*uploadCall, error) {
	f := &uploadCall{ReflectCall: call, service: s, method: m}
	arg := &f.Args[m.upload.index+1]
	data := arg.Interface().(etf.Raw)
	*arg = reflect.Zero(m.upload.param) // hide the data from middleware
	var err error
	switch name, _ := data.Atom(); {
	case name == uploadMarker && st == nil:
		return nil, Refuse("badarg", "%s: a cast can't open an upload; pass all the data at once instead", m.name)
	case name == uploadMarker:
		f.stream = st
	case m.upload.isBytes:
		f.whole = []etf.Raw{data}
		err = data.Unmarshal(new([]byte))
	default:
		err = data.Unmarshal(&f.whole)
	}
	if err != nil {
		whole := "a list"
		if m.upload.isBytes {
			whole = "a binary"
		}
		return nil, Refuse("badarg", "%s: %s must be %s, or the atom upload to send it as a stream", m.name, m.names[m.upload.index], whole)
	}
	return f, nil
}

// Call implements Invocation.
func (f *uploadCall) Call(ctx context.Context) (any, error) {
	source := &uploadSource{call: f, batch: f.whole, nextBatch: func() ([]etf.Raw, error) { return nil, io.EOF }}
	if s := f.stream; s != nil {
		core := s.core.flow.(*uploadCore)
		if err := s.admit(ctx); err != nil {
			return nil, err
		}
		s.mu.Lock()
		room := core.firstGrant()
		s.unlock()
		if err := s.open(func(pid gen.PID) any { return etf.Tuple{uploadMarker, pid, room} }); err != nil {
			return nil, err
		}
		defer s.wakeOn(ctx)()
		source.nextBatch = func() ([]etf.Raw, error) { return nextBatch(ctx, s, core) }
	}
	f.Args[f.method.upload.index+1] = source.argument()
	value, err := f.ReflectCall.Call(ctx)
	if err == nil { // don't let a function that ignores a read error report success for partial data
		err = source.failure()
	}
	return value, err
}

// nextBatch waits for the next message of an upload, and returns its items.
func nextBatch(ctx context.Context, s *stream, core *uploadCore) (items []etf.Raw, err error) {
	message, err := nextMessage(ctx, s, core)
	if err != nil {
		return nil, err
	}
	var parts [2]etf.Raw // {item, Item} or {items, Items}
	err = process.Decode(core.conn, message, &parts)
	if head, _ := parts[0].Atom(); err != nil || head == "item" {
		return parts[1:], err
	}
	if parts[1].Unmarshal(&items) != nil {
		return nil, Refuse("badarg", "the items in {items, Items} must be a list")
	}
	return items, nil
}

func nextMessage(ctx context.Context, s *stream, core *uploadCore) (etf.Raw, error) {
	s.mu.Lock()
	defer s.unlock()
	for core.state != open || ctx.Err() == nil {
		if message, ok, err := core.take(); ok {
			return message, err
		}
		s.changed.Wait()
	}
	return etf.Raw{}, context.Cause(ctx)
}

// uploadSource decodes the items of an upload. The function receives it either as an io.ReadCloser or as an iterator.
type uploadSource struct {
	call      *uploadCall
	nextBatch func() ([]etf.Raw, error)
	batch     []etf.Raw // the items that have arrived, but haven't been decoded
	count     int       // number of items decoded
	rest      []byte    // the unread part of the current chunk

	mu  sync.Mutex // guards err, because another goroutine may still be reading when the function returns
	err error      // why there are no more items: io.EOF or a failure; nil while there may be more
}

// argument returns the value for the function's parameter.
func (u *uploadSource) argument() reflect.Value {
	p := u.call.method.upload
	if p.isBytes {
		return reflect.ValueOf(u)
	}
	return reflect.MakeFunc(p.param, func(args []reflect.Value) []reflect.Value {
		var err error
		results := []reflect.Value{{}, reflect.ValueOf(&err).Elem()}
		yield := args[0]
		for {
			item := reflect.New(p.item)
			err = u.decode(item.Interface())
			if err == io.EOF {
				return nil
			}
			if err != nil {
				item.Elem().SetZero()
			}
			results[0] = item.Elem()
			if more := yield.Call(results)[0].Bool(); !more {
				return nil
			}
			if err != nil && u.failure() != nil { // the error has ended the upload
				return nil
			}
		}
	})
}

// decode decodes the next item into the value that v points to. Any error ends the upload, with one exception: an
// iterator can continue after an item of the wrong type.
func (u *uploadSource) decode(v any) error {
	if err := u.end(nil); err != nil {
		return err
	}
	for len(u.batch) == 0 {
		batch, err := u.nextBatch()
		if err != nil {
			return u.end(err)
		}
		u.batch = batch
	}
	item := u.batch[0]
	u.batch = u.batch[1:]
	u.count++
	err := u.call.service.decode(&process.Message{Body: item}, v)
	if _, crashed := err.(*process.Crash); err == nil || crashed {
		return u.end(err)
	}
	m := u.call.method
	err = Refuse("badarg", "%s: %s[%d]: %s", m.name, m.names[m.upload.index], u.count-1, strings.TrimPrefix(err.Error(), "etf: "))
	if m.upload.isBytes {
		return u.end(err)
	}
	return err
}

// end records err as the reason why the upload ended, unless a reason has already been recorded. It returns the
// recorded reason.
func (u *uploadSource) end(err error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err == nil {
		u.err = err
	}
	return u.err
}

// failure returns the error that ended the upload, or nil if the upload is still open or ended with io.EOF.
func (u *uploadSource) failure() error {
	if err := u.end(nil); err != io.EOF {
		return err
	}
	return nil
}

// fill waits until there are bytes to read.
func (u *uploadSource) fill() error {
	for len(u.rest) == 0 {
		var chunk []byte
		if err := u.decode(&chunk); err != nil {
			return err
		}
		u.rest = chunk
	}
	return nil
}

// Read implements io.Reader.
func (u *uploadSource) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := u.fill(); err != nil {
		return 0, err
	}
	n := copy(p, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}

// WriteTo implements io.WriterTo, so that io.Copy needs no buffer.
func (u *uploadSource) WriteTo(w io.Writer) (total int64, err error) {
	for {
		err := u.fill()
		if err == io.EOF {
			return total, nil
		}
		if err != nil {
			return total, err
		}
		n, err := w.Write(u.rest)
		total += int64(n)
		u.rest = u.rest[n:]
		if err != nil {
			return total, err
		}
		if len(u.rest) > 0 {
			return total, io.ErrShortWrite
		}
	}
}

// Close implements io.Closer. It does nothing: the upload is closed when the function returns.
func (u *uploadSource) Close() error { return nil }
