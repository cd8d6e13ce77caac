package config

import (
	"context"
	"io/fs"
	"log/slog"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

// faultyStrategy is a strategy whose Check method returns the result of fail("Check").
type faultyStrategy struct {
	fail func(method string) error
}

func (f *faultyStrategy) Run(context.Context, chan<- strategy.Set) error { return nil }
func (f *faultyStrategy) Check() error                                   { return f.fail("Check") }

type faultyOptions struct {
	fail func(method string) error
}

func (f *faultyOptions) Make(strategy.Env) (strategy.Strategy, error) {
	return &faultyStrategy{f.fail}, f.fail("Make")
}

// TestFailingCallbackIsConfigError checks that Merge or Sources returns an error if a strategy's callback panics, calls
// runtime.Goexit, hangs or returns a typed nil error.
func TestFailingCallbackIsConfigError(t *testing.T) {
	for way, misbehave := range map[string]func(end <-chan struct{}) error{
		"panic": func(<-chan struct{}) error { panic("untested") },
		"exit":  func(<-chan struct{}) error { runtime.Goexit(); return nil },
		"wait":  func(end <-chan struct{}) error { <-end; return nil },
		"nil":   func(<-chan struct{}) error { return (*fs.PathError)(nil) },
	} {
		for _, place := range []string{"New", "Options", "Make", "Check"} {
			if way == "nil" && (place == "New" || place == "Options") {
				continue // these callbacks can't return an error
			}
			t.Run(place+" "+way, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					end := make(chan struct{})
					defer close(end)
					fail := func(method string) error {
						if method != place {
							return nil
						}
						return misbehave(end)
					}
					kind := strategy.Kind{Name: "fickle"}
					if place == "New" {
						kind.New = func(string, *slog.Logger) strategy.Strategy { _ = fail("New"); return &faultyStrategy{fail} }
					} else {
						kind.Options = func() strategy.Options { _ = fail("Options"); return &faultyOptions{fail} }
					}
					c, err := Merge([]strategy.Kind{kind}, layer(t, "f.yaml", "name: a@h\ntopologies: {shop: {strategy: fickle}}"))
					if err == nil {
						_, err = c.Sources(strategy.Env{Self: "a@h"}, nil)
					}
					require.ErrorContains(t, err, "shop")
					if way != "nil" {
						require.Regexp(t, `callbacks_test.go:\d+`, err.Error())
					}
				})
			})
		}
	}
}
