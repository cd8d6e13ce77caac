//go:build !goexperiment.jsonv2

package etf

import "reflect"

// successors is empty, because this encoding/json calls no newer methods; see json_v2.go.
var successors map[reflect.Type]reflect.Type
