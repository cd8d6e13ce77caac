package etf

import "reflect"

// A modeTarget changes how a term is stored in another target.
type modeTarget struct {
	value   any
	setMode func(*Reader)
}

// CheckTarget returns the error that [Unmarshal] would return because v is not a non-nil pointer. It accepts a pointer that
// is wrapped by a function such as [OK]. Use it to reject a mistake before you send a request that has side effects.
func CheckTarget(v any) error {
	switch target := v.(type) {
	case *okTarget:
		if target.value == nil {
			return nil
		}
		return CheckTarget(target.value)
	case *modeTarget:
		return CheckTarget(target.value)
	}
	if target := reflect.ValueOf(v); target.Kind() != reflect.Pointer || target.IsNil() {
		return valueErrorf("can't store a term in %T; pass a non-nil pointer", v)
	}
	return nil
}
