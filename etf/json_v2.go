//go:build goexperiment.jsonv2

package etf

import (
	"encoding"
	"encoding/json/v2"
	"reflect"
)

// successors maps a method to the newer one that encoding/json calls instead, if a type has it.
var successors = map[reflect.Type]reflect.Type{
	jsonMarshalerType:   reflect.TypeFor[json.MarshalerTo](),
	jsonUnmarshalerType: reflect.TypeFor[json.UnmarshalerFrom](),
	textMarshalerType:   reflect.TypeFor[encoding.TextAppender](),
}
