// Package inbound passes an accepted connection to a callback through its context.
package inbound

import (
	"context"
	"net"
)

type key struct{}

// With returns a context that carries conn.
func With(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, key{}, conn)
}

// From returns the connection in ctx, or nil if there is none. The caller must not read, write or close it.
func From(ctx context.Context) net.Conn {
	conn, _ := ctx.Value(key{}).(net.Conn)
	return conn
}
