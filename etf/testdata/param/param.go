// Package param has the shape of the package for optional parameters in API clients such as openai-go.
package param

// Opt is a value that may be missing.
type Opt[T any] struct {
	Value  T
	status int8
}

// New returns an Opt that holds v.
func New[T any](v T) Opt[T] { return Opt[T]{v, 2} }

func (Opt[T]) MarshalJSON() ([]byte, error) { panic("not used") }
func (*Opt[T]) UnmarshalJSON([]byte) error  { panic("not used") }
