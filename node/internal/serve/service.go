package serve

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/internal/ergo"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// service is the definition of a service. It survives restarts of the serviceProcess that runs it.
type service struct {
	registry *Registry
	name     gen.Atom
	options  Options

	// handle decodes a request and calls the user's function.
	handle  func(context.Context, *task) (any, error)
	message func(context.Context, *process.Message) error // may be nil

	// onStartDone is closed when the latest call to OnStart has returned. It is nil until OnStart is first called.
	onStartDone chan struct{}

	types   []reflect.Type // request, reply and message types
	meter   *process.Meter
	backoff *dist.Backoff // nil unless this is a single-function service with the Inline option
	workers int           // options.Workers, or the default
	warned  atomic.Bool   // the warning about a missing OnMessage handler has been logged

	warnedAt atomic.Int64 // Unix time of the last warning from logForwardedError

	methods   map[string]*method // nil for a service with one function
	castsOnly bool               // there is no OnMessage handler, so s.message accepts only casts to methods
}

const defaultWorkers = 100

// Options configure a service. Package node documents them.
type Options struct {
	Workers int           // calls that may run concurrently, or 0 if the program has set no limit
	Queue   int           // calls that may wait for a worker
	OnStart func(gen.PID) // may be nil
	Strict  bool          // unknown fields in requests and messages are errors
	Inline  bool          // calls may run in the receive loop

	Unrestricted bool // messages need no permission

	onMessage    func(context.Context, *service, *process.Message) error // may be nil
	messageTypes []reflect.Type
}

// OnMessage sets the function that handles casts and plain messages.
func OnMessage[Msg any](o *Options, handle func(context.Context, Msg)) {
	o.messageTypes = append(o.messageTypes, reflect.TypeFor[Msg]())
	run := func(ctx context.Context, m Msg) (any, error) {
		handle(ctx, m)
		return nil, nil
	}
	o.onMessage = func(ctx context.Context, s *service, message *process.Message) error {
		f := &typedCall[Msg, any]{handle: run}
		err := s.decodeMessage(message, &f.arg)
		info := CallInfo{Name: string(s.name), From: message.From, Conn: message.Conn, IsMessage: true}
		info.Unrestricted = o.Unrestricted || message.Own
		_, err = s.registry.cfg.Invoke(ctx, info, f, err)
		return err
	}
}

// Func starts a service with one function. It implements node.Serve.
func Func[Req, Resp any](r *Registry, name string, handle func(context.Context, Req) (Resp, error), opts Options) error {
	return newFuncService(r, name, handle, opts).start()
}

// newFuncService returns a service with one function.
func newFuncService[Req, Resp any](r *Registry, name string, handle func(context.Context, Req) (Resp, error), opts Options) *service {
	s := newService(r, name, opts)
	s.backoff = newBackoff(opts.Inline)
	s.types = append(s.types, reflect.TypeFor[Req](), reflect.TypeFor[Resp]())
	unsupported := WarnOfStream(r.cfg.Logger, name, reflect.TypeFor[Req](), reflect.TypeFor[Resp]())
	s.handle = func(ctx context.Context, t *task) (any, error) {
		f := &typedCall[Req, Resp]{handle: handle}
		err := unsupported
		if err == nil {
			if err = s.decode(t.call, &f.arg); err != nil {
				err = &requestError{err}
			}
		}
		return r.cfg.Invoke(ctx, CallInfo{Name: name, From: t.call.From, Conn: t.call.Conn}, f, err)
	}
	return s
}

// newService returns a service whose handle function is not set yet.
func newService(r *Registry, name string, opts Options) *service {
	s := &service{
		registry: r,
		name:     gen.Atom(name),
		options:  opts,
		types:    opts.messageTypes,
		meter:    r.cfg.Processes.Services.Of(name),
		workers:  cmp.Or(opts.Workers, defaultWorkers),
	}
	if opts.onMessage != nil {
		s.message = func(ctx context.Context, m *process.Message) error { return opts.onMessage(ctx, s, m) }
	}
	return s
}

// start starts the process of the service.
func (s *service) start() error {
	cfg := &s.registry.cfg
	for _, t := range s.types {
		if err := etf.CheckType(t); err != nil {
			return fmt.Errorf("serve %s: %w", string(s.name), withStreamHint(err, t))
		}
	}
	s.warnOfTypes()
	if s.workers == 1 {
		s.serialize()
	}
	if cfg.Processes.Drainer.Draining() {
		return fmt.Errorf("serve %s: %w", string(s.name), peers.ErrStopping)
	}
	if err := cfg.Runtime.Keep(s.name, s.startProcess); err != nil {
		return fmt.Errorf("serve %s: %w", string(s.name), err)
	}
	return nil
}

// startProcess starts or restarts the process of the service, and runs its OnStart hook.
func (s *service) startProcess() (gen.PID, error) {
	runtime := s.registry.cfg.Runtime
	pid, err := runtime.Start(s.name, serviceTarget{s.newProcess()}, ergo.Undecoded)
	if err != nil || s.options.OnStart == nil {
		return pid, err
	}
	if err := s.runOnStart(pid); err != nil {
		_ = runtime.Kill(pid)
		return pid, err
	}
	return pid, nil
}

// requestError is the reply to a request that can't be decoded into the service's request type.
type requestError struct{ error }

func (e *requestError) Error() string {
	return "invalid request: " + strings.TrimPrefix(e.error.Error(), "etf: ")
}

func (e *requestError) Unwrap() error { return e.error }

// runOnStart calls the OnStart hook. When the service is restarted, the hook runs in the background, because a slow hook
// would otherwise delay the restarts of other processes.
func (s *service) runOnStart(pid gen.PID) error {
	call := func() error {
		return s.registry.cfg.RunHook("OnStart of service "+string(s.name), func() { s.options.OnStart(pid) })
	}
	before := s.onStartDone
	done := make(chan struct{})
	s.onStartDone = done
	if before == nil {
		defer close(done)
		return call()
	}
	go func() { // exits when the hook returns
		defer close(done)
		<-before
		_ = call() // RunHook logs the error
	}()
	return nil
}

// serialize makes a single-worker service run one function at a time, even across restarts. The schedule alone isn't
// enough: each process has its own, and a killed process may still be running a function when the next process starts.
func (s *service) serialize() {
	busy := make(chan struct{}, 1)
	run := func(ctx context.Context, f func(context.Context)) {
		select {
		case busy <- struct{}{}:
			defer func() { <-busy }()
			s.takeTurn(ctx, f)
		case <-ctx.Done(): // the caller gave up, or the service stopped, while we were waiting
		}
	}
	handle, message := s.handle, s.message
	s.handle = func(ctx context.Context, t *task) (value any, err error) {
		run(ctx, func(ctx context.Context) { value, err = handle(ctx, t) })
		return value, err
	}
	if message != nil {
		s.message = func(ctx context.Context, m *process.Message) (err error) {
			run(ctx, func(ctx context.Context) { err = message(ctx, m) })
			return err
		}
	}
}

// body is a request or a message.
type body interface{ Decode(v any) error }

// decode decodes a request into the value that v points to, and rejects keys that look like misspelled field names.
// decodeMessage skips that check, because a message may be a broadcast with keys that are meant for other receivers.
func (s *service) decode(b body, v any) error {
	return s.decodeMessage(b, etf.DisallowMisspelledFields(v))
}

// decodeMessage decodes a message into the value that v points to. If a custom unmarshal method panics, decodeMessage
// returns a *process.Crash, so that middleware sees the panic.
func (s *service) decodeMessage(b body, v any) error {
	if s.options.Strict {
		v = etf.DisallowUnknownFields(v)
	}
	if s.registry.cfg.ErlangSyntax {
		v = etf.WithErlangSyntax(v)
	}
	return process.Recover(func() error { return b.Decode(v) })
}
