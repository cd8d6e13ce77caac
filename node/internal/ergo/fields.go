package ergo

import "reflect"

// fieldOf returns the address of a field in one of Ergo's structs, or nil if there is no such field of type T.
func fieldOf[T any](owner any, name string) *T {
	field := reflect.Indirect(reflect.ValueOf(owner)).FieldByName(name)
	if !field.CanAddr() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer())
}

// setField sets a field in one of Ergo's structs. It does nothing if there is no such field of type T.
func setField[T any](owner any, name string, value T) {
	if field := fieldOf[T](owner, name); field != nil {
		*field = value
	}
}
