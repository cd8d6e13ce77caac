package strategy

import (
	"context"
	"log/slog"
)

// Local describes the node that runs a strategy. The node adds it to the context passed to [Strategy.Run], so
// that a program does not have to repeat the node's settings in each strategy.
type Local struct {
	// Name is the node name. It is empty if the strategy runs without a node, as in the gonode discover
	// command.
	Name string

	// Hidden reports whether the node is a hidden node.
	Hidden bool

	// EPMDPort is the port of the epmd in which the node looks up its peers. It is zero if the node finds their
	// addresses in another way, such as node.Config.Resolve.
	EPMDPort int

	// Logger is the node's logger, for warnings about a strategy's settings. It may be nil.
	Logger *slog.Logger
}

type localKey struct{}

// WithLocal returns a copy of ctx that carries local. It is needed only to run a strategy without a node.
func WithLocal(ctx context.Context, local Local) context.Context {
	return context.WithValue(ctx, localKey{}, local)
}

// LocalFrom returns the Local stored in ctx, or the zero value if there is none.
func LocalFrom(ctx context.Context) Local {
	local, _ := ctx.Value(localKey{}).(Local)
	return local
}
