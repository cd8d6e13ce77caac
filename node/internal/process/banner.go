package process

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"gonode/etf"
	"gonode/node/erlerr"
	"gonode/node/internal/exception"
	"gonode/node/internal/peers"
)

// bannerTimeout limits how long AddBanner waits for the peer to format an exception.
const bannerTimeout = time.Second

// AddBanner asks the peer to format the Elixir exception in err, if only the peer can compute its message. That is the
// case for exceptions that implement message/1, and for runtime errors such as function_clause. If the peer doesn't
// respond in time, the error text shows the exception's fields instead.
func (t *Table) AddBanner(ctx context.Context, c *peers.Conn, err error) {
	e, ok := errors.AsType[*erlerr.Exception](err)
	if !ok || !needsBanner(e) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bannerTimeout)
	defer cancel()
	var banner string
	call := FunctionCall{Module: "Elixir.Exception", Function: "format_banner", Args: []any{e.Class, e.Reason, e.Stack}}
	if t.CallFunction(ctx, c, call, &banner) == nil {
		words := strings.Fields(strings.TrimPrefix(banner, "** "))
		e.Banner = exception.Truncate(strings.Join(words, " "))
	}
}

// needsBanner reports whether e is an Elixir error whose message only its own node can compute.
func needsBanner(e *erlerr.Exception) bool {
	if e.Class != erlerr.ClassError || e.Reason == etf.Atom("undef") {
		return false
	}
	if x, isElixir := exception.ElixirOf(e.Reason); isElixir {
		return x.Message == ""
	}
	return hasElixirSource(e.Stack)
}

// hasElixirSource reports whether a stack trace includes a function from an Elixir source file.
func hasElixirSource(stack etf.List) bool {
	return slices.ContainsFunc(stack, func(term any) bool {
		var frame struct {
			_                      struct{} `etf:"tuple"`
			Module, Function, Args etf.Raw
			Location               struct{ File string }
		}
		if err := etf.Convert(term, &frame); err != nil {
			return false
		}
		return strings.HasSuffix(frame.Location.File, ".ex") || strings.HasSuffix(frame.Location.File, ".exs")
	})
}
