package process

import (
	"errors"
	"fmt"
	"runtime"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/util/safe"
	"gonode/node/erlerr"
)

// faulty is an error whose Unwrap method panics on a nil pointer.
type faulty struct{ cause error }

func (f *faulty) Error() string { return "faulty" }
func (f *faulty) Unwrap() error { return f.cause }

func TestContainAlwaysCallsItsDoneCallback(t *testing.T) {
	wrong := errors.New("wrong")
	wrapped := fmt.Errorf("refused: %w", Recover(func() error { panic("inner") }))
	for name, test := range map[string]struct {
		f     func() error
		panic string // the text of the crash; empty if there is none
		err   error  // the expected error if there is no crash
	}{
		"nil":                      {f: func() error { return nil }},
		"error":                    {f: func() error { return wrong }, err: wrong},
		"panic":                    {f: func() error { panic("ouch") }, panic: "ouch"},
		"panic with an error":      {f: func() error { panic(wrong) }, panic: "wrong"},
		"Goexit":                   {f: func() error { runtime.Goexit(); return nil }, panic: safe.ErrGoexit.Error()},
		"a crash that was wrapped": {f: func() error { return wrapped }, panic: "inner"},
		"an error that panics":     {f: func() error { return (*faulty)(nil) }, panic: "runtime error: invalid memory address or nil pointer dereference"},
	} {
		t.Run(name, func(t *testing.T) {
			ended := make(chan error, 1)
			go Contain(test.f, func(err error) { ended <- err }) // in its own goroutine, because f may call runtime.Goexit
			err := <-ended
			if test.panic == "" {
				require.Equal(t, test.err, err)
				return
			}
			crash, ok := err.(*Crash)
			require.True(t, ok, err)
			require.ErrorIs(t, err, erlerr.ErrPanic)
			require.Equal(t, etf.Tuple{gen.Atom("panic"), []byte(test.panic)}, crash.Reason)
			require.Contains(t, etf.Format(crash.Stack), "crash_test.go")
			require.Contains(t, crash.Fault.Stack.String(), "crash_test.go")
		})
	}
}
