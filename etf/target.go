package etf

import "reflect"

// CheckTarget returns the error that [Unmarshal] would return because v is not a non-nil pointer. It accepts a pointer that
// is wrapped by a function such as [OK]. Use it to reject a mistake before you send a request that has side effects.
func CheckTarget(v any) error {
	switch target := v.(type) {
	case *okTarget:
		if target.value == nil {
			return nil
		}
		return CheckTarget(target.value)
	case *strictTarget:
		return CheckTarget(target.value)
	case *spellingTarget:
		return CheckTarget(target.value)
	case *jsonTarget:
		return CheckTarget(target.value)
	case *erlangTarget:
		return CheckTarget(target.value)
	}
	if target := reflect.ValueOf(v); target.Kind() != reflect.Pointer || target.IsNil() {
		return valueErrorf("can't store a term in %T; pass a non-nil pointer", v)
	}
	return nil
}
