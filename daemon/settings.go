package daemon

import (
	"sync/atomic"

	"gonode/internal/daemon/config"
)

// Settings holds the program's own settings. T is a struct with one field per setting:
//
//	var settings daemon.Settings[struct {
//		Quality int           `config:"quality" default:"80" max:"100" help:"quality of the images"`
//		Timeout time.Duration `config:"timeout" default:"10s"`
//		Token   string        `config:"token" secret:"true"`
//	}]
//
// With Options{Settings: &settings}, the settings are read from the app section of the configuration file. They can
// also be set with flags and environment variables, such as --app-quality and GONODE_APP_QUALITY, and "config show"
// lists them:
//
//	app:
//	  quality: 90
//
// See strategy.Kind for the supported field types and tags. Unlike in a strategy's options, a duration may be 0s unless
// its field is tagged min:"1". A field that is not set gets the value of its default tag.
//
// A string field receives a default tag or a quoted YAML string unchanged. An empty string is an error.
// Unquoted values, flags, environment variables and the values of etf.Atom fields lose surrounding white space,
// quotes and the colon of an Elixir atom, so :fast becomes fast.
//
// If *T has a Check() error method, it is called to validate the values. Return a *strategy.FieldError to include the
// position in the file in the error message. Main panics if a field with a config tag has an unsupported type.
//
// The zero value is ready to use.
type Settings[T any] struct{ current atomic.Pointer[T] }

// Get returns the current settings. They change when the program receives SIGHUP and the configuration file is valid,
// so call Get each time you need a value. Get is safe for concurrent use, but the caller must not modify the elements
// of slices in the result. Until Main has loaded the configuration, such as in tests, Get returns the defaults.
func (s *Settings[T]) Get() T {
	if current := s.current.Load(); current != nil {
		return *current
	}
	defaults := new(T)
	_, _ = config.Merge(nil, config.Own(defaults)) // ignore errors: Check may reject a field that has no default
	s.current.CompareAndSwap(nil, defaults)
	return *s.current.Load()
}

func (s *Settings[T]) fresh() any       { return new(T) }
func (s *Settings[T]) use(settings any) { s.current.Store(settings.(*T)) }

// Section is a section of the configuration file. Only *Settings implements it.
type Section interface {
	fresh() any
	use(settings any)
}
