// Package testhook has settings that only tests change.
package testhook

import "sync/atomic"

// TickInterval is the time between two ticks of a connection, in nanoseconds. Connections read it when they start. If
// it is zero, they use their normal interval.
var TickInterval atomic.Int64
